//! A service for two instances, of which one serves `{:global, :double}`. The other takes over.

use std::time::Duration;

use beamlink::{Error, Node, otp::gen_server, term::Term};
use tokio::signal::unix::{SignalKind, signal};

#[tokio::main]
async fn main() -> Result<(), Error> {
    tracing_subscriber::fmt().init();
    let mut terminate = signal(SignalKind::terminate())?;
    let node = Node::from_env()?.start().await?;
    node.joined().await?;
    println!("joined {} members", node.members().len());
    loop {
        if let Err(error) = take_over(&node).await {
            eprintln!("{error}");
        }
        tokio::select! {
            _ = terminate.recv() => break,
            () = tokio::time::sleep(Duration::from_secs(1)) => {}
        }
    }
    node.stop().await;
    Ok(())
}

/// Starts the server here if no node has it.
async fn take_over(node: &Node) -> Result<(), Error> {
    if node.global().whereis("double").await?.is_none() {
        let double = gen_server::from_fn(|number: i32| Ok(i64::from(number) * 2));
        let server = node.start_server(double).start().await?;
        let registered = node.global().register("double", server.pid()).await;
        // Stop the server if the other instance was faster.
        registered.inspect_err(|_| server.exit(Term::atom("shutdown")))?;
    }
    Ok(())
}
