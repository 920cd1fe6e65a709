//! A program that an Elixir supervisor starts, watches and ends (docs/ELIXIR.md):
//!
//! ```elixir
//! children = [{Beamlink.Server, program: "target/debug/examples/under_elixir", name: MyApp.Rust}]
//! Supervisor.start_link(children, strategy: :one_for_one)
//! GenServer.call({:sum, Beamlink.Server.node(MyApp.Rust)}, 5)
//! ```

use std::process::ExitCode;

use beamlink::node::NodeBuilder;
use beamlink::otp::gen_server::{Answer, Context, GenServer, ReplyTo};
use beamlink::term::Term;

/// Adds up the numbers that it is called with.
struct Sum(i64);

impl GenServer for Sum {
    type Call = i64;
    type Reply = i64;
    type Cast = Term;
    type Info = Term;
    type Continue = ();

    async fn handle_call(
        &mut self,
        number: i64,
        _: ReplyTo<i64>,
        _: &mut Context<'_, Self>,
    ) -> Answer<i64> {
        self.0 = self.0.saturating_add(number);
        Answer::Reply(self.0)
    }
}

async fn serve() -> Result<(), beamlink::Error> {
    let node = NodeBuilder::from_stdin().await?.start().await?;
    node.start_server(Sum(0)).name("sum").start().await?;
    node.serve_parent().await?;
    tracing::info!("stopping");
    node.stop().await;
    Ok(())
}

#[tokio::main]
async fn main() -> ExitCode {
    // Elixir's Logger adds the time. Writing fails once the VM is gone, and reporting that would panic.
    let log = tracing_subscriber::fmt().without_time();
    log.log_internal_errors(false).init();
    match serve().await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!("{error}");
            ExitCode::FAILURE
        }
    }
}
