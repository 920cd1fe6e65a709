//! A cache in Rust for a GenServer in Elixir. The cache asks the GenServer for what it does not have, and forgets everything when
//! the GenServer or its node ends, because the next one may have other values.
//!
//! `RELEASE_COOKIE=clique cargo run --example supervised_server -- zz_maint_cache@$(hostname -s) app@$(hostname -s)`, and on
//! `app`, where a GenServer with the name `:store` answers `{:fetch, key}`:
//!
//! ```elixir
//! cache = {:cache, :"zz_maint_cache@myhost"}
//! GenServer.call(cache, {:get, :colour})   # {:ok, "red"}: the cache has asked the store
//! GenServer.call(cache, {:get, :colour})   # {:ok, "red"}, without the store
//! Supervisor.which_children({:caches, :"zz_maint_cache@myhost"})
//! ```

mod shared;

use std::collections::BTreeMap;
use std::time::Duration;

use beamlink::otp::gen_server::{
    Answer, CallError, Context, GenServer, Info, ReplyTo, ServerOptions,
};
use beamlink::otp::supervisor::{ChildSpec, Supervisor};
use beamlink::runtime::Item;
use beamlink::term::{Atom, Reference, Term};
use serde::{Deserialize, Serialize};

/// Less than the 5 s for which Elixir waits for the cache.
const LIMIT: Duration = Duration::from_secs(4);

struct Cache {
    store: Item,
    entries: BTreeMap<Term, Term>,
    /// The monitor of the store, as long as it lives.
    monitor: Option<Reference>,
}

#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
enum Call {
    Get(Term),
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
enum Reply {
    Ok(Term),
    Error(String),
}

impl GenServer for Cache {
    type Call = Call;
    type Reply = Reply;
    type Cast = Term;
    type Info = Term;
    type Continue = ();

    async fn handle_call(
        &mut self,
        Call::Get(key): Call,
        _: ReplyTo<Reply>,
        context: &mut Context<'_, Self>,
    ) -> Answer<Reply> {
        if let Some(value) = self.entries.get(&key) {
            return Answer::Reply(Reply::Ok(value.clone()));
        }
        Answer::Reply(match self.fetch(key, context).await {
            Ok(value) => Reply::Ok(value),
            Err(error) => Reply::Error(error.to_string()),
        })
    }

    async fn handle_info(&mut self, info: Info<Term>, _: &mut Context<'_, Self>) {
        if let Info::Down { reference, .. } = info
            && self.monitor.as_ref() == Some(&reference)
        {
            self.monitor = None;
            self.entries.clear();
        }
    }

    /// What `:sys.get_state/1` shows.
    fn state(&self) -> Term {
        let entries = self.entries.iter();
        Term::list(entries.map(|(key, value)| Term::tuple([key.clone(), value.clone()])))
    }
}

impl Cache {
    fn new(store: Item) -> Cache {
        Cache {
            store,
            entries: BTreeMap::new(),
            monitor: None,
        }
    }

    /// Asks the store. The cache answers nobody else meanwhile.
    async fn fetch(
        &mut self,
        key: Term,
        context: &mut Context<'_, Self>,
    ) -> Result<Term, CallError> {
        if self.monitor.is_none() {
            // Before the call, so that the cache notices if the store ends right after its answer.
            self.monitor = Some(context.process().monitor(self.store.clone()));
        }
        let request = (Atom::from_static("fetch"), &key);
        let value: Term = context.call(self.store.clone(), &request, LIMIT).await?;
        self.entries.insert(key, value.clone());
        Ok(value)
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let peer = std::env::args()
        .nth(2)
        .ok_or("give the node of the store")?;
    let store = Item::Name(Atom::from_static("store"), Atom::new(&peer)?);
    let node = shared::builder()?.prepare().await?;
    let name = Atom::from_static("cache");
    let options = ServerOptions {
        name: Some(name.clone()),
        ..ServerOptions::default()
    };
    let cache = ChildSpec::server(name, options, move || Cache::new(store.clone()));
    let supervisor = Supervisor::new()
        .name(Atom::from_static("caches"))
        .child(cache)
        .start(node.runtime())
        .await?;
    let node = node.join();
    println!("{} is up", node.name());
    tokio::select! {
        exit = supervisor.ended() => println!("the supervisor gave up: {}", exit.reason().to_elixir()),
        _ = tokio::signal::ctrl_c() => {}
    }
    node.stop().await;
    Ok(())
}
