//! Exported functions that run for long: blocking ones, and streams.

use std::any::type_name_of_val;
use std::sync::Arc;

use futures_util::{Stream, StreamExt as _};
use serde::Serialize;

use super::Node;
use super::functions::{returned, taken};
use crate::otp::{Cancel, FromArguments, Raised, blocking, stream};
use crate::term::{Atom, Term, to_term};

impl Node {
    /// Exports a function that computes or blocks for a long time. See also [`Node::export`].
    ///
    /// Each call runs on its own thread. Together, the blocking functions of a program use at most
    /// one thread per core, as Erlang's dirty NIFs do. Further calls are queued, and never start if
    /// their caller is gone by their turn. A running call can check [`Cancel`] to learn that its
    /// caller is gone.
    ///
    /// ```no_run
    /// # fn example(node: &beamlink::Node) {
    /// node.export_blocking("Elixir.Primes", "count", |cancel, (below,): (u64,)| {
    ///     let mut count = 0;
    ///     for number in 2..below {
    ///         cancel.check()?;
    ///         count += u64::from((2..=number.isqrt()).all(|factor| number % factor != 0));
    ///     }
    ///     Ok(count)
    /// });
    /// # }
    /// ```
    ///
    /// # Panics
    /// Panics if a name has more than 255 characters.
    #[track_caller]
    pub fn export_blocking<A: FromArguments, R: Serialize>(
        &self,
        module: &str,
        function: &str,
        body: impl Fn(&Cancel, A) -> Result<R, Raised> + Send + Sync + 'static,
    ) {
        let key = [module, function].map(Atom::named);
        let rust = type_name_of_val(&body);
        let body = Arc::new(body);
        self.functions()
            .export_as(key, A::ARITY, rust, move |process, given: Vec<Term>| {
                let body = body.clone();
                blocking::run(process, move |cancel| {
                    returned(&body(cancel, taken::<A>(&given)?)?)
                })
            });
    }

    /// Exports a function that returns a stream. The parent of a [supervised](super::serve())
    /// program declares it with `defstream`, and consumes it as an `Enumerable`.
    ///
    /// The stream is polled for at most 64 items ahead of the consumer, and must not block. It is
    /// dropped when the consumer halts, exits or times out. An error or a panic ends it, and is
    /// raised after the items before it.
    ///
    /// ```no_run
    /// # fn example(node: &beamlink::Node) {
    /// node.export_stream("Elixir.Numbers", "from", |(first,): (u64,)| {
    ///     futures_util::stream::iter((first..).map(Ok))
    /// });
    /// # }
    /// ```
    ///
    /// # Panics
    /// Panics if a name has more than 255 characters.
    #[track_caller]
    pub fn export_stream<A, T, S>(
        &self,
        module: &str,
        function: &str,
        body: impl Fn(A) -> S + Send + Sync + 'static,
    ) where
        A: FromArguments,
        T: Serialize,
        S: Stream<Item = Result<T, Raised>> + Send + 'static,
    {
        let key = [module, function].map(Atom::named);
        let rust = type_name_of_val(&body);
        self.runtime().tick_while_blocked();
        self.functions()
            .export_as(key, A::ARITY, rust, move |process, given: Vec<Term>| {
                let items = taken::<A>(&given).map(&body);
                async move {
                    let items = items?.map(|item| Ok(to_term(&item?)?));
                    Ok(stream::send(process, items).await?)
                }
            });
    }
}
