//! The whole `main` of a supervised program.

use std::error::Error;
use std::process::ExitCode;

use super::{Node, NodeBuilder};
use crate::stderr_log;

/// Runs a program that Elixir has started by `use Beamlink` or `Beamlink.Server`.
///
/// It starts tokio and the node, and calls `setup`, which exports functions and starts servers.
/// Then it [serves the parent](Node::serve_parent) and [stops the node](Node::stop). The value
/// that `setup` returns is kept until then, so return handles that must not be dropped.
///
/// Each error is written to stderr and gives the status 1. Do not call this inside a tokio runtime:
/// use [`NodeBuilder::from_stdin`] there.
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
    match run(setup) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            stderr_log::write(&format!("Error: {error}"));
            ExitCode::FAILURE
        }
    }
}

fn run<T>(
    setup: impl AsyncFnOnce(&Node) -> Result<T, Box<dyn Error>>,
) -> Result<(), Box<dyn Error>> {
    if tokio::runtime::Handle::try_current().is_ok() {
        return Err("beamlink::serve starts tokio itself: remove #[tokio::main]".into());
    }
    let tokio = tokio::runtime::Runtime::new()?;
    let served = tokio.block_on(async {
        let node = NodeBuilder::from_stdin().await?.start().await?;
        let kept = setup(&node).await;
        let served = match &kept {
            Ok(_) => node.serve_parent().await,
            Err(_) => Ok(()),
        };
        node.stop().await;
        kept?;
        Ok(served?)
    });
    // A blocking function that ignores its cancellation must not keep the program alive.
    tokio.shutdown_background();
    served
}
