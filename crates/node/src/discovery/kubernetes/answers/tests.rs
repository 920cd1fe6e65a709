use proptest::prelude::*;

use super::*;

const SLICES: &[u8] = br#"{
  "kind": "EndpointSliceList",
  "apiVersion": "discovery.k8s.io/v1",
  "metadata": {"resourceVersion": "8412", "continue": "eyJ2Ijoi", "remainingItemCount": 1},
  "items": [
    {
      "metadata": {
        "name": "app-x7k2p",
        "generateName": "app-",
        "namespace": "shop",
        "labels": {
          "app": "web",
          "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io",
          "kubernetes.io/service-name": "app",
          "service.kubernetes.io/headless": ""
        },
        "ownerReferences": [{"apiVersion": "v1", "kind": "Service", "name": "app", "uid": "6c7f", "controller": true}],
        "managedFields": [{"manager": "kube-controller-manager", "operation": "Update", "fieldsV1": {"f:addressType": {}}}]
      },
      "addressType": "IPv4",
      "endpoints": [
        {
          "addresses": ["10.244.1.7"],
          "conditions": {"ready": true, "serving": true, "terminating": false},
          "hostname": "app-0",
          "targetRef": {"kind": "Pod", "namespace": "shop", "name": "app-0", "uid": "d0c1"},
          "nodeName": "worker-1",
          "zone": "eu-central-1a"
        },
        {"addresses": ["10.244.1.8"], "conditions": {"ready": false, "serving": false, "terminating": false}},
        {"addresses": ["10.244.1.9"], "conditions": {"ready": true, "serving": true, "terminating": true}},
        {"addresses": ["10.244.1.10"], "conditions": {}, "targetRef": null}
      ],
      "ports": [{"name": "epmd", "port": 4369, "protocol": "TCP"}]
    },
    {"metadata": {"name": "empty", "namespace": "shop"}, "addressType": "IPv4", "endpoints": null, "ports": null},
    {"metadata": {"name": "names"}, "addressType": "FQDN", "endpoints": [{"addresses": ["db.example.org"]}]}
  ]
}"#;

const ENDPOINTS: &[u8] = br#"{
  "kind": "EndpointsList",
  "apiVersion": "v1",
  "metadata": {"resourceVersion": "8412"},
  "items": [
    {
      "metadata": {"name": "app", "namespace": "shop", "labels": {"app": "web"}},
      "subsets": [
        {
          "addresses": [
            {
              "ip": "10.244.1.7", "hostname": "app-0", "nodeName": "worker-1",
              "targetRef": {"kind": "Pod", "namespace": "shop", "name": "app-0", "uid": "d0c1"}
            }
          ],
          "notReadyAddresses": [{"ip": "10.244.1.8", "targetRef": {"kind": "Pod", "namespace": "shop", "name": "app-1"}}],
          "ports": [{"name": "epmd", "port": 4369, "protocol": "TCP"}]
        }
      ]
    },
    {"metadata": {"name": "empty", "namespace": "shop"}}
  ]
}"#;

const PODS: &[u8] = br#"{
  "kind": "PodList",
  "apiVersion": "v1",
  "metadata": {"resourceVersion": "8412"},
  "items": [
    {
      "metadata": {"name": "app-0", "namespace": "shop", "labels": {"app": "web"}},
      "spec": {"hostname": "app-0", "subdomain": "app", "containers": []},
      "status": {
        "phase": "Running", "podIP": "10.244.1.7", "podIPs": [{"ip": "10.244.1.7"}],
        "conditions": [{"type": "PodScheduled", "status": "True"}, {"type": "Ready", "status": "True"}]
      }
    },
    {
      "metadata": {"name": "app-1", "namespace": "shop"},
      "spec": {},
      "status": {"phase": "Running", "podIP": "10.244.1.8", "conditions": [{"type": "Ready", "status": "False"}]}
    },
    {
      "metadata": {"name": "app-2", "namespace": "shop", "deletionTimestamp": "2025-06-01T12:00:00Z"},
      "spec": {},
      "status": {"phase": "Running", "podIP": "10.244.1.9", "conditions": [{"type": "Ready", "status": "True"}]}
    },
    {"metadata": {"name": "done", "namespace": "shop"}, "spec": {}, "status": {"phase": "Succeeded", "podIP": "10.244.1.10"}},
    {"metadata": {"name": "new", "namespace": "shop"}, "spec": {}, "status": {"phase": "Pending"}}
  ]
}"#;

/// The addresses of an answer, with their states.
fn states(page: &Page) -> Vec<(String, State)> {
    let endpoints = page.objects.iter().flat_map(|object| &object.endpoints);
    endpoints
        .map(|endpoint| (endpoint.address.to_string(), endpoint.state))
        .collect()
}

fn expected(states: &[(&str, State)]) -> Vec<(String, State)> {
    states
        .iter()
        .map(|(address, state)| ((*address).to_owned(), *state))
        .collect()
}

/// The pod `app-0`, of which all three kinds of object say the same.
fn first() -> Endpoint {
    Endpoint {
        address: [10, 244, 1, 7].into(),
        state: State::Ready,
        pod: Some("app-0".to_owned()),
        namespace: Some("shop".to_owned()),
        hostname: Some("app-0".to_owned()),
        service: Some("app".to_owned()),
    }
}

#[test]
fn slices() {
    let page = Resource::EndpointSlices.read(SLICES).unwrap();
    assert_eq!(page.next.as_deref(), Some("eyJ2Ijoi"));
    let names: Vec<&str> = page.objects.iter().map(|object| &*object.name).collect();
    assert_eq!(names, ["app-x7k2p", "empty", "names"]);
    assert_eq!(page.objects[0].labels["app"], "web");
    assert_eq!(page.objects[0].endpoints[0], first());
    assert_eq!(
        states(&page),
        expected(&[
            ("10.244.1.7", State::Ready),
            ("10.244.1.8", State::NotReady),
            ("10.244.1.9", State::Terminating),
            ("10.244.1.10", State::Ready),
        ])
    );
    let last = &page.objects[0].endpoints[3];
    assert_eq!(last.namespace.as_deref(), Some("shop"));
}

#[test]
fn endpoints() {
    let page = Resource::Endpoints.read(ENDPOINTS).unwrap();
    assert_eq!(page.next, None);
    assert_eq!(page.objects[0].endpoints[0], first());
    assert_eq!(
        states(&page),
        expected(&[
            ("10.244.1.7", State::Ready),
            ("10.244.1.8", State::NotReady)
        ])
    );
}

#[test]
fn pods() {
    let page = Resource::Pods.read(PODS).unwrap();
    assert_eq!(page.objects[0].endpoints[0], first());
    assert_eq!(page.objects.len(), 5);
    assert_eq!(
        states(&page),
        expected(&[
            ("10.244.1.7", State::Ready),
            ("10.244.1.8", State::NotReady),
            ("10.244.1.9", State::Terminating),
            ("10.244.1.10", State::Terminating),
        ])
    );
}

#[test]
fn an_empty_list_is_not_any_json() {
    let empty: [&[u8]; 2] = [
        br#"{"metadata": {}, "items": []}"#,
        br#"{"metadata": {"continue": ""}, "items": null}"#,
    ];
    for answer in empty {
        let page = Resource::Pods.read(answer).unwrap();
        assert_eq!(page, Page::default());
    }
    let others: [&[u8]; 4] = [b"{}", b"[]", b"", br#"{"items": {"a": 1}}"#];
    for answer in others {
        assert!(Resource::Pods.read(answer).is_err());
    }
}

proptest! {
    /// An answer that is cut off or changed at one place is read or refused.
    #[test]
    fn no_answer_causes_a_panic(at in 0usize..3000, byte: u8, is_cut: bool) {
        for (resource, answer) in [
            (Resource::EndpointSlices, SLICES),
            (Resource::Endpoints, ENDPOINTS),
            (Resource::Pods, PODS),
        ] {
            let mut answer = answer.to_vec();
            let at = at % answer.len();
            if is_cut {
                answer.truncate(at);
            } else {
                answer[at] = byte;
            }
            let _ = resource.read(&answer);
            let _ = Failure::message_of(&answer);
        }
    }
}
