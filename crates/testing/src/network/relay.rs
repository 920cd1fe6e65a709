//! Forwards one TCP connection, and holds, delays or slows its bytes. Like TCP, it loses none.

use std::net::SocketAddrV4;
use std::num::NonZeroU64;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until};

/// The bytes that may be on their way in one direction. After that, the sender's buffers fill.
const WINDOW: usize = 1 << 20;
/// A limited link sends this many pieces in a second.
const PIECES: u64 = 100;
/// How much of a timer's lateness a limited link makes up for.
const SLACK: Duration = Duration::from_millis(10);

/// The state of one direction of a link.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Faults {
    pub(super) is_held: bool,
    pub(super) delay: Duration,
    /// Bytes per second.
    pub(super) rate: Option<NonZeroU64>,
}

/// Connects `client` to `target`, with the faults of the way there and of the way back.
pub(super) async fn serve(
    mut client: TcpStream,
    target: SocketAddrV4,
    [mut there, mut back]: [watch::Receiver<Faults>; 2],
) -> Option<()> {
    // Do not connect to the target while either direction is held, because a TCP handshake needs
    // both. Meanwhile, buffer what the client sends. If the client gives up and closes, return, so
    // that the target never sees the attempt.
    let mut early = Vec::new();
    while there.borrow().is_held || back.borrow().is_held {
        tokio::select! {
            changed = there.changed() => changed.ok()?,
            changed = back.changed() => changed.ok()?,
            read = client.read_buf(&mut early), if early.len() < WINDOW => {
                read.ok().filter(|count| *count > 0)?;
            }
        }
    }
    let mut server = TcpStream::connect(target).await.ok()?;
    client
        .set_nodelay(true)
        .and(server.set_nodelay(true))
        .ok()?;
    let ((from_client, to_client), (from_server, to_server)) = (client.split(), server.split());
    tokio::join!(
        forward(early.as_slice().chain(from_client), to_server, there),
        forward(from_server, to_client, back),
    );
    Some(())
}

/// Forwards one direction. The end of the stream is held and delayed like its bytes.
async fn forward(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    mut faults: watch::Receiver<Faults>,
) {
    let window = Semaphore::new(WINDOW);
    let (queue, mut queued) = mpsc::unbounded_channel();
    let read = async {
        let mut buffer = vec![0; 64 << 10];
        loop {
            let count = from.read(&mut buffer).await.unwrap_or(0);
            let room = window.acquire_many(count as u32).await;
            let _ = queue.send((Instant::now(), buffer[..count].to_vec(), room));
            if count == 0 {
                std::future::pending::<()>().await;
            }
        }
    };
    let write = async {
        let mut busy_until = Instant::now();
        loop {
            let (sent, bytes, _room) = queued.recv().await?;
            let mut rest = bytes.as_slice();
            while !rest.is_empty() {
                let mut count = rest.len();
                if let Some(rate) = arrival(sent, &mut faults).await?.rate {
                    count = (count as u64).min(rate.get().div_ceil(PIECES)) as usize;
                    busy_until = busy_until.max(Instant::now() - SLACK)
                        + Duration::from_secs_f64(count as f64 / rate.get() as f64);
                    sleep_until(busy_until).await;
                }
                to.write_all(rest.split_off(..count)?).await.ok()?;
            }
            if bytes.is_empty() {
                arrival(sent, &mut faults).await?;
                return to.shutdown().await.ok();
            }
        }
    };
    tokio::select! {
        _ = read => {}
        _ = write => {}
    }
}

/// Waits until the link lets bytes through that were sent at `sent`, and returns its state.
async fn arrival(sent: Instant, faults: &mut watch::Receiver<Faults>) -> Option<Faults> {
    loop {
        let now = *faults.wait_for(|faults| !faults.is_held).await.ok()?;
        let Some(left) = now.delay.checked_sub(sent.elapsed()) else {
            return Some(now);
        };
        tokio::select! {
            () = sleep(left) => {}
            changed = faults.changed() => changed.ok()?,
        }
    }
}
