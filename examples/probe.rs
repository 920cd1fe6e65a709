//! Watches a cluster: prints which nodes come and go, and a table of their load every few seconds.
//!
//! `RELEASE_COOKIE=clique cargo run --example probe -- zz_maint_probe@$(hostname -s) app@myhost`
//!
//! ```text
//! nodeup app@myhost
//! node           run queue    memory processes
//! app@myhost             0    42 MiB        61
//! other@myhost   no answer: timeout: no answer within 5s
//! ```
//!
//! `PROBE_SECONDS` sets the interval, 5 by default. Nothing has to be installed on the nodes.

mod shared;

use std::time::Duration;

use beamlink::otp::erpc::RpcError;
use beamlink::term::Atom;
use beamlink::{Node, NodeName};

struct Health {
    run_queue: u64,
    memory: u64,
    processes: u64,
}

/// Sends all requests at once, so a frozen node costs only one timeout.
async fn ask(node: &Node, peer: &NodeName) -> Result<Health, RpcError> {
    let erlang = |function, item| node.apply(peer, "erlang", function, (Atom::from_static(item),));
    let (run_queue, memory, processes) = tokio::try_join!(
        erlang("statistics", "run_queue").into_future(),
        erlang("memory", "total").into_future(),
        erlang("system_info", "process_count").into_future(),
    )?;
    Ok(Health {
        run_queue,
        memory,
        processes,
    })
}

async fn print(node: &Node) {
    let nodes = node.nodes();
    let Some(wide) = nodes.iter().map(|peer| peer.as_str().len()).max() else {
        return println!("no node is connected");
    };
    println!("{:wide$}   run queue    memory processes", "node");
    for peer in nodes {
        let name = peer.as_str();
        match ask(node, &peer).await {
            Ok(health) => println!(
                "{name:wide$} {:11} {:5} MiB {:9}",
                health.run_queue,
                health.memory >> 20,
                health.processes
            ),
            // A node that does not answer is no reason to stop.
            Err(error) => println!("{name:wide$}   no answer: {error}"),
        }
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let seconds = std::env::var("PROBE_SECONDS").map_or(Ok(5), |text| text.parse())?;
    let node = shared::builder()?.start().await?;
    println!("{} is up", node.name());
    let mut events = node.events();
    let mut clock = tokio::time::interval(Duration::from_secs(seconds));
    loop {
        tokio::select! {
            Some(event) = events.recv() => println!("{event}"),
            _ = clock.tick() => print(&node).await,
            _ = tokio::signal::ctrl_c() => break,
        }
    }
    node.stop().await;
    Ok(())
}
