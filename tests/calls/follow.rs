use std::time::Duration;

use beamlink::runtime::{Body, Process, Received};
use beamlink::{Visitor, term::Term};

async fn follow(app: Visitor, mut process: Process, mut handle: impl FnMut(Body)) {
    let request = (Term::atom("subscribe"), process.pid().clone());
    loop {
        // The monitor comes first, so that no restart of the server goes unnoticed.
        let monitor = process.monitor(("feed", app.peer()).into());
        let subscribed = app.call_server::<Term>("feed", &request, Duration::from_secs(5));
        if subscribed.await.is_ok() {
            loop {
                match process.receive().await {
                    Received::Message(body) => handle(body),
                    Received::Down { reference, .. } if reference == monitor => break,
                    _ => {}
                }
            }
        }
        process.demonitor(&monitor);
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}
