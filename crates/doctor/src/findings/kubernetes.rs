//! Why nodes that look for each other by the API of Kubernetes do not find each other.

use std::collections::{BTreeMap, BTreeSet};

use crate::code::Code;
use crate::finding::{Finding, Subject};
use crate::is_of_guest;
use crate::remedy::{connects, restarts};
use crate::survey::KubernetesAnswers;
use beamlink_node::discovery::kubernetes_api::{ApiError, Endpoint, Object, Resource, State};
use beamlink_node::discovery::{KubernetesMode, is_tool};

/// How many of the existing labels are shown, and how many pods of a service.
const SHOWN: usize = 20;

pub(crate) fn findings(answers: &KubernetesAnswers) -> Vec<Finding> {
    let objects = match &answers.objects {
        Ok(objects) => objects,
        Err(error) => return vec![unanswered(answers, error)],
    };
    if objects.is_empty() {
        return vec![no_match(answers)];
    }
    let for_libcluster = |error| {
        let means = "beamlink lists endpointslices instead. libcluster finds no nodes with \
            this service account, except in the mode :endpoint_slices of 3.6";
        unanswered(answers, error).means(means)
    };
    let mut found = Vec::from_iter(answers.refusal_of_endpoints.as_ref().map(for_libcluster));
    // Skip the checks of services in the mode `pods`. The objects are then pods, not services, and
    // pods that are not ready are dialled too.
    let services = match answers.hosts.mode {
        KubernetesMode::Pods => BTreeMap::new(),
        _ => by_service(objects),
    };
    for (service, endpoints) in services {
        if endpoints.is_empty() {
            found.push(no_pods(&service));
        }
        found.extend(not_ready(&service, &endpoints, answers));
    }
    let names = answers.names.iter();
    found.extend(names.filter_map(|(endpoint, names)| other_name(answers, endpoint, names)));
    found
}

fn unanswered(answers: &KubernetesAnswers, error: &ApiError) -> Finding {
    let server = Subject::Host(answers.server.clone());
    match error {
        ApiError::Forbidden {
            resource,
            namespace,
            user,
        } => {
            let (role, binding) = role(*resource, namespace, user.as_deref());
            let (user, resource) = (
                user.as_deref().unwrap_or("the service account"),
                resource.name(),
            );
            let seen = format!("{user} may not list {resource} in the namespace {namespace}");
            Finding::new(Code::KubernetesForbidden, server, seen)
                .evidence("role", role)
                .evidence("binding", binding)
        }
        error => Finding::new(Code::KubernetesUnanswered, server, error.to_string()),
    }
}

/// Returns a role with the missing right and its binding, as YAML that may be wrapped anywhere between two words.
fn role(resource: Resource, namespace: &str, user: Option<&str>) -> (String, String) {
    const GROUP: &str = "rbac.authorization.k8s.io";
    let user = user.and_then(|user| user.strip_prefix("system:serviceaccount:"));
    let (home, account) = user
        .and_then(|user| user.split_once(':'))
        .unwrap_or((namespace, "default"));
    // Outside of the mode `pods`, let the role list both resources: libcluster lists endpoints, and
    // beamlink prefers endpoint slices.
    let (name, resources) = match resource {
        Resource::Pods => (format!("{account}-pods"), &[Resource::Pods][..]),
        _ => (
            format!("{account}-discovery"),
            &[Resource::EndpointSlices, Resource::Endpoints][..],
        ),
    };
    let head = |kind: &str| {
        let metadata = format!("{{name: {name}, namespace: {namespace}}}");
        format!("apiVersion: {GROUP}/v1, kind: {kind}, metadata: {metadata}")
    };
    let rule = |resource: &Resource| {
        let (group, name) = (resource.group(), resource.name());
        format!("{{apiGroups: [\"{group}\"], resources: [{name}], verbs: [list]}}")
    };
    let rules: Vec<String> = resources.iter().map(rule).collect();
    let role = format!("{{{}, rules: [{}]}}", head("Role"), rules.join(", "));
    let binding = format!(
        "{{{}, roleRef: {{apiGroup: {GROUP}, kind: Role, name: {name}}}, \
         subjects: [{{kind: ServiceAccount, name: {account}, namespace: {home}}}]}}",
        head("RoleBinding")
    );
    (role, binding)
}

fn no_match(answers: &KubernetesAnswers) -> Finding {
    let seen = format!("nothing has the labels {}", answers.selector);
    let server = Subject::Host(answers.server.clone());
    // List the labels that exist, but omit those that Kubernetes sets itself, because they say
    // nothing about the application.
    let labels = answers.others.iter().flat_map(|object| &object.labels);
    let labels =
        labels.filter(|(name, _)| !name.contains("kubernetes.io/") || name.starts_with("app."));
    let labels: BTreeSet<String> = labels
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    let mut finding = Finding::new(Code::KubernetesNoMatch, server, seen);
    if answers.hosts.mode == KubernetesMode::Pods {
        finding = finding.advise(restarts(
            "correct the selector or the namespace: in this mode, the selector matches pod labels",
        ));
    }
    let shown = labels.into_iter().take(SHOWN);
    shown.fold(finding, |finding, label| finding.evidence("label", label))
}

fn no_pods(service: &str) -> Finding {
    let seen = "the service that the selector matches has no pods";
    Finding::new(
        Code::KubernetesNoMatch,
        Subject::Host(service.to_owned()),
        seen,
    )
    .advise(connects(
        "start the application, or correct the selector in the service: it must match the \
             labels of the pods",
    ))
}

/// The endpoints of each service, which has several slices if there are many pods.
fn by_service(objects: &[Object]) -> BTreeMap<String, Vec<&Endpoint>> {
    let mut services: BTreeMap<String, Vec<&Endpoint>> = BTreeMap::new();
    for object in objects {
        let label = object.labels.get("kubernetes.io/service-name");
        let service = label.unwrap_or(&object.name).clone();
        services
            .entry(service)
            .or_default()
            .extend(&object.endpoints);
    }
    services
}

fn not_ready(
    service: &str,
    endpoints: &[&Endpoint],
    answers: &KubernetesAnswers,
) -> Option<Finding> {
    let is_looked_at = |endpoint: &Endpoint| {
        let mut names = answers.names.iter();
        names.any(|(known, _)| known.address == endpoint.address)
    };
    let waiting = endpoints
        .iter()
        .filter(|endpoint| endpoint.state == State::NotReady && !is_looked_at(endpoint));
    let waiting: Vec<&&Endpoint> = waiting.collect();
    if waiting.is_empty() {
        return None;
    }
    let seen = format!(
        "{} of {} pods are not ready",
        waiting.len(),
        endpoints.len()
    );
    let subject = Subject::Host(service.to_owned());
    let finding = Finding::new(Code::KubernetesNotReady, subject, seen);
    let shown = waiting.into_iter().take(SHOWN);
    Some(shown.fold(finding, |finding, endpoint| {
        let pod = endpoint.pod.as_deref().unwrap_or("a pod");
        finding.evidence("pod", format!("{pod} at {}", endpoint.address))
    }))
}

fn other_name(
    answers: &KubernetesAnswers,
    endpoint: &Endpoint,
    names: &Result<Vec<String>, String>,
) -> Option<Finding> {
    let finding = |seen: String| {
        let subject = Subject::address(endpoint.address);
        let finding = Finding::new(Code::KubernetesOtherName, subject, seen);
        match &endpoint.pod {
            Some(pod) => finding.evidence("pod", pod),
            None => finding,
        }
    };
    let Some(host) = answers.hosts.host(endpoint) else {
        let seen =
            "the pod has no host name within the service, so its node has no name in this mode";
        let remedy = "run the nodes as a StatefulSet whose serviceName is the headless service, \
            or use the ip or dns mode";
        return Some(finding(seen.to_owned()).advise(restarts(remedy)));
    };
    let names = match names {
        Ok(names) => names,
        Err(error) => {
            let remedy =
                "check the pod's log, and allow that port between the pods (network policies)";
            return Some(finding(error.clone()).advise(connects(remedy)));
        }
    };
    let members = names.iter().filter(|name| !is_tool(name));
    let members: Vec<&str> = members.map(String::as_str).collect();
    let is_there = match &answers.basename {
        Some(basename) => members.contains(&basename.as_str()),
        None => !members.is_empty(),
    };
    if is_there {
        return None;
    }
    if members.is_empty() && names.iter().any(|name| is_of_guest(name)) {
        let seen = format!(
            "only a guest runs there ({}), and the service lists its pod",
            names.join(", ")
        );
        let remedy = "remove the label that the service selects from the guest's pod";
        return Some(finding(seen).advise(connects(remedy)));
    }
    let expected = match &answers.basename {
        Some(basename) => format!("no node {basename}@{host} runs there"),
        None => "no node runs there".to_owned(),
    };
    let known = members.join(", ");
    Some(match known.as_str() {
        "" => finding(format!("{expected}: EPMD lists no nodes")),
        known => finding(format!("{expected}: EPMD lists {known}")),
    })
}

#[cfg(test)]
mod tests {
    use yaml_rust2::YamlLoader;

    use super::*;
    use beamlink_node::discovery::kubernetes_api::Hosts;

    fn endpoint(last: u8, state: State) -> Endpoint {
        Endpoint {
            address: [10, 0, 0, last].into(),
            state,
            pod: Some(format!("app-{last}")),
            namespace: Some("shop".to_owned()),
            hostname: None,
            service: Some("app".to_owned()),
        }
    }

    fn service(endpoints: Vec<Endpoint>) -> Object {
        Object {
            name: "app".to_owned(),
            labels: BTreeMap::from([("app".to_owned(), "web".to_owned())]),
            endpoints,
        }
    }

    /// Two pods with the node `app` each.
    fn healthy() -> KubernetesAnswers {
        let endpoints = [7, 8].map(|last| endpoint(last, State::Ready));
        let names = |endpoint: &Endpoint| (endpoint.clone(), Ok(vec!["app".to_owned()]));
        KubernetesAnswers {
            selector: "app=web".to_owned(),
            basename: Some("app".to_owned()),
            hosts: Hosts {
                mode: KubernetesMode::Ip,
                service: None,
                domain: "cluster.local".to_owned(),
            },
            server: "10.96.0.1:443".to_owned(),
            names: endpoints.iter().map(names).collect(),
            objects: Ok(vec![service(endpoints.to_vec())]),
            others: Vec::new(),
            refusal_of_endpoints: None,
        }
    }

    fn shown(answers: &KubernetesAnswers) -> Vec<String> {
        let found = findings(answers);
        let line =
            |finding: &Finding| format!("{} {}: {}", finding.code, finding.subject, finding.seen);
        found.iter().map(line).collect()
    }

    #[test]
    fn nothing_is_wrong_with_a_healthy_service() {
        assert_eq!(shown(&healthy()), [""; 0]);
        let by_epmd = KubernetesAnswers {
            basename: None,
            ..healthy()
        };
        assert_eq!(shown(&by_epmd), [""; 0]);
    }

    #[test]
    fn the_answers_are_shown() {
        let text = "app=web: 2 pods\n  10.0.0.7: app (app-7)\n  10.0.0.8: app (app-8)";
        assert_eq!(healthy().to_string(), text);
    }

    #[test]
    fn the_missing_role_is_shown() {
        let forbidden = |user: Option<&str>| KubernetesAnswers {
            objects: Err(ApiError::Forbidden {
                resource: Resource::EndpointSlices,
                namespace: "shop".to_owned(),
                user: user.map(str::to_owned),
            }),
            ..healthy()
        };
        let found = findings(&forbidden(Some("system:serviceaccount:tools:beamlink")));
        assert_eq!(found[0].code, Code::KubernetesForbidden);
        let yaml = |at: usize| {
            // As a terminal wraps it.
            let text = found[0].evidence[at].1.replace(' ', "\n  ");
            YamlLoader::load_from_str(&text).unwrap().remove(0)
        };
        let (role, binding) = (yaml(0), yaml(1));
        let rule = &role["rules"][0];
        assert_eq!(rule["apiGroups"][0].as_str(), Some("discovery.k8s.io"));
        assert_eq!(rule["resources"][0].as_str(), Some("endpointslices"));
        assert_eq!(role["rules"][1]["resources"][0].as_str(), Some("endpoints"));
        assert_eq!(rule["verbs"][0].as_str(), Some("list"));
        assert_eq!(role["metadata"]["namespace"].as_str(), Some("shop"));
        assert_eq!(binding["roleRef"]["name"], role["metadata"]["name"]);
        let subject = &binding["subjects"][0];
        assert_eq!(subject["name"].as_str(), Some("beamlink"));
        assert_eq!(subject["namespace"].as_str(), Some("tools"));
        let unknown = findings(&forbidden(None));
        assert!(
            unknown[0].evidence[1]
                .1
                .contains("name: default, namespace: shop")
        );
    }

    #[test]
    fn another_failure_is_reported_as_it_is() {
        let answers = KubernetesAnswers {
            objects: Err(ApiError::Unknown(Resource::Pods)),
            ..healthy()
        };
        let expected = "kubernetes-unanswered host 10.96.0.1:443: the API server has no pods";
        assert_eq!(shown(&answers), [expected]);
    }

    #[test]
    fn a_selector_that_matches_nothing_comes_with_the_labels_that_exist() {
        let mut other = service(Vec::new());
        let own = "endpointslice.kubernetes.io/managed-by".to_owned();
        other.labels.insert(own, "controller".to_owned());
        let answers = KubernetesAnswers {
            selector: "app=wbe".to_owned(),
            objects: Ok(Vec::new()),
            others: vec![other.clone(), other],
            names: Vec::new(),
            ..healthy()
        };
        let expected = "kubernetes-no-match host 10.96.0.1:443: nothing has the labels app=wbe";
        assert_eq!(shown(&answers), [expected]);
        let label = ("label".to_owned(), "app=web".to_owned());
        assert_eq!(findings(&answers)[0].evidence, [label]);
    }

    #[test]
    fn a_service_without_pods() {
        let answers = KubernetesAnswers {
            objects: Ok(vec![service(Vec::new())]),
            names: Vec::new(),
            ..healthy()
        };
        let expected =
            "kubernetes-no-match host app: the service that the selector matches has no pods";
        assert_eq!(shown(&answers), [expected]);
    }

    #[test]
    fn pods_that_are_not_ready_are_named() {
        let mut answers = healthy();
        let endpoints = [(7, State::Ready), (8, State::Ready), (9, State::NotReady)];
        let endpoints = endpoints.map(|(last, state)| endpoint(last, state));
        answers.objects = Ok(vec![service(endpoints.to_vec())]);
        let expected = "kubernetes-not-ready host app: 1 of 3 pods are not ready";
        assert_eq!(shown(&answers), [expected]);
        let pod = ("pod".to_owned(), "app-9 at 10.0.0.9".to_owned());
        assert_eq!(findings(&answers)[0].evidence, [pod]);
    }

    #[test]
    fn each_pod_needs_the_expected_node() {
        let with = |names: &[&str]| {
            let mut answers = healthy();
            let names = names.iter().map(|name| (*name).to_owned());
            answers.names[1].1 = Ok(names.collect());
            answers
        };
        assert_eq!(shown(&with(&["app", "shop"])), [""; 0]);
        assert_eq!(
            shown(&with(&["shop", "remsh0"])),
            [
                "kubernetes-other-name host 10.0.0.8: no node app@10.0.0.8 runs there: EPMD lists \
                 shop"
            ]
        );
        assert_eq!(
            shown(&with(&[])),
            [
                "kubernetes-other-name host 10.0.0.8: no node app@10.0.0.8 runs there: EPMD lists \
                 no nodes"
            ]
        );
        let guest = shown(&with(&["zz_maint_beamlink"]));
        assert!(guest[0].contains("only a guest runs there"), "{guest:?}");
        let mut hostname = healthy();
        hostname.hosts.mode = KubernetesMode::Hostname;
        let found = shown(&hostname);
        assert!(
            found.len() == 2 && found[0].contains("has no host name"),
            "{found:?}"
        );
    }
}
