//! Kubernetes. The API server is our own, and answers as a real one does.

use std::future::Future;
use std::net::TcpListener;
use std::time::{Duration, Instant};

use beamlink::discovery::{Kubernetes, StrategyView};
use beamlink::{Cookie, Node};
use interop::{ApiServer, BeamNode, BeamOptions, Epmd, Missing, Namespace, SERVICE_LABEL};
use tokio::runtime::Runtime;

use crate::harness::{COOKIE, Network, extends};

/// Ten times what is expected.
const LIMIT: Duration = Duration::from_secs(40);
const MASTER: &str = "kubernetes.default.svc.cluster.local";

/// A runtime whose threads, and with them all sockets, are on `host`.
struct Guest {
    runtime: Runtime,
    node: Option<Node>,
}

impl Guest {
    fn start(host: &Namespace, strategy: Kubernetes) -> Result<Guest, Missing> {
        let runtime = host.inside(|| Runtime::new().unwrap())?;
        let builder = Node::builder(&format!("zz_maint_beamlink@{}", host.address()))
            .cookie(Cookie::new(COOKIE))
            .discover(strategy);
        let node = on(&runtime, async { builder.start().await.unwrap() });
        Ok(Guest {
            runtime,
            node: Some(node),
        })
    }

    fn peers(&self) -> usize {
        self.node.as_ref().map_or(0, |node| node.nodes().len())
    }

    /// Waits until the strategy has found what `wanted` describes.
    #[track_caller]
    fn finds(&self, wanted: impl Fn(&StrategyView) -> bool) -> StrategyView {
        let begin = Instant::now();
        loop {
            let observer = self.node.as_ref().unwrap().observer();
            let views = on(&self.runtime, async move { observer.strategies().await });
            let view = views.unwrap().remove(0);
            if wanted(&view) {
                return view;
            }
            assert!(begin.elapsed() < LIMIT, "{view:?}");
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

impl Drop for Guest {
    fn drop(&mut self) {
        if let Some(node) = self.node.take() {
            on(&self.runtime, node.stop());
        }
    }
}

/// Runs `work` on a thread of the runtime, not on this one.
fn on<T: Send + 'static>(runtime: &Runtime, work: impl Future<Output = T> + Send + 'static) -> T {
    runtime.block_on(runtime.spawn(work)).unwrap()
}

fn has_problem(view: &StrategyView, problem: &str) -> bool {
    let said = view.problem.as_deref();
    said.is_some_and(|said| said.contains(problem))
}

/// Hosts for pods, and an API server on the first.
struct Pods {
    server: ApiServer,
    _folder: tempfile::TempDir,
    network: Network,
}
extends!(Pods, network: Network);

impl Pods {
    fn new() -> Result<Pods, Missing> {
        let network = Network::without_epmd(&[MASTER, "n1", "n2", "n3", "n4", "guest"])?;
        let folder = tempfile::tempdir().unwrap();
        let listener = network.hosts[0].inside(|| TcpListener::bind("0.0.0.0:443").unwrap())?;
        let server = ApiServer::start(listener, network.address(0), folder.path())?;
        Ok(Pods {
            server,
            _folder: folder,
            network,
        })
    }

    /// A node on the host `at`, which finds others as libcluster does.
    fn beam(&self, at: usize) -> BeamOptions<'_> {
        with_libcluster(self.named(&format!("app@{}", self.address(at)), at))
    }

    fn discover(&self, node: &mut BeamNode) {
        let account = self.server.account("app", "token-of-app", &["endpoints"]);
        let started = node.value(&format!(
            "Fixture.Kubernetes.start(mode: :ip, kubernetes_node_basename: \"app\", kubernetes_selector: {SERVICE_LABEL:?}, \
             kubernetes_service_account_path: {account:?}, polling_interval: 1000)"
        ));
        report_strategy(&started);
    }

    fn enter(&self, at: usize) {
        let pod = (self.hosts[at].address().to_owned(), true);
        self.server.change(|cluster| cluster.pods.push(pod));
    }
}

/// Adds the real libcluster and Jason to the code path, if their directories are given.
pub(super) fn with_libcluster(options: BeamOptions<'_>) -> BeamOptions<'_> {
    match std::env::var("KUBERNETES_LIBCLUSTER") {
        Ok(paths) => options.erl(&format!("-pa {paths}")),
        Err(_) => options,
    }
}

/// Tells the summary which strategy runs, by the result of `Fixture.Kubernetes.start`.
pub(super) fn report_strategy(started: &str) {
    interop::used(match started {
        ":libcluster" => "the real Kubernetes strategy of libcluster",
        _ => "our stand-in for the Kubernetes strategy of libcluster",
    });
}

#[test]
#[ignore = "system"]
fn a_guest_follows_what_the_api_lists() {
    match Pods::new() {
        Ok(ground) => follows(&ground),
        Err(missing) => missing.skip(),
    }
}

fn follows(ground: &Pods) {
    let server = &ground.server;
    (1..=3).for_each(|at| ground.enter(at));
    // One that is not ready is not dialled, and nobody lives there.
    let absent = ("172.20.0.99".to_owned(), false);
    server.change(|cluster| cluster.pods.push(absent));
    let mut epmds: Vec<Epmd> = (1..=4)
        .map(|at| Epmd::start(4369, Some(&ground.hosts[at])).unwrap())
        .collect();
    let mut nodes = BeamNode::start_all((1..=3).map(|at| ground.beam(at)).collect()).unwrap();
    for node in &mut nodes {
        ground.discover(node);
    }

    // Without any right there are no nodes, and the problem says which right is missing.
    let account = server.account("guest", "first", &[]);
    let strategy = Kubernetes::new(SERVICE_LABEL)
        .service_account(&account)
        .server(ground.hosts[0].address(), 443)
        .every(Duration::from_secs(1));
    let guest = Guest::start(&ground.hosts[5], strategy).unwrap();
    let missing = "system:serviceaccount:shop:beamlink may not list endpointslices";
    assert_eq!(
        guest.finds(|view| has_problem(view, missing)).nodes,
        Vec::new()
    );

    // A role that knows only Endpoints suffices.
    server.account("guest", "first", &["endpoints"]);
    let found = guest.finds(|view| view.nodes.len() == 3);
    assert_eq!(found.problem, None);
    for node in &mut nodes {
        node.wait_until("length(Node.list())", "3", LIMIT);
    }

    // The token is replaced, the role changes, and a node comes.
    server.account("guest", "second", &["endpointslices"]);
    nodes.push(BeamNode::start(ground.beam(4)).unwrap());
    ground.discover(&mut nodes[3]);
    ground.enter(4);
    guest.finds(|view| view.nodes.len() == 4);
    for node in &mut nodes {
        node.wait_until("length(Node.list())", "4", LIMIT);
    }

    for node in &mut nodes {
        assert_eq!(node.log(), "[]", "{}", node.name());
    }

    // An API that fails loses nobody, whether it is broken or closed.
    server.change(|cluster| cluster.broken = Some(500));
    let broken = "500 Internal Server Error: etcdserver: timeout";
    let view = guest.finds(|view| has_problem(view, broken));
    assert_eq!((view.nodes.len(), guest.peers()), (4, 4));
    server.change(|cluster| cluster.broken = None);
    guest.finds(|view| view.problem.is_none());
    server.account("guest", "third", &[]);
    let view = guest.finds(|view| has_problem(view, missing));
    assert_eq!((view.nodes.len(), guest.peers()), (4, 4));
    server.account("guest", "third", &["endpointslices"]);

    // A node that has left is forgotten, and nobody knocks at its door.
    let address = ground.hosts[4].address();
    server.change(|cluster| {
        cluster.pods.retain(|(pod, _)| pod != address);
        cluster.polls.clear();
    });
    // The guest has taken one answer without it when it polls for the second time.
    guest.finds(|_| server.change(|cluster| cluster.polls.get("third") >= Some(&2)));
    assert_eq!(guest.finds(|_| true).nodes.len(), 3);
    nodes.pop().unwrap().stop();
    drop(epmds.pop());
    let knocks = ground.hosts[4].inside(|| {
        let epmd = TcpListener::bind("0.0.0.0:4369").unwrap();
        epmd.set_nonblocking(true).unwrap();
        // Longer than the time for which a lost node is left alone.
        std::thread::sleep(Duration::from_secs(13));
        epmd.accept().is_ok()
    });
    assert_eq!(knocks, Ok(false));
    // The guest has polled as often as each of the three BEAMs, not at the default of 5 s.
    let polls = server.change(|cluster| cluster.polls.clone());
    assert!(2 * polls["third"] > polls["token-of-app"] / 3, "{polls:?}");
    assert_eq!(guest.peers(), 3);
    for node in &mut nodes {
        node.wait_until("length(Node.list())", "3", LIMIT);
    }
}
