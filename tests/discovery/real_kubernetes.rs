//! Discovery, the manifest and the doctor's role, against a real kube-apiserver and CoreDNS.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, chown};
use std::path::Path;

use interop::{BeamNode, Missing, Program};

use super::control_plane::{ControlPlane, LIMIT, MASTER, eventually};
use super::kubernetes::{report_strategy, with_libcluster};
use crate::harness::{COOKIE, Network, Report, restart};

const GUEST: usize = 3;
const SELECTOR: &str = "--discover=kubernetes=beam-cluster=app";
const OWN_HOST: &str = "beamlink-0.beamlink.shop.svc.cluster.local";

/// A StatefulSet behind its headless service, and behind one that lacks the host names of its pods.
const APPLICATION: &str = "
{apiVersion: v1, kind: Service, metadata: {name: app, labels: {beam-cluster: app}},
 spec: {clusterIP: None, selector: {beam-cluster: app}, ports: [{name: epmd, port: 4369}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: app-zz, labels: {beam-cluster: app}},
 spec: {selector: {beam-cluster: app}, ports: [{port: 80}]}}
---
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: app},
 spec: {serviceName: app, replicas: 2, podManagementPolicy: Parallel,
        selector: {matchLabels: {beam-cluster: app}},
        template: {metadata: {labels: {beam-cluster: app}},
                   spec: {containers: [{name: app, image: app}]}}}}";

#[test]
#[ignore = "long"]
fn a_cluster_forms_in_a_real_kubernetes() {
    if let Err(missing) = run() {
        missing.skip();
    }
}

struct Cluster<'a> {
    nodes: Vec<BeamNode>,
    plane: ControlPlane<'a>,
    network: &'a Network,
}

fn run() -> Result<(), Missing> {
    let network = Network::without_epmd(&[MASTER, "n1", "n2", "guest"])?.with_epmds(GUEST)?;
    let plane = ControlPlane::start(&network.hosts[0])?;
    plane.apply(APPLICATION);
    plane.apply(include_str!("../../deploy/kubernetes/beamlink.yaml"));
    for (at, pod) in [(1, "app-0"), (2, "app-1"), (GUEST, "beamlink-0")] {
        plane.place(pod, &network.hosts[at]);
    }
    let options =
        |at: usize| with_libcluster(network.named(&format!("app@{}", network.address(at)), at));
    let mut cluster = Cluster {
        nodes: BeamNode::start_all(vec![options(1), options(2)])?,
        plane,
        network: &network,
    };
    cluster.the_role_of_the_doctor_lets_libcluster_work();
    cluster.the_manifest_joins();
    cluster.pods_need_another_role();
    cluster.nodes_with_host_names_are_found();
    Ok(())
}

impl Cluster<'_> {
    fn doctor(&self, account: &str, discover: &str) -> Report {
        let mut doctor = self.plane.command(&self.network.hosts[GUEST], account);
        doctor.args(["doctor", discover, "--cookie", COOKIE, "--listen", "0.1"]);
        Report::of(doctor.args(["--only", "discovery", "--only", "nodes", "--only", "whole"]))
    }

    /// Waits until the doctor finds the missing right for `resource`, and returns its remedy.
    fn missing_role(&self, account: &str, discover: &str, resource: &str) -> String {
        eventually(|| {
            let report = self.doctor(account, discover);
            // The doctor also repeats the request of a real libcluster, and reports that first.
            report.blames(&["kubernetes-forbidden", "strategy-lists-nobody"])?;
            let mut findings = report.0["findings"].as_array().into_iter().flatten();
            let forbidden = findings
                .find(|finding| finding["code"] == "kubernetes-forbidden")
                .filter(|finding| finding["severity"] == "fault")
                .ok_or_else(|| format!("{:#}", report.0["findings"]))?;
            let (seen, evidence) = (forbidden["seen"].to_string(), &forbidden["evidence"]);
            let yaml = ["role", "binding"].map(|name| evidence[name].as_str().unwrap());
            let is_it = seen.contains(&format!("may not list {resource} "));
            is_it.then(|| yaml.join("\n---\n")).ok_or(seen)
        })
    }

    fn the_role_of_the_doctor_lets_libcluster_work(&mut self) {
        let account = self.plane.account("default");
        for node in &mut self.nodes {
            let strategy = node.value(&format!(
                "Fixture.Kubernetes.start(mode: :ip, kubernetes_node_basename: \"app\", \
                 kubernetes_selector: \"beam-cluster=app\", polling_interval: 500, \
                 kubernetes_service_account_path: {account:?})"
            ));
            report_strategy(&strategy);
        }
        let role = self.missing_role("default", SELECTOR, "endpointslices");
        // That is enough for beamlink, and not for libcluster.
        self.plane
            .kubectl("create role slices --verb list --resource endpointslices");
        self.plane
            .kubectl("create rolebinding slices --role slices --serviceaccount shop:default");
        assert_eq!(self.missing_role("default", SELECTOR, "endpoints"), role);
        assert_eq!(self.nodes[0].value("Node.list()"), "[]");
        self.plane.apply(&role);
        self.nodes[0].wait_until("length(Node.list())", "1", LIMIT);
        let report = eventually(|| {
            let report = self.doctor("default", SELECTOR);
            report.is_healthy().map(|()| report)
        });
        assert_eq!(report.0["findings"], serde_json::json!([]));
    }

    /// Runs `beamlink join` in a pod until both nodes list it as `name`, and one has dialled it.
    fn joins(&mut self, hostname: &str, arguments: &[&str], name: &str) {
        let pod = self.plane.pod(hostname, "beamlink");
        let arguments = Vec::from_iter(
            pod.iter()
                .map(String::as_str)
                .chain(arguments.iter().copied()),
        );
        let host = Some(&self.network.hosts[GUEST]);
        let guest = Program::start(Path::new("unshare"), host, &arguments, &[]);
        eventually(|| {
            let mut lists = self.nodes.iter_mut().map(|node| node.value("Node.list()"));
            lists
                .all(|list| list.contains(name))
                .then_some(())
                .ok_or_else(|| guest.output())
        });
        assert!(!guest.output().contains("WARN"), "{}", guest.output());
        let dial = format!("Fixture.Distribution.dial({name:?})");
        self.nodes[0].wait_until(&dial, "true", LIMIT);
        assert!(guest.interrupt(LIMIT).is_some());
    }

    fn the_manifest_joins(&mut self) {
        let pod = self.plane.kubectl("get pod beamlink-0 -o json");
        let pod: serde_json::Value = serde_json::from_str(&pod).unwrap();
        let container = &pod["spec"]["containers"][0];
        assert_eq!(container["imagePullPolicy"], "IfNotPresent");
        // The volumes, as a kubelet mounts them for `fsGroup`.
        let cookie = self.plane.write("volumes/secrets/cookie", COOKIE);
        let volumes = cookie.ancestors().nth(2).unwrap();
        fs::create_dir(volumes.join("state")).unwrap();
        for (path, mode) in [(cookie.clone(), 0o440), (volumes.join("state"), 0o2777)] {
            chown(&path, Some(0), Some(65532)).unwrap();
            fs::set_permissions(&path, fs::Permissions::from_mode(mode)).unwrap();
        }
        let expand = |argument: &serde_json::Value| {
            let argument = argument
                .as_str()
                .unwrap()
                .replace("$(POD_NAME)", "beamlink-0");
            let argument = argument.replace("$(POD_NAMESPACE)", "shop");
            argument.replace("=/", &format!("={}/", volumes.display()))
        };
        let arguments = Vec::from_iter(container["args"].as_array().unwrap().iter().map(expand));
        let arguments = Vec::from_iter(arguments.iter().map(String::as_str));
        self.joins(
            "beamlink-0",
            &arguments,
            &format!("zz_maint_beamlink@{OWN_HOST}"),
        );
    }

    fn pods_need_another_role(&self) {
        let discover = format!("{SELECTOR},mode=pods");
        self.plane
            .apply(&self.missing_role("beamlink", &discover, "pods"));
        eventually(|| self.doctor("beamlink", &discover).is_healthy());
    }

    fn nodes_with_host_names_are_found(&mut self) {
        for (at, node) in self.nodes.iter_mut().enumerate() {
            restart(node, &format!("web@app-{at}.app.shop.svc.cluster.local"));
        }
        let dial = r#"Fixture.Distribution.dial("web@app-1.app.shop.svc.cluster.local")"#;
        self.nodes[0].wait_until(dial, "true", LIMIT);
        let cookie = self.plane.write("cookie", COOKIE);
        fs::set_permissions(&cookie, fs::Permissions::from_mode(0o400)).unwrap();
        chown(&cookie, Some(65532), None).unwrap();
        let cookie = format!("--cookie-file={}", cookie.display());
        let join = ["join", "--no-gossip", "--state-dir=none", &cookie];
        let (host, address) = (&self.network.hosts[GUEST], self.network.address(GUEST));
        // The pod of a Deployment has no name in DNS.
        let srv = [&join[..], &["--discover=srv=app"]].concat();
        self.joins("tools-7f9", &srv, &format!("zz_maint_beamlink@{address}"));
        host.set_hosts(&format!("{address} {OWN_HOST} beamlink-0\n"));
        let hostname = format!("{SELECTOR},mode=hostname,service=app");
        let arguments = [&join[..], &[&hostname]].concat();
        self.joins(
            "beamlink-0",
            &arguments,
            &format!("zz_maint_beamlink@{OWN_HOST}"),
        );
        eventually(|| self.doctor("beamlink", &hostname).is_healthy());
    }
}
