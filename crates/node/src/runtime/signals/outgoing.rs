//! Encodes the signals for a peer and adds them to its outbox, large ones in fragments.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;

use crate::dist::{
    Control, FRAGMENT_SIZE, Flags, Framing, Outgoing, encode_in_pieces, fragments_of,
};
use crate::runtime::SendError;
use crate::runtime::peers::{Connection, Refused, When};
use crate::term::{Encode, Pid, Pieces, SerializeError, has_written_record};
use crate::throttle::log_throttled;
use crate::{log, task};

thread_local! {
    /// Signals are encoded here before they are added to an outbox, so that its lock is held only for a short time.
    static SCRATCH: RefCell<Pieces> = RefCell::default();
}

/// A buffer with more capacity is not kept.
const SCRATCH_KEPT: usize = 2 * FRAGMENT_SIZE;

/// A control message, and its payload if it has one.
type Signal<'a> = (&'a Control, Option<&'a dyn Encode>);

impl Connection {
    /// Sends a signal without waiting for room: for the node's own answers. It is dropped if the connection has ended.
    pub(in crate::runtime) fn signal(&self, control: &Control, payload: Option<&dyn Encode>) {
        let sent = self.with_frames(&[(control, payload)], |frame| self.push(frame, When::Soon));
        let sent = match sent {
            Ok(Encoded::Sent(_) | Encoded::Nothing) => return,
            Ok(Encoded::Large(frame)) => {
                let mut pieces = self.pieces(frame);
                let result = pieces.try_for_each(|(head, body)| self.push_piece(&head, body));
                result.map_err(|_| self.gone())
            }
            Err(error) => Err(error),
        };
        if let Err(error) = sent {
            log!(debug, peer = %self.info().name, %error, "a signal was not sent");
        }
    }

    /// Sends a small signal together with the next one, or within a second.
    pub(super) fn signal_later(&self, control: &Control) {
        // Ignore an error: if the connection has ended, the peer does not need the signal.
        let _ = self.with_frames(&[(control, None)], |frame| self.push(frame, When::Later));
    }

    /// Sends a signal of a process. Waits while the outbox is full. A large signal is sent in fragments, so that small signals of
    /// other processes can be sent between them.
    pub(in crate::runtime) async fn signal_with_room(
        self: &Arc<Self>,
        control: &Control,
        payload: Option<&dyn Encode>,
        when: When,
    ) -> Result<(), SendError> {
        self.signals_with_room(&[(control, payload)], when).await
    }

    /// Sends a signal as `signal_with_room` does, but stops waiting once the socket has accepted no
    /// data for `limit`. An error means that no part of the signal was queued.
    pub(super) async fn signal_unless_stalled(
        self: &Arc<Self>,
        control: &Control,
        payload: &dyn Encode,
        limit: Duration,
    ) -> Result<(), SendError> {
        let signals = [(control, Some(payload))];
        let beginning = async {
            // Wait for room in the outbox first. `begin` accepts a large signal even if the outbox
            // is full, so such signals would pile up.
            self.until_it_reads().await;
            self.begin(&signals, When::Soon).await
        };
        let peer = &self.info().name;
        let Some(begun) = self.unless_stalled(limit, beginning).await else {
            log_throttled!(
                warn,
                "nothing was sent to {peer}: its socket has taken no data for {limit:?}"
            );
            return Err(self.gone());
        };
        let Some(mut rest) = begun? else {
            return Ok(());
        };
        let sent = self.unless_stalled(limit, rest.send()).await;
        // If the socket has stalled, dropping `rest` lets another task send the remaining
        // fragments, because the first ones cannot be taken back. Record the sender, so that its
        // next signal does not overtake them.
        rest.sender = control.sender().cloned();
        if sent.is_none() {
            log_throttled!(
                warn,
                "a large message to {peer} is only partly sent: its socket has taken no data for \
                 {limit:?}. The rest follows unless the connection or this program ends first"
            );
        }
        sent.unwrap_or(Ok(()))
    }

    /// Runs `work` and returns its result. Gives up and returns `None` once the socket has accepted
    /// no data for `limit`.
    async fn unless_stalled<T>(
        self: &Arc<Self>,
        limit: Duration,
        work: impl Future<Output = T>,
    ) -> Option<T> {
        // Start the timer task only when this future is polled. Most signals need not wait, so
        // `work` finishes first and no task is started.
        let stalled = async { task::run_on(&self.tokio, self.clone().stall(limit)).await };
        tokio::select! {
            biased;
            result = work => Some(result),
            _ = stalled => None,
        }
    }

    /// Waits until the socket has accepted no data for `limit`.
    async fn stall(self: Arc<Self>, limit: Duration) {
        const LOOKS: u32 = 10;
        let (mut sent, mut looks) = (self.traffic().1, 0);
        while looks < LOOKS {
            tokio::time::sleep(limit / LOOKS).await;
            let before = std::mem::replace(&mut sent, self.traffic().1);
            looks = if sent == before { looks + 1 } else { 0 };
        }
    }

    /// Sends a monitor and a message in one write, and at once, because a caller waits for the answer.
    pub(super) async fn call_with_room(
        self: &Arc<Self>,
        monitor: &Control,
        message: &Control,
        payload: &dyn Encode,
    ) -> Result<(), SendError> {
        let both = [(monitor, None), (message, Some(payload))];
        self.signals_with_room(&both, When::Now).await
    }

    async fn signals_with_room(
        self: &Arc<Self>,
        signals: &[Signal<'_>],
        when: When,
    ) -> Result<(), SendError> {
        match self.begin(signals, when).await? {
            Some(mut rest) => rest.send().await,
            None => Ok(()),
        }
    }

    /// Waits for room, queues `signals` and returns `None`. If the last signal is large, it does
    /// not queue that one, but returns its fragments for the caller to send.
    async fn begin(
        self: &Arc<Self>,
        signals: &[Signal<'_>],
        when: When,
    ) -> Result<Option<Rest>, SendError> {
        let sender = signals.last().and_then(|(control, _)| control.sender());
        self.leftovers().none_of(sender).await;
        let frame = loop {
            let sent = self.with_frames(signals, |frames| self.push_in_room(frames, when))?;
            match sent {
                Encoded::Sent(Err(Refused::Full)) => self.room().await.map_err(|_| self.gone())?,
                Encoded::Sent(Err(_)) => return Err(self.gone()),
                Encoded::Sent(Ok(())) | Encoded::Nothing => return Ok(None),
                Encoded::Large(frame) => break frame,
            }
        };
        if let [before @ .., (control, payload)] = signals
            && !before.is_empty()
        {
            // Send the earlier signals separately, and start again with the last one, because only
            // a single signal can be split into fragments.
            for (control, payload) in before {
                self.signal(control, *payload);
            }
            let last = [(*control, *payload)];
            return Box::pin(self.begin(&last, when)).await;
        }
        Ok(Some(Rest {
            connection: self.clone(),
            sender: sender.filter(|sender| self.keeps_order_of(sender)).cloned(),
            pieces: Some(Box::new(self.pieces(frame))),
        }))
    }

    /// Cuts a large frame into fragments, if the peer accepts fragments.
    fn pieces(&self, frame: Vec<Bytes>) -> impl Iterator<Item = Fragment> + use<> {
        let length: usize = frame.iter().map(Bytes::len).sum();
        let (whole, cut) = match self.framing() {
            Framing::Header if length > FRAGMENT_SIZE => {
                let size = self.fragment_size();
                (None, Some(fragments_of(size, frame, self.next_sequence())))
            }
            _ => (Some((Vec::new(), frame)), None),
        };
        whole.into_iter().chain(cut.into_iter().flatten())
    }

    fn gone(&self) -> SendError {
        SendError::NotConnected(self.info().name.atom().clone())
    }

    /// Encodes signals and passes them to `send`, unless they are so large that they must be sent in pieces.
    fn with_frames<T>(
        &self,
        signals: &[Signal<'_>],
        send: impl FnOnce(&[u8]) -> T,
    ) -> Result<Encoded<T>, SendError> {
        SCRATCH.with_borrow_mut(|scratch| {
            scratch.clear();
            // Reset the thread's flag for native records, which an earlier signal may have set. The
            // check below must see only these signals.
            has_written_record();
            for (control, payload) in signals {
                let framing = self.framing();
                match control.towards(self.info().flags, *payload)? {
                    Outgoing::Same => encode_in_pieces(framing, control, *payload, scratch)?,
                    Outgoing::Older(older) => {
                        let payload = payload.filter(|_| older.has_payload());
                        encode_in_pieces(framing, &older, payload, scratch)?;
                    }
                    Outgoing::Nothing => {}
                }
            }
            if scratch.len() == 0 {
                return Ok(Encoded::Nothing);
            }
            if has_written_record() && !self.has(Flags::NATIVE_RECORDS) {
                let peer = self.info().name.atom().clone();
                return Err(SerializeError::Record(peer).into());
            }
            // Treat the signal as large if it exceeds one fragment, or if a part of it is a shared
            // binary that was not copied into the buffer. Such a signal may need no fragments.
            if scratch.len() > scratch.buffer().len().min(FRAGMENT_SIZE) {
                return Ok(Encoded::Large(scratch.take()));
            }
            let sent = send(scratch.buffer());
            if scratch.buffer().capacity() > SCRATCH_KEPT {
                *scratch = Pieces::default();
            }
            Ok(Encoded::Sent(sent))
        })
    }
}

/// What became of encoded signals.
enum Encoded<T> {
    /// They were passed on, with this result.
    Sent(T),
    /// The peer knows none of these signals, so there is nothing to send.
    Nothing,
    /// They are too large, and must be sent in pieces.
    Large(Vec<Bytes>),
}

/// The head of a fragment, and its body, which shares its memory with the message.
type Fragment = (Vec<u8>, Vec<Bytes>);

/// The fragments of a large signal that are not sent yet. Dropping this lets another task send them.
struct Rest {
    connection: Arc<Connection>,
    /// The process whose next signal must wait until these fragments are sent.
    sender: Option<Pid>,
    pieces: Option<Box<dyn Iterator<Item = Fragment> + Send>>,
}

impl Rest {
    async fn send(&mut self) -> Result<(), SendError> {
        let sent = self.send_all().await;
        self.pieces = None;
        sent.map_err(|_| self.connection.gone())
    }

    async fn send_all(&mut self) -> Result<(), Refused> {
        while let Some(pieces) = &mut self.pieces {
            if !self.connection.has_room() {
                // Let tokio poll its sockets and timers. While the peer reads fast, this task and
                // the writer task keep waking each other, and replies would stay unread meanwhile.
                tokio::task::yield_now().await;
            }
            self.connection.room().await?;
            match pieces.next() {
                Some((head, body)) => self.connection.push_piece(&head, body)?,
                None => break,
            }
        }
        Ok(())
    }
}

impl Drop for Rest {
    /// Sends the other fragments if the sender has given up, or has ended ([`Connection::leftovers`]).
    fn drop(&mut self) {
        let Some(pieces) = self.pieces.take() else {
            return;
        };
        let (connection, sender) = (self.connection.clone(), self.sender.take());
        if let Some(sender) = &sender {
            connection.leftovers().begun(sender);
        }
        self.connection.tokio.spawn(async move {
            let mut rest = Rest {
                connection: connection.clone(),
                sender: None,
                pieces: Some(pieces),
            };
            // Ignore an error: it means that the connection has ended, so the peer does not need
            // the fragments.
            let _ = rest.send().await;
            if let Some(sender) = &sender {
                connection.leftovers().ended(sender);
            }
        });
    }
}
