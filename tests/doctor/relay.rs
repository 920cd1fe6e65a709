//! Records the connections that a command makes on loopback.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::thread;

/// The first byte of EPMD's answer with the port of a node.
const PORT2_RESP: u8 = 119;

/// The bytes of one direction of a connection.
type Recording = Arc<Mutex<Vec<u8>>>;

/// Stands before an EPMD. It replaces each port in its answers by that of a recording relay.
pub(crate) struct RecordingEpmd {
    pub(crate) port: u16,
    recordings: Arc<Mutex<Vec<Recording>>>,
}

impl RecordingEpmd {
    pub(crate) fn start(epmd_port: u16) -> RecordingEpmd {
        let recordings = Arc::<Mutex<Vec<Recording>>>::default();
        let all = recordings.clone();
        let port = relay(epmd_port, move |client, mut epmd| {
            pipe(&client, &epmd, Recording::default());
            let mut head = [0; 4];
            if epmd.read_exact(&mut head[..2]).is_err() {
                return;
            }
            let mut length = 2;
            if head[..2] == [PORT2_RESP, 0] && epmd.read_exact(&mut head[2..]).is_ok() {
                let port = record(u16::from_be_bytes([head[2], head[3]]), all.clone());
                head[2..].copy_from_slice(&port.to_be_bytes());
                length = 4;
            }
            let _ = (&client).write_all(&head[..length]);
            pipe(&epmd, &client, Recording::default());
        });
        RecordingEpmd { port, recordings }
    }

    /// Returns all that was sent since the last call, in both directions.
    pub(crate) fn take(&self) -> Vec<u8> {
        let recordings = self.recordings.lock().unwrap();
        let take = |recording: &Recording| std::mem::take(&mut *recording.lock().unwrap());
        recordings.iter().flat_map(take).collect()
    }
}

/// Returns the port of a relay to `node_port` that adds its connections to `all`.
fn record(node_port: u16, all: Arc<Mutex<Vec<Recording>>>) -> u16 {
    relay(node_port, move |client, node| {
        for (from, to) in [(&client, &node), (&node, &client)] {
            let recording = Recording::default();
            all.lock().unwrap().push(recording.clone());
            pipe(from, to, recording);
        }
    })
}

/// Listens on a free port, and returns it. Gives each client to `serve`, with a new connection to
/// `port`.
fn relay(port: u16, serve: impl Fn(TcpStream, TcpStream) + Send + 'static) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let own_port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            if let Ok(server) = TcpStream::connect(("127.0.0.1", port)) {
                serve(client, server);
            }
        }
    });
    own_port
}

/// Copies from `from` to `to` and to `recording` in a new thread, until either side closes.
fn pipe(from: &TcpStream, to: &TcpStream, recording: Recording) {
    let (mut from, mut to) = (from.try_clone().unwrap(), to.try_clone().unwrap());
    let _ = to.set_nodelay(true);
    thread::spawn(move || {
        let mut buffer = [0; 16_384];
        while let Ok(count @ 1..) = from.read(&mut buffer) {
            recording.lock().unwrap().extend(&buffer[..count]);
            if to.write_all(&buffer[..count]).is_err() {
                break;
            }
        }
        let _ = to.shutdown(Shutdown::Write);
    });
}
