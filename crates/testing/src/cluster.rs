//! The running nodes of a test, and the faults that a test can cause.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::ops::Index;
use std::panic::Location;
use std::path::Path;
use std::process::Command;
use std::sync::{Arc, Mutex};

use beamlink_node::Node;
use beamlink_node::node::NodeBuilder;
use beamlink_term::Atom;
use beamlink_wire::epmd::EpmdMode;
use beamlink_wire::lock::Lock;
use beamlink_wire::{Cookie, NodeName};
use futures_util::future::try_join_all;

use crate::beam::{Beam, State};
use crate::error::TestError;
use crate::health::{Check, Health, tail};
use crate::network::{self, Link, LinkEnd};
use crate::project::Project;
use crate::service::Service;
use crate::settings::NodeSettings;
use crate::thread::{self, Thread};

/// The nodes of a mix project, and a hidden Rust node that is connected to each.
///
/// Dropping it kills the nodes and prints their logs, which the test runner shows if the test
/// fails. Like `cluster[index]`, methods panic if no node has the given index.
///
/// Each step that can fail first checks that all nodes and their applications still run. Dropping
/// the cluster checks that once more, and panics for an exit that no step has reported.
#[derive(Debug)]
pub struct Cluster {
    beams: Vec<Beam>,
    node: Node,
    health: Arc<Health>,
    project: Project,
    /// The settings of all nodes.
    common: NodeSettings,
    /// Whether the harness connects the nodes with each other.
    connects: bool,
    /// The port on which the test's node reaches EPMD.
    epmd_port: u16,
    /// The names by which `Network` knows the Rust nodes and services that the cluster reconnects
    /// after `restart`, `add` and `heal`.
    rust_hosts: Mutex<BTreeSet<String>>,
    thread: Thread,
}

impl Index<usize> for Cluster {
    type Output = Beam;

    fn index(&self, index: usize) -> &Beam {
        &self.beams[index]
    }
}

impl Cluster {
    pub(crate) async fn start(
        project: Project,
        thread: Thread,
        common: NodeSettings,
        nodes: Vec<NodeSettings>,
        connects: bool,
    ) -> Result<Cluster, TestError> {
        check_names(&project, &nodes)?;
        let epmd_port = project.network.host(network::TEST, Ipv4Addr::LOCALHOST);
        let epmd_port = epmd_port.map_err(TestError::node)?;
        // Begin the name of the test's node with `remsh`, so that the hash rings of Cachex and
        // libring ignore it and assign it no keys.
        let node = builder(&project, "remsh_test", epmd_port).hidden(true);
        let node = thread::run(&thread.tokio, node.setup_time(project.start_limit).start()).await?;
        let health = Health::new(node.handle(), thread.tokio.clone());
        let start = |(index, settings)| Beam::start(&project, index, settings, health.clone());
        let beams = try_join_all(nodes.into_iter().enumerate().map(start)).await?;
        let cluster = Cluster {
            beams,
            node,
            health,
            project,
            common,
            connects,
            epmd_port,
            rust_hosts: Mutex::default(),
            thread,
        };
        cluster.connect_all().await?;
        Ok(cluster)
    }

    /// Returns the test's own node, `remsh_test@127.0.0.1`. No partition or link affects it.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Returns the nodes of the project, also those that were stopped.
    pub fn beams(&self) -> &[Beam] {
        &self.beams
    }

    /// Returns the temporary directory that contains the nodes' directories. It is removed when the
    /// cluster is dropped.
    pub fn directory(&self) -> &Path {
        &self.project.directory
    }

    /// Returns a builder for another Rust node, `name@127.0.0.1`, with this cookie and EPMD. The
    /// application may take that node for one of its own; [`Cluster::rust_node`] avoids that.
    pub fn builder(&self, name: &str) -> NodeBuilder {
        let host = format!("{name}@{}", self.project.host);
        let epmd_port = self.project.network.host(&host, Ipv4Addr::LOCALHOST);
        // If opening an EPMD port for the new node failed, use that of the test's node, because
        // this function cannot return an error. If no socket can be opened at all, starting the
        // node reports that.
        builder(&self.project, name, epmd_port.unwrap_or(self.epmd_port))
    }

    /// Starts the hidden Rust node `remsh_NAME@127.0.0.1` on the cluster's thread, and connects it
    /// to the running nodes. Horde and the rings of Cachex and libring ignore such a node.
    /// [`Cluster::restart`], [`Cluster::add`] and [`Cluster::heal`] connect it again.
    ///
    /// # Errors
    /// Fails if the name is invalid or in use, or if the node cannot connect.
    pub async fn rust_node(&self, name: &str) -> Result<Node, TestError> {
        self.health.check().await?;
        let builder = self.builder(&format!("remsh_{name}")).hidden(true);
        let peers: Vec<_> = self.running().map(Beam::name).cloned().collect();
        let start = async move {
            let node = builder.start().await?;
            for peer in &peers {
                node.connect(peer).await?;
            }
            Ok::<_, beamlink_node::Error>(node)
        };
        let node = thread::run(&self.thread.tokio, start).await?;
        self.rust_hosts
            .lock()
            .unpoisoned()
            .insert(node.name().to_string());
        Ok(node)
    }

    /// Starts the real program of a Rust service, and waits until all running nodes are connected
    /// to it. [`Cluster::restart`], [`Cluster::add`] and [`Cluster::heal`] connect it again.
    ///
    /// The program must start its node with [`Node::from_env`] or [`Node::from_env_file`]. It gets
    /// the cluster's cookie, EPMD and nodes, and the name `NAME@127.0.0.1`, in variables. Those
    /// that `command` sets itself stay.
    ///
    /// ```no_run
    /// # async fn example(cluster: beamlink::testing::Cluster) -> Result<(), beamlink::Error> {
    /// let command = std::process::Command::new("target/debug/pricing");
    /// let pricing = cluster.start_service("zz_maint_pricing", command).await?;
    /// pricing.wait_for_log("ready").await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Fails with its output if the program exits, or starts no node within
    /// [`Mix::start_timeout`](crate::Mix::start_timeout).
    pub async fn start_service(&self, name: &str, command: Command) -> Result<Service, TestError> {
        self.health.check().await?;
        let host: NodeName = format!("{name}@{}", self.project.host)
            .parse()
            .map_err(TestError::node)?;
        let peers: Vec<_> = self.running().map(|beam| beam.name().as_str()).collect();
        let service = Service::start(&self.project, host.clone(), command, &peers).await?;
        self.health
            .services
            .lock()
            .unpoisoned()
            .push(service.program.clone());
        self.rust_hosts.lock().unpoisoned().insert(host.to_string());
        for beam in self.running() {
            self.connect_rust_nodes(beam).await?;
        }
        Ok(service)
    }

    /// Starts one more node, connects it, and returns its index. Its links have no faults. During a
    /// [partition](Cluster::partition), it joins the nodes that were not named there.
    ///
    /// # Errors
    /// As [`Mix::start`](crate::Mix::start).
    pub async fn add(&mut self, settings: NodeSettings) -> Result<usize, TestError> {
        self.health.check().await?;
        let (index, settings) = (self.beams.len(), self.common.with(&settings));
        self.check_name(index, &settings)?;
        let beam = Beam::start(&self.project, index, settings, self.health.clone()).await?;
        self.beams.push(beam);
        self.join(index).await.map(|()| index)
    }

    /// Waits until a node or one of its applications has exited, and then kills the node. Make this
    /// the next step after the test has caused such an exit on purpose.
    ///
    /// # Errors
    /// Fails if nothing exits in time. The error has the file and the line of the call.
    #[track_caller]
    pub fn wait_for_exit(&mut self, index: usize) -> impl Future<Output = Result<(), TestError>> {
        self.beams[index].wait_for_exit(Location::caller())
    }

    /// Checks that all nodes and their applications still run, as dropping the cluster does. End
    /// each test with it if the tests share a cluster in a `static`, which is never dropped. It
    /// blocks while an application is shutting down, and skips the nodes that you have frozen.
    ///
    /// An application that has crashed counts as running until all its processes have terminated,
    /// so the check waits for at most [`Mix::timeout`](crate::Mix::timeout). It fails if the top
    /// supervisor of a crashed application is still terminating then. Other processes that are
    /// terminating only cause a warning, because a healthy application stops processes, too.
    ///
    /// # Errors
    /// Fails if a node or an application has exited, or if a running node does not answer within
    /// [`Mix::start_timeout`](crate::Mix::start_timeout).
    pub async fn check(&self) -> Result<(), TestError> {
        self.running().for_each(Beam::settle);
        self.health
            .report(Check::Last(self.project.start_limit))
            .await
    }

    /// Kills a node with SIGKILL. It first blocks until a crash that is under way has finished, and
    /// the next step reports that crash.
    ///
    /// It waits for up to half a second if the node is busy, up to 2 s if any server is
    /// terminating, and up to [`Mix::timeout`](crate::Mix::timeout) if the top supervisor of an
    /// application is. A server whose `terminate/2` takes longer than those 2 s is killed before
    /// its application has failed. A VM that does not answer at all delays the step by 12 s.
    /// [`Cluster::stop`], [`Cluster::restart`] and [`Cluster::freeze`] wait in the same way.
    pub fn kill(&mut self, index: usize) {
        self.beams[index].finish_crashing();
        self.health.remember_exit(self.beams[index].name());
        self.beams[index].kill();
    }

    /// Stops a node gracefully with SIGTERM, and waits until it has exited.
    ///
    /// # Errors
    /// Fails if it does not exit in time.
    pub async fn stop(&mut self, index: usize) -> Result<(), TestError> {
        self.beams[index].finish_crashing();
        self.health.check().await?;
        self.beams[index].stop().await
    }

    /// Kills a node if it runs, starts it again, and connects it to its side of the cluster.
    ///
    /// # Errors
    /// As [`Mix::start`](crate::Mix::start).
    pub async fn restart(&mut self, index: usize) -> Result<(), TestError> {
        self.restart_with(index, NodeSettings::new()).await
    }

    /// Restarts a node with `settings` on top of its own. It keeps them for later restarts.
    ///
    /// # Errors
    /// As [`Mix::start`](crate::Mix::start).
    pub async fn restart_with(
        &mut self,
        index: usize,
        settings: NodeSettings,
    ) -> Result<(), TestError> {
        self.beams[index].finish_crashing();
        self.health.check().await?;
        let settings = self.beams[index].settings.with(&settings);
        self.check_name(index, &settings)?;
        self.beams[index]
            .restart(&self.project, index, settings)
            .await?;
        self.join(index).await
    }

    /// Returns the network link between two nodes, whose traffic a test can hold, delay or limit.
    /// Each end is an index, or a node from [`Cluster::rust_node`] or [`Cluster::builder`].
    ///
    /// # Panics
    /// Panics for any other node, such as [`Cluster::node`], and if both are the same.
    #[track_caller]
    pub fn link(&self, from: impl Into<LinkEnd>, to: impl Into<LinkEnd>) -> Link {
        let [from, to] = [from.into(), to.into()].map(|end| match end {
            LinkEnd::Index(index) => self.beams[index].name().clone(),
            LinkEnd::Name(name) => name,
        });
        let Some(link) = Link::between(&self.project.network, from.as_str(), to.as_str()) else {
            panic!("no link from {from} to {to}: give two indexes, or a node from `rust_node`");
        };
        link
    }

    /// [Holds](Link::hold) all links between the given nodes and the project's other nodes. Both
    /// sides keep running, and list each other until `net_ticktime` has passed.
    pub fn partition_silently(&self, indexes: &[usize]) {
        for &index in indexes {
            for other in (0..self.beams.len()).filter(|other| !indexes.contains(other)) {
                self.link(index, other).hold();
            }
        }
    }

    /// Freezes a node with SIGSTOP. Its connections stay open until `net_ticktime` has passed.
    pub fn freeze(&mut self, index: usize) {
        self.beams[index].finish_crashing();
        self.health.remember_exit(self.beams[index].name());
        self.beams[index].freeze();
    }

    /// Lets a frozen node continue. If its connections have timed out, call [`Cluster::heal`].
    pub fn thaw(&mut self, index: usize) {
        self.beams[index].thaw();
    }

    /// Disconnects the given nodes from all others, and keeps the two sides from connecting again.
    /// It gives them different cookies for each other, so they log each attempt.
    ///
    /// # Errors
    /// Fails if a node is frozen or does not answer.
    pub async fn partition(&mut self, indexes: &[usize]) -> Result<(), TestError> {
        self.refuse_frozen()?;
        self.health.check().await?;
        let sides = self.beams.iter().map(|beam| beam.side);
        let side = sides.max().unwrap_or_default() + 1;
        for &index in indexes {
            self.beams[index].side = side;
        }
        for beam in self.running() {
            self.set_cookies(beam).await?;
        }
        for beam in self.running() {
            for other in self.beams.iter().filter(|other| other.side != beam.side) {
                beam.ask("erlang", "disconnect_node", &[other.name().atom()])
                    .await?;
            }
        }
        Ok(())
    }

    /// Removes all partitions and the faults of all links, connects the running nodes, and waits
    /// until `global` has synced.
    ///
    /// # Errors
    /// Fails if a node is frozen or does not answer.
    pub async fn heal(&mut self) -> Result<(), TestError> {
        self.refuse_frozen()?;
        self.health.check().await?;
        self.beams.iter_mut().for_each(|beam| beam.side = 0);
        for beam in self.running() {
            self.set_cookies(beam).await?;
        }
        self.project.network.restore();
        self.connect_all().await
    }

    fn check_name(&self, index: usize, settings: &NodeSettings) -> Result<(), TestError> {
        let mut all: Vec<_> = self.beams.iter().map(|beam| &beam.settings).collect();
        all.splice(index..all.len().min(index + 1), [settings]);
        check_names(&self.project, all)
    }

    async fn join(&self, index: usize) -> Result<(), TestError> {
        self.health.check().await?;
        self.set_cookies(&self.beams[index]).await?;
        self.connect(&self.beams[index]).await
    }

    async fn connect_all(&self) -> Result<(), TestError> {
        for beam in self.running() {
            self.connect(beam).await?;
        }
        self.health.check().await
    }

    fn is_held(&self, one: &Beam, other: &Beam) -> bool {
        self.project
            .network
            .is_held(one.name().as_str(), other.name().as_str())
    }

    /// Connects a node to the running nodes that it can reach.
    async fn connect(&self, beam: &Beam) -> Result<(), TestError> {
        self.connect_beams(beam).await?;
        self.connect_rust_nodes(beam).await
    }

    async fn connect_rust_nodes(&self, beam: &Beam) -> Result<(), TestError> {
        let (network, hosts) = (
            &self.project.network,
            self.rust_hosts.lock().unpoisoned().clone(),
        );
        for host in hosts
            .iter()
            .filter(|host| !network.is_held(host, beam.name().as_str()))
        {
            if let Some(name) = network.nodes_of(host).first() {
                let node = format!("{name}@{}", self.project.host)
                    .parse()
                    .map_err(TestError::node)?;
                beam.connect_rust(&node, || network.nodes_of(host).contains(name))
                    .await?;
            }
        }
        Ok(())
    }

    async fn connect_beams(&self, beam: &Beam) -> Result<(), TestError> {
        let is_peer = |other: &&Beam| {
            other.side == beam.side && other.name() != beam.name() && !self.is_held(beam, other)
        };
        let peers: Vec<&Beam> = self.running().filter(is_peer).collect();
        if !self.connects || peers.is_empty() {
            return Ok(());
        }
        for peer in peers {
            beam.connect(peer).await?;
        }
        // Skip `global:sync/0` if any node is frozen or any link is held, because it would wait for
        // the unreachable node.
        let is_cut_off = |one| self.running().any(|other| self.is_held(one, other));
        if self.refuse_frozen().is_ok() && !self.running().any(is_cut_off) {
            beam.ask("global", "sync", &[]).await?;
        }
        Ok(())
    }

    /// Gives a node the real cookie for the nodes of its side, and one of its own for the others.
    async fn set_cookies(&self, beam: &Beam) -> Result<(), TestError> {
        for other in self
            .beams
            .iter()
            .filter(|other| other.name() != beam.name())
        {
            let mut cookie = self.project.cookie.clone();
            if other.side != beam.side {
                cookie += &beam.side.to_string();
            }
            let cookie = Atom::new(&cookie).map_err(TestError::node)?;
            beam.ask("erlang", "set_cookie", &[other.name().atom(), &cookie])
                .await?;
        }
        Ok(())
    }

    fn running(&self) -> impl Iterator<Item = &Beam> {
        let beams = self.beams.iter();
        beams.filter(|beam| beam.state == State::Running)
    }

    fn refuse_frozen(&self) -> Result<(), TestError> {
        match self.beams.iter().find(|beam| beam.state == State::Frozen) {
            Some(beam) => Err(TestError::Frozen(beam.name().clone())),
            None => Ok(()),
        }
    }
}

fn check_names<'a>(
    project: &Project,
    nodes: impl IntoIterator<Item = &'a NodeSettings>,
) -> Result<(), TestError> {
    let mut names = Vec::new();
    for (index, settings) in nodes.into_iter().enumerate() {
        let (name, _) = settings.place(index, project.host)?;
        if names.contains(&name) {
            return Err(TestError::Settings(format!(
                "two nodes are named {name}: give one another name or address"
            )));
        }
        names.push(name);
    }
    Ok(())
}

fn builder(project: &Project, name: &str, epmd_port: u16) -> NodeBuilder {
    Node::builder(&format!("{name}@{}", project.host))
        .cookie(Cookie::new(project.cookie.as_str()))
        .epmd(EpmdMode::External)
        .epmd_port(epmd_port)
        .dist_address(Ipv4Addr::LOCALHOST.into())
        .visible(true)
}

impl Drop for Cluster {
    /// Prints the logs in any case, because a test that returns an error does not panic.
    fn drop(&mut self) {
        self.running().for_each(Beam::settle);
        for beam in &self.beams {
            eprintln!("---- log of {} ----\n{}", beam.name(), tail(&beam.log()));
        }
        let last = || {
            self.health
                .unreported(Check::Last(self.project.start_limit))
        };
        let error = (!std::thread::panicking()).then(last).flatten();
        let cleanup = self.project.directory.join("cleanup");
        // Kill all nodes but one, and let that one drop the databases, so that no other node
        // connects to a database meanwhile.
        self.beams.retain(|beam| beam.state == State::Running);
        self.beams.truncate(1);
        if cleanup.exists() && self.beams.iter().any(Beam::drop_databases) {
            let _ = std::fs::remove_file(cleanup);
        }
        if let Some(error) = error {
            panic!("{error}");
        }
    }
}
