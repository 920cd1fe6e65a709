//! Books amounts on accounts, and never lets a balance fall below zero, however many handlers run.
//!
//! `RELEASE_COOKIE=clique cargo run --example command_handler -- zz_maint_bank@$(hostname -s) ex_esdb@node0`
//!
//! Type one command on each line: `ada 100` deposits 100 cents, and `ada -30` withdraws 30.

mod shared;

use std::error::Error;

use beamlink::eventstore::{AppendError, NewEvent, Store};

/// Decides by the events that it has read, and appends only if the stream has not changed since. Returns the new balance.
async fn handle(store: &Store, command: &str) -> Result<i64, Box<dyn Error>> {
    let (account, cents) = command
        .trim()
        .split_once(' ')
        .ok_or("write ACCOUNT CENTS")?;
    let (stream, cents) = (format!("account-{account}"), cents.parse::<i32>()?);
    let booking = [NewEvent::new("booked", &cents)?];
    loop {
        let (mut balance, mut version) = (i64::from(cents), None);
        for event in store.read(&stream).all().await? {
            balance += i64::from(event.data.decode::<i32>()?);
            version = Some(event.version);
        }
        if balance < 0 {
            return Err("refused: the balance is too low".into());
        }
        match store.append(&stream, version.into(), &booking).await {
            Ok(_) => return Ok(balance),
            // Another handler was faster, so the decision may be wrong now.
            Err(AppendError::WrongVersion { .. }) => {}
            // Deciding again after an unknown outcome could book the amount twice.
            Err(error) => return Err(error.into()),
        }
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    // A hidden node can restart at any rate without harm to ExESDB.
    let node = shared::builder()?.hidden(true).start().await?;
    let store = Store::open(&node, "reg_gh").await?;
    // This blocks only the main thread. The node runs on the others.
    for command in std::io::stdin().lines() {
        match handle(&store, &command?).await {
            Ok(balance) => println!("booked: the balance is {balance}"),
            Err(error) => println!("{error}"),
        }
    }
    node.stop().await;
    Ok(())
}
