//! Joins the cluster of `.env.cluster` as `from_env_file.rs` does, and follows a change of the
//! cluster's cookie without a restart: each line on stdin is the new cookie.
//!
//! `RUST_LOG=info cargo run --example new_cookie`

use beamlink::{Cookie, Error, Node, otp::gen_server};

#[tokio::main]
async fn main() -> Result<(), Error> {
    tracing_subscriber::fmt::init();
    let node = Node::from_env_file(".env.cluster")?.prepare().await?;
    let double = gen_server::from_fn(|number: i32| Ok(i64::from(number) * 2));
    node.start_server(double).name("double").start().await?;
    let node = node.join();

    // The node's tasks run on other threads, so this one may block.
    for cookie in std::io::stdin().lines().map_while(Result::ok) {
        node.set_cookie(Cookie::new(cookie));
    }
    node.stop().await;
    Ok(())
}
