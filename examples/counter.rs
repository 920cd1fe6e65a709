//! The server of `docs/TUTORIAL.md`: the test compares them.

use beamlink::otp::gen_server::{Answer, Context, GenServer, ReplyTo};
use beamlink::term::Term;
use beamlink::{Cookie, Node};
use serde::Deserialize;

struct Counter(i64);

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Get,
    Add(i64),
}

impl GenServer for Counter {
    type Call = Request;
    type Reply = i64;
    type Cast = Term;
    type Info = Term;
    type Continue = ();

    async fn handle_call(
        &mut self,
        request: Request,
        _: ReplyTo<i64>,
        _: &mut Context<'_, Self>,
    ) -> Answer<i64> {
        if let Request::Add(number) = request {
            self.0 += number;
        }
        Answer::Reply(self.0)
    }
}

#[tokio::main]
async fn main() -> Result<(), beamlink::Error> {
    let node = Node::builder("zz_maint_counter@localhost")
        .cookie(Cookie::new("clique"))
        .peer("app@localhost".parse()?)
        .prepare()
        .await?;
    node.start_server(Counter(0))
        .name("counter")
        .start()
        .await?;
    let node = node.join();
    tokio::signal::ctrl_c().await?;
    node.stop().await;
    Ok(())
}
