//! The settings of a cluster, and its start.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::try_join_all;

use crate::beam::Beam;
use crate::cluster::{self, Cluster};
use crate::epmd::Epmd;
use crate::error::TestError;
use crate::process::Watchdog;
use crate::project::{Env, Project};

/// Describes the nodes of a mix project. The [module](crate) has an example.
#[derive(Debug, Clone)]
#[must_use = "nothing runs until `start` is called"]
pub struct Mix {
    directory: PathBuf,
    nodes: usize,
    /// The variables, each for one node or for all.
    env: Vec<(Option<usize>, OsString, OsString)>,
    erl: String,
    limit: Duration,
    connects: bool,
}

impl Mix {
    /// Describes one node of the project in `directory`, with `MIX_ENV=test`. Cargo runs tests in
    /// the root of their package, so a relative path begins there.
    pub fn project(directory: impl AsRef<Path>) -> Mix {
        Mix {
            directory: directory.as_ref().to_owned(),
            nodes: 1,
            env: vec![(None, "MIX_ENV".into(), "test".into())],
            // Otherwise `global` would also cut connections within the sides of a partition.
            erl: "-kernel prevent_overlapping_partitions false".to_owned(),
            limit: Duration::from_secs(60),
            connects: true,
        }
    }

    /// Sets the number of nodes. They are called `node0@127.0.0.1`, `node1@127.0.0.1`, and so on.
    pub fn nodes(mut self, count: usize) -> Mix {
        self.nodes = count;
        self
    }

    /// Sets an environment variable for all nodes. They also inherit those of the test.
    pub fn env(mut self, name: impl Into<OsString>, value: impl Into<OsString>) -> Mix {
        self.env.push((None, name.into(), value.into()));
        self
    }

    /// Sets an environment variable for one node, such as the port of its web server.
    pub fn node_env(
        mut self,
        index: usize,
        name: impl Into<OsString>,
        value: impl Into<OsString>,
    ) -> Mix {
        self.env.push((Some(index), name.into(), value.into()));
        self
    }

    /// Adds flags for `erl`, such as `-kernel net_ticktime 4`.
    pub fn erl(mut self, flags: &str) -> Mix {
        self.erl = format!("{} {flags}", self.erl);
        self
    }

    /// Sets the time limit of each start, call and wait. The default is 60 s. Compiling the project
    /// may take 30 minutes.
    pub fn timeout(mut self, limit: Duration) -> Mix {
        self.limit = limit;
        self
    }

    /// Leaves it to the application to connect its nodes, also after a restart or a partition.
    pub fn unconnected(mut self) -> Mix {
        self.connects = false;
        self
    }

    /// Starts the nodes, waits until their applications run, and then connects them. The first
    /// start in a test process compiles the project. Run `mix deps.get` before the tests.
    ///
    /// # Errors
    /// Fails with the output of mix if the project does not compile or its application does not
    /// start. See [`TestError`] for the other causes.
    pub async fn start(self) -> Result<Cluster, TestError> {
        let directory = self.directory.canonicalize().map_err(|error| {
            let path = self.directory.join("mix.exs");
            let path = std::path::absolute(&path).unwrap_or(path);
            TestError::NoProject { path, error }
        })?;
        let epmd = Epmd::start().await.map_err(TestError::node)?;
        let program = "sh";
        let project = Project {
            directory,
            cookie: format!("{:032x}", rand::random::<u128>()),
            epmd_port: epmd.port,
            erl: self.erl.clone(),
            limit: self.limit,
            watchdog: Watchdog::start().map_err(|error| TestError::Spawn { program, error })?,
        };
        let builder = cluster::builder(&project, "test").hidden(true);
        let node = builder.setup_time(self.limit).start().await;
        let node = node.map_err(TestError::node)?;
        let start = async |index| {
            let name = format!("node{index}@127.0.0.1").parse();
            let name = name.map_err(TestError::node)?;
            Beam::start(&project, name, self.env_of(index), node.handle()).await
        };
        let cluster = Cluster {
            beams: try_join_all((0..self.nodes).map(&start)).await?,
            node,
            project,
            connects: self.connects,
            _epmd: epmd,
        };
        cluster.connect_all().await?;
        Ok(cluster)
    }

    fn env_of(&self, index: usize) -> Env {
        let of = |node| self.env.iter().filter(move |(of, ..)| *of == node);
        let variables = of(None).chain(of(Some(index))).cloned();
        variables.map(|(_, name, value)| (name, value)).collect()
    }
}
