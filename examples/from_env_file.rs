//! Joins the cluster of `.env.cluster`, serves a GenServer, and calls each member that comes up.

use beamlink::{Error, Node, otp::gen_server};

#[tokio::main]
async fn main() -> Result<(), Error> {
    tracing_subscriber::fmt().init();
    let node = Node::from_env_file(".env.cluster")?.prepare().await?;
    let double = gen_server::from_fn(|number: i32| Ok(i64::from(number) * 2));
    node.start_server(double).name("double").start().await?;
    let node = node.join();

    let mut members = node.member_events();
    while let Some(member) = members.next_up().await {
        match node.eval::<String>(&member, "System.version()").await {
            Ok(version) => println!("{member} runs Elixir {version}"),
            Err(error) => eprintln!("{member}: {error}"),
        }
    }
    Ok(())
}
