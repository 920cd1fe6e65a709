//! Keeps the balance of each account in a file, from the events that the example `command_handler` appends.
//!
//! `RELEASE_COOKIE=clique cargo run --example projection -- zz_maint_balances@$(hostname -s) ex_esdb@node0`
//!
//! The file is `balances.json`, or what `PROJECTION_FILE` names. It holds the balances and the position, and one rename replaces both.
//! So each event counts once, whenever the program is killed.

mod shared;

use std::collections::BTreeMap;
use std::error::Error;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write as _};

use beamlink::eventstore::{Position, Selection, Store, StoreError};
use serde::{Deserialize, Serialize};

#[derive(Default, Serialize, Deserialize)]
struct Projection {
    balances: BTreeMap<String, i64>,
    position: Position,
}

impl Projection {
    fn load(path: &str) -> io::Result<Projection> {
        match fs::read(path) {
            Ok(bytes) => Ok(serde_json::from_slice(&bytes)?),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Projection::default()),
            Err(error) => Err(error),
        }
    }

    fn save(&self, path: &str) -> io::Result<()> {
        let new = format!("{path}.new");
        let mut file = File::create(&new)?;
        file.write_all(&serde_json::to_vec(self)?)?;
        file.sync_all()?;
        fs::rename(new, path)
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let path = std::env::var("PROJECTION_FILE").unwrap_or("balances.json".to_owned());
    let mut projection = Projection::load(&path).map_err(|error| format!("{path}: {error}"))?;
    // A hidden node can restart at any rate without harm to ExESDB.
    let node = shared::builder()?.hidden(true).start().await?;
    let store = Store::open(&node, "reg_gh").await?;
    let mut bookings = store.subscribe(
        Selection::all().of_type("booked"),
        projection.position.clone(),
    );
    loop {
        match bookings.next().await {
            Ok(event) => {
                let balance = projection.balances.entry(event.stream.clone()).or_default();
                *balance += i64::from(event.data.decode::<i32>()?);
                projection.position.clone_from(bookings.position());
                projection.save(&path)?;
                println!(
                    "{}: {}",
                    event.stream.escape_debug(),
                    projection.balances[&event.stream]
                );
            }
            // The store has lost events that the balances include.
            Err(error @ StoreError::Shrunk { .. }) => return Err(error.to_string().into()),
            Err(error) => eprintln!("{error}"),
        }
    }
}
