//! Reacts to the events of an Elixir application: for each order it broadcasts an invoice.
//!
//! `RELEASE_COOKIE=clique cargo run --example react_to_events -- zz_maint_invoices@$(hostname -s) app@$(hostname -s)`, and on `app`:
//!
//! ```elixir
//! Phoenix.PubSub.subscribe(MyApp.PubSub, "invoices")
//! Phoenix.PubSub.broadcast(MyApp.PubSub, "orders", {:order_placed, %{id: 7, cents: 4200}})
//! flush()   # {:invoice, 7, "42.00"}
//! ```

mod shared;

use serde::{Deserialize, Serialize};

/// What the application broadcasts on the topic `orders`.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum OrderEvent {
    OrderPlaced(Order),
}

#[derive(Deserialize)]
struct Order {
    id: u64,
    cents: u64,
}

/// What this program broadcasts on the topic `invoices`.
#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum InvoiceEvent {
    Invoice(u64, String),
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let node = shared::builder()?.start().await?;
    let pubsub = node.pubsub("MyApp.PubSub")?;
    let mut orders = pubsub.subscribe::<OrderEvent>("orders")?;
    for peer in std::env::args().skip(2) {
        node.connect(&peer.parse()?).await?;
    }
    // From here on, no order of these peers is missed.
    pubsub.ready().await?;
    println!("{} is up", node.name());
    loop {
        tokio::select! {
            Some(event) = orders.recv() => match event {
                Ok(OrderEvent::OrderPlaced(order)) => {
                    let total = format!("{}.{:02}", order.cents / 100, order.cents % 100);
                    println!("order {}: {total}", order.id);
                    pubsub.broadcast("invoices", &InvoiceEvent::Invoice(order.id, total)).await?;
                }
                // Another kind of event, or some that came too fast.
                Err(error) => eprintln!("{error}"),
            },
            _ = tokio::signal::ctrl_c() => break,
        }
    }
    node.stop().await;
    Ok(())
}
