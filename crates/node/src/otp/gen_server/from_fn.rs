//! A server that is one closure.

use std::marker::PhantomData;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::server::{Answer, Context, GenServer, ReplyTo};
use crate::otp::functions::Raised;
use crate::term::Term;

/// Returns a server that answers each call and handles each cast with `handle`. The closure owns
/// the state, and must not block. Its errors are those of [`GenServer::try_handle_call`].
///
/// ```no_run
/// use beamlink::otp::gen_server;
///
/// # async fn example(node: beamlink::Node) -> Result<(), beamlink::Error> {
/// let mut total = 0;
/// let counter = gen_server::from_fn(move |number: i64| {
///     total += number;
///     Ok(total)
/// });
/// node.start_server(counter).name("counter").start().await?;
/// # Ok(())
/// # }
/// ```
pub fn from_fn<Q, R>(
    handle: impl FnMut(Q) -> Result<R, Raised> + Send + 'static,
) -> impl GenServer<Call = Q, Reply = R>
where
    Q: DeserializeOwned + Send + 'static,
    R: Serialize + Send + Sync + 'static,
{
    FromFn(handle, PhantomData)
}

struct FromFn<F, Q, R>(F, PhantomData<fn(Q) -> R>);

impl<F, Q, R> GenServer for FromFn<F, Q, R>
where
    F: FnMut(Q) -> Result<R, Raised> + Send + 'static,
    Q: DeserializeOwned + Send + 'static,
    R: Serialize + Send + Sync + 'static,
{
    type Call = Q;
    type Reply = R;
    type Cast = Q;
    type Info = Term;
    type Continue = ();

    async fn try_handle_call(
        &mut self,
        request: Q,
        _: ReplyTo<R>,
        _: &mut Context<'_, Self>,
    ) -> Result<Answer<R>, Raised> {
        (self.0)(request).map(Answer::Reply)
    }

    async fn try_handle_cast(
        &mut self,
        request: Q,
        _: &mut Context<'_, Self>,
    ) -> Result<(), Raised> {
        (self.0)(request).map(drop)
    }
}
