//! A real Kubernetes control plane with CoreDNS on one host of a [`Network`]. There is no kubelet:
//! a test sets the status of each pod, and runs its programs on another host.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use interop::{Certificates, Missing, Namespace, Program, SpawnGuarded as _};

/// The host name under which libcluster looks for the API server.
pub(super) const MASTER: &str = "kubernetes.default.svc.cluster.local";
pub(super) const LIMIT: Duration = Duration::from_secs(180);

pub(super) struct ControlPlane<'a> {
    running: Vec<Program>,
    host: &'a Namespace,
    programs: PathBuf,
    files: Certificates,
}

impl ControlPlane<'_> {
    /// Starts it with the namespace `shop`, which is the default of [`ControlPlane::kubectl`].
    pub(super) fn start(host: &Namespace) -> Result<ControlPlane<'_>, Missing> {
        let (programs, files, address) =
            (interop::kubernetes()?, Certificates::new()?, host.address());
        // Pods run as other users.
        fs::set_permissions(files.folder(), fs::Permissions::from_mode(0o755)).unwrap();
        files.sign(
            "api",
            &format!("subjectAltName=IP:{address},DNS:{MASTER}\n"),
            "-days 2",
        )?;
        let mut plane = ControlPlane {
            running: Vec::new(),
            host,
            programs,
            files,
        };
        let here = plane.files.folder().display().to_string();
        plane.write("tokens", "admin-token,admin,1,system:masters\n");
        let cluster = format!("server: 'https://{address}', certificate-authority: {here}/ca.pem");
        let kubeconfig = format!(
            "{{apiVersion: v1, kind: Config, current-context: t, \
             clusters: [{{name: t, cluster: {{{cluster}}}}}], \
             users: [{{name: t, user: {{token: admin-token}}}}], \
             contexts: [{{name: t, context: {{cluster: t, user: t, namespace: shop}}}}]}}"
        );
        plane.write("kubeconfig", &format!("---\n{kubeconfig}"));
        let zone = format!("kubernetes cluster.local {{\nkubeconfig {here}/kubeconfig t\n}}");
        plane.write(
            "Corefile",
            &format!(".:53 {{\nbind {address}\n{zone}\n}}\n"),
        );

        plane.run("etcd", &format!("--data-dir {here}/etcd"));
        let api = format!(
            "--etcd-servers http://127.0.0.1:2379 --bind-address {address} \
             --advertise-address {address} --secure-port 443 --tls-cert-file {here}/api.pem \
             --tls-private-key-file {here}/api.key --token-auth-file {here}/tokens \
             --authorization-mode RBAC --service-account-issuer https://{MASTER} \
             --service-account-key-file {here}/api.key --service-cluster-ip-range 10.78.0.0/24 \
             --service-account-signing-key-file {here}/api.key"
        );
        plane.run("kube-apiserver", &api);
        plane.retry("get --raw /readyz", "");
        let controllers = format!(
            "--kubeconfig {here}/kubeconfig --leader-elect=false --secure-port 0 \
             --controllers endpoint,endpointslice,statefulset,serviceaccount"
        );
        plane.run("kube-controller-manager", &controllers);
        plane.run("coredns", &format!("-conf {here}/Corefile"));
        plane.kubectl("create namespace shop");
        plane.apply("{apiVersion: v1, kind: Node, metadata: {name: n1}}");
        Ok(plane)
    }

    pub(super) fn write(&self, name: &str, content: &str) -> PathBuf {
        let path = self.files.folder().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, content).unwrap();
        path
    }

    fn run(&mut self, program: &str, arguments: &str) {
        let arguments: Vec<&str> = arguments.split(' ').collect();
        let program = Program::start(
            &self.programs.join(program),
            Some(self.host),
            &arguments,
            &[],
        );
        self.running.push(program);
    }

    fn try_kubectl(&self, arguments: &str, input: &str) -> Result<String, String> {
        let mut kubectl = self
            .host
            .command(self.programs.join("kubectl").to_str().unwrap());
        let here = self.files.folder();
        kubectl
            .env_clear()
            .env("HOME", here)
            .env("KUBECONFIG", here.join("kubeconfig"));
        kubectl.env("PATH", std::env::var_os("PATH").unwrap_or_default());
        kubectl.args(arguments.split(' ')).stdin(Stdio::piped());
        let mut child = kubectl
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn_guarded()
            .unwrap();
        child
            .stdin
            .take()
            .unwrap()
            .write_all(input.as_bytes())
            .unwrap();
        let output = child.wait_with_output().unwrap();
        let text = |bytes| String::from_utf8_lossy(bytes).into_owned();
        output
            .status
            .success()
            .then(|| text(&output.stdout))
            .ok_or_else(|| text(&output.stderr))
    }

    /// Repeats a command that needs what a controller creates.
    fn retry(&self, arguments: &str, input: &str) -> String {
        eventually(|| self.try_kubectl(arguments, input))
    }

    #[track_caller]
    pub(super) fn kubectl(&self, arguments: &str) -> String {
        self.try_kubectl(arguments, "").unwrap()
    }

    #[track_caller]
    pub(super) fn apply(&self, yaml: &str) {
        let input = format!("---\n{yaml}");
        self.try_kubectl("apply --validate=strict -f -", &input)
            .unwrap();
    }

    /// Reports that `pod` runs and is ready on `host`, as a scheduler and a kubelet would.
    pub(super) fn place(&self, pod: &str, host: &Namespace) {
        let binding = format!(
            "---\n{{apiVersion: v1, kind: Binding, metadata: {{name: {pod}}}, \
             target: {{name: n1}}}}"
        );
        self.retry("create -f -", &binding);
        let address = host.address();
        let status = serde_json::json!({"status": {
            "phase": "Running",
            "podIP": address,
            "podIPs": [{"ip": address}],
            "conditions": [{"type": "Ready", "status": "True"}],
        }});
        self.kubectl(&format!(
            "patch pod {pod} --subresource=status --type=merge -p {status}"
        ));
        let search = "shop.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5";
        host.set_name_server(self.host.address(), search);
    }

    /// Returns the directory that a pod of this service account gets.
    pub(super) fn account(&self, name: &str) -> PathBuf {
        let token = self.retry(&format!("create token {name} --duration 2h"), "");
        self.write(&format!("{name}/token"), &token);
        self.write(&format!("{name}/namespace"), "shop");
        let authority = fs::read_to_string(self.files.cacertfile()).unwrap();
        self.write(&format!("{name}/ca.crt"), &authority);
        self.files.folder().join(name)
    }

    /// Returns the arguments of `unshare` that run beamlink as in a pod: with this host name, the
    /// files of this service account, and the user of the manifest.
    pub(super) fn pod(&self, hostname: &str, account: &str) -> Vec<String> {
        let script = format!(
            "hostname {hostname} && mount -t tmpfs none /run && \
             install -m 755 \"$0\" /run/beamlink && mkdir -p /run/secrets/kubernetes.io && \
             ln -s {} /run/secrets/kubernetes.io/serviceaccount && \
             KUBERNETES_SERVICE_HOST={} HOME=/nonexistent exec setpriv --reuid 65532 \
             --regid 65532 --clear-groups /run/beamlink \"$@\"",
            self.account(account).display(),
            self.host.address(),
        );
        let arguments = [
            "--uts",
            "--mount",
            "sh",
            "-c",
            &script,
            env!("CARGO_BIN_EXE_beamlink"),
        ];
        arguments.map(str::to_owned).to_vec()
    }

    /// Returns a command that runs beamlink in such a pod on `host`.
    pub(super) fn command(&self, host: &Namespace, account: &str) -> Command {
        let mut command = host.command("unshare");
        command.args(self.pod("tools", account));
        command
    }
}

/// Repeats `attempt` until it succeeds: Kubernetes applies each change a little later.
#[track_caller]
pub(super) fn eventually<T>(mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let begin = Instant::now();
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(error) => assert!(begin.elapsed() < LIMIT, "{error}"),
        }
        std::thread::sleep(Duration::from_secs(1));
    }
}
