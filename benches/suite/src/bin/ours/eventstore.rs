//! Appends to and reads from the store `reg_gh`.

use std::time::Instant;

use beamlink::Node;
use beamlink::eventstore::{NewEvent, Store};
use serde::Serialize;
use tokio::task::JoinSet;

use crate::Answer;

#[derive(Serialize)]
struct Measured {
    degrees: u32,
}

/// Lets each task append events to a new stream, and returns the appends per second.
pub(crate) async fn appends(node: &Node, prefix: &str, tasks: u32, each: u32) -> Answer {
    let store = Store::open(node, "reg_gh").await?;
    let begin = Instant::now();
    let mut running = JoinSet::<Answer>::new();
    for task in 1..=tasks {
        let (store, stream) = (store.clone(), format!("{prefix}-{task}"));
        running.spawn(async move {
            let mut version = None;
            for _ in 0..each {
                let event = NewEvent::new("measured", &Measured { degrees: 21 })?;
                version = Some(store.append(&stream, version.into(), [event]).await?);
            }
            Ok(Vec::new())
        });
    }
    for ended in running.join_all().await {
        ended?;
    }
    Ok(vec![
        f64::from(tasks * each) / begin.elapsed().as_secs_f64(),
    ])
}

/// Reads a stream several times, and returns the events per second.
pub(crate) async fn reads(node: &Node, stream: &str, times: u32) -> Answer {
    let store = Store::open(node, "reg_gh").await?;
    let (begin, mut count) = (Instant::now(), 0);
    for _ in 0..times {
        count += store.read(stream).all().await?.len();
    }
    Ok(vec![count as f64 / begin.elapsed().as_secs_f64()])
}
