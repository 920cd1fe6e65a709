//! Waits for a task's reply to a request, and stops waiting if the task ends.

use tokio::sync::mpsc::UnboundedSender;
use tokio::sync::oneshot;

/// Waits for the reply to a request that was sent to `requests`. Returns `None` if the task that
/// receives them ends without replying.
pub(crate) async fn reply<R, T>(
    requests: &UnboundedSender<R>,
    mut reply: oneshot::Receiver<T>,
) -> Option<T> {
    // Watch the channel, too. If a request is sent just while the receiver is dropped, tokio keeps
    // it until the last sender is gone, so `reply` alone would wait forever.
    tokio::select! {
        reply = &mut reply => reply.ok(),
        () = requests.closed() => reply.try_recv().ok(),
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tokio::sync::mpsc::unbounded_channel;

    use super::*;

    #[test]
    fn a_request_that_outlives_its_receiver_is_not_waited_for() {
        let (requests, receiver) = unbounded_channel::<()>();
        let (_request, answer) = oneshot::channel::<()>();
        let mut waiting = Box::pin(reply(&requests, answer));
        assert_eq!((&mut waiting).now_or_never(), None);
        drop(receiver);
        assert_eq!(waiting.now_or_never(), Some(None));
    }

    #[test]
    fn the_last_reply_of_a_receiver_is_returned() {
        // Repeat this, because `select!` polls its branches in a random order.
        for _ in 0..64 {
            let (requests, _) = unbounded_channel::<()>();
            let (request, answer) = oneshot::channel();
            request.send(1).unwrap();
            assert_eq!(reply(&requests, answer).now_or_never(), Some(Some(1)));
        }
    }
}
