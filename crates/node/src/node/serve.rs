//! The whole `main` of a supervised program.

use std::error::Error;
use std::process::ExitCode;

use tokio::runtime::{Handle, Runtime};

use super::{Node, NodeBuilder};
use crate::stderr_log;

/// Runs a program that Elixir has started by `use Beamlink` or `Beamlink.Server`.
///
/// It starts tokio and the node, and calls `setup`, which exports functions and starts servers.
/// Then it [serves the parent](Node::serve_parent) and [stops the node](Node::stop). The value
/// that `setup` returns is kept until then, so return handles that must not be dropped.
///
/// Any error is written to stderr and results in exit status 1. So does a shutdown that interrupts
/// unfinished work. Do not call this inside a tokio runtime: use [`NodeBuilder::from_stdin`] there.
///
/// ```no_run
/// fn main() -> std::process::ExitCode {
///     beamlink::serve(async |node| {
///         node.export("Elixir.Text", "upcase", |(text,): (String,)| Ok(text.to_uppercase()));
///         Ok(())
///     })
/// }
/// ```
#[must_use = "return it from `main`"]
pub fn serve<T>(setup: impl AsyncFnOnce(&Node) -> Result<T, Box<dyn Error>>) -> ExitCode {
    // Box the closure and the value that it returns, so that `exit_code` is not generic. Then only
    // this closure is compiled in the caller's crate.
    exit_code(Box::new(|tokio, node| {
        Ok(Box::new(tokio.block_on(setup(node))?))
    }))
}

/// A value that is only kept, and dropped at the end.
trait Kept {}
impl<T> Kept for T {}

type Setup<'a> = Box<dyn FnOnce(&Runtime, &Node) -> Result<Box<dyn Kept + 'a>, Failure> + 'a>;
type Failure = Box<dyn Error>;

fn exit_code(setup: Setup<'_>) -> ExitCode {
    match run(setup) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            stderr_log::write(&format!("Error: {error}"));
            ExitCode::FAILURE
        }
    }
}

fn run(setup: Setup<'_>) -> Result<(), Failure> {
    if Handle::try_current().is_ok() {
        return Err("beamlink::serve starts tokio itself: remove #[tokio::main]".into());
    }
    let tokio = Runtime::new()?;
    let served = run_in(&tokio, setup);
    // Do not wait for blocking tasks. A blocking function that ignores its cancellation must not
    // keep the program alive.
    tokio.shutdown_background();
    served
}

fn run_in(tokio: &Runtime, setup: Setup<'_>) -> Result<(), Failure> {
    let node = tokio
        .block_on(async { Ok::<_, Failure>(NodeBuilder::from_stdin().await?.start().await?) })?;
    let kept = setup(tokio, &node);
    tokio.block_on(async {
        let served = match &kept {
            Ok(_) => node.serve_parent().await,
            Err(_) => Ok(()),
        };
        let is_complete = node.stop_by(None).await;
        kept?;
        served?;
        match is_complete {
            true => Ok(()),
            false => Err(
                "a call or a peer did not finish within :shutdown; see the warnings above".into(),
            ),
        }
    })
}
