//! The running nodes of a test, and the faults that a test can cause.

use std::net::Ipv4Addr;
use std::ops::Index;

use beamlink_node::Node;
use beamlink_node::node::NodeBuilder;
use beamlink_term::{Atom, Term};
use beamlink_wire::Cookie;
use beamlink_wire::epmd::EpmdMode;

use crate::beam::{Beam, State};
use crate::epmd::Epmd;
use crate::error::TestError;
use crate::project::Project;

/// How many lines of each log a dropped cluster prints.
const PRINTED_LINES: usize = 500;

/// The nodes of a mix project, and a hidden Rust node that is connected to each.
///
/// Dropping it kills the nodes and prints their logs, which the test runner shows if the test
/// fails. Like `cluster[index]`, methods panic if no node has the given index.
#[derive(Debug)]
pub struct Cluster {
    pub(crate) beams: Vec<Beam>,
    pub(crate) node: Node,
    pub(crate) project: Project,
    /// Whether the harness connects the nodes with each other.
    pub(crate) connects: bool,
    pub(crate) _epmd: Epmd,
}

impl Index<usize> for Cluster {
    type Output = Beam;

    fn index(&self, index: usize) -> &Beam {
        &self.beams[index]
    }
}

impl Cluster {
    /// Returns the test's own node, `test@127.0.0.1`. It reaches both sides of a partition.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// Returns the nodes of the project, also those that were stopped.
    pub fn beams(&self) -> &[Beam] {
        &self.beams
    }

    /// Returns a builder for another Rust node, `name@127.0.0.1`, with this cookie and EPMD.
    pub fn builder(&self, name: &str) -> NodeBuilder {
        builder(&self.project, name)
    }

    /// Kills a node with SIGKILL.
    pub fn kill(&mut self, index: usize) {
        self.beams[index].kill();
    }

    /// Stops a node in order with SIGTERM, and waits until it has exited.
    ///
    /// # Errors
    /// Fails if it does not exit in time.
    pub async fn stop(&mut self, index: usize) -> Result<(), TestError> {
        self.beams[index].stop().await
    }

    /// Kills a node if it runs, starts it again, and connects it to its side of the cluster.
    ///
    /// # Errors
    /// As [`Mix::start`](crate::Mix::start).
    pub async fn restart(&mut self, index: usize) -> Result<(), TestError> {
        self.beams[index].restart(&self.project).await?;
        self.set_cookies(&self.beams[index]).await?;
        self.connect(&self.beams[index]).await
    }

    /// Freezes a node with SIGSTOP. Its connections stay open until `net_ticktime` has passed.
    pub fn freeze(&mut self, index: usize) {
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
                let other = (other.name().atom(),);
                let _: Term = beam.call("erlang", "disconnect_node", other).await?;
            }
        }
        Ok(())
    }

    /// Removes all partitions, connects the running nodes, and waits until `global` has synced.
    ///
    /// # Errors
    /// Fails if a node is frozen or does not answer.
    pub async fn heal(&mut self) -> Result<(), TestError> {
        self.refuse_frozen()?;
        self.beams.iter_mut().for_each(|beam| beam.side = 0);
        for beam in self.running() {
            self.node
                .connect(beam.name())
                .await
                .map_err(TestError::node)?;
            self.set_cookies(beam).await?;
        }
        self.connect_all().await
    }

    pub(crate) async fn connect_all(&self) -> Result<(), TestError> {
        for beam in self.running() {
            self.connect(beam).await?;
        }
        Ok(())
    }

    /// Connects a node to the running nodes of its side.
    async fn connect(&self, beam: &Beam) -> Result<(), TestError> {
        let is_peer = |other: &&Beam| other.side == beam.side && other.name() != beam.name();
        let peers: Vec<&Beam> = self.running().filter(is_peer).collect();
        if !self.connects || peers.is_empty() {
            return Ok(());
        }
        for peer in peers {
            beam.connect(peer).await?;
        }
        // `global` would wait for a frozen node.
        if self.refuse_frozen().is_ok() {
            let _: Term = beam.call("global", "sync", ()).await?;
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
            let arguments = (other.name().atom(), cookie);
            let _: Term = beam.call("erlang", "set_cookie", arguments).await?;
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

pub(crate) fn builder(project: &Project, name: &str) -> NodeBuilder {
    Node::builder(&format!("{name}@127.0.0.1"))
        .cookie(Cookie::new(project.cookie.as_str()))
        .epmd(EpmdMode::External)
        .epmd_port(project.epmd_port)
        .dist_address(Ipv4Addr::LOCALHOST.into())
}

impl Drop for Cluster {
    /// Prints the logs in any case, because a test that returns an error does not panic.
    fn drop(&mut self) {
        for beam in &self.beams {
            let log = beam.log();
            let lines: Vec<&str> = log.lines().collect();
            let omitted = lines.len().saturating_sub(PRINTED_LINES);
            match omitted {
                0 => eprintln!("---- log of {} ----", beam.name()),
                _ => eprintln!(
                    "---- log of {}, from line {} ----",
                    beam.name(),
                    omitted + 1
                ),
            }
            eprintln!("{}", lines[omitted..].join("\n"));
        }
    }
}
