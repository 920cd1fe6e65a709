//! Peers that no BEAM would be: made of the handshake's own machines and a bare socket.

use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::time::{Duration, Instant};

use beamlink::dist::{
    Control, Flags, Frame, FrameDecoder, FrameLimits, Framing, InitiateProgress, Initiator, Local,
    Spawn, Spawned, encode_frame,
};
use beamlink::epmd::EpmdMode;
use beamlink::otp::Raised;
use beamlink::runtime::{Destination, Item, Process, Received};
use beamlink::term::{Atom, Pid, Reference, Term};
use beamlink::{Cookie, Node, NodeName};
use bytes::{Bytes, BytesMut};
use tokio::sync::oneshot;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

const LIMIT: Duration = Duration::from_secs(20);
/// What takes microseconds may take so long where many tests share a processor.
const AT_ONCE: Duration = Duration::from_secs(3);
const COOKIE: &str = "strange";

/// A socket with the messages of a handshake.
struct Raw(TcpStream);

impl Raw {
    fn dial(port: u16) -> Raw {
        let stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).unwrap();
        Raw::over(stream)
    }

    fn over(stream: TcpStream) -> Raw {
        stream.set_read_timeout(Some(LIMIT)).unwrap();
        Raw(stream)
    }

    fn send(&mut self, message: &[u8]) {
        let length = u16::try_from(message.len()).unwrap().to_be_bytes();
        self.0.write_all(&[&length, message].concat()).unwrap();
    }

    fn receive(&mut self) -> io::Result<Vec<u8>> {
        let mut length = [0; 2];
        self.0.read_exact(&mut length)?;
        let mut message = vec![0; u16::from_be_bytes(length).into()];
        self.0.read_exact(&mut message)?;
        Ok(message)
    }

    /// Shakes hands as `name`, which knows the cookie and takes what it had before for dead.
    fn join(port: u16, name: &str, peer: &NodeName) -> Raw {
        Raw::join_with(port, name, peer, Flags::OFFERED)
    }

    fn join_with(port: u16, name: &str, peer: &NodeName, flags: Flags) -> Raw {
        let mut raw = Raw::dial(port);
        let local = Local {
            name: name.parse().unwrap(),
            creation: 77,
            flags,
            cookie: Cookie::new(COOKIE),
        };
        let (mut initiator, first) = Initiator::new(local, peer.clone(), 12345);
        raw.send(&first);
        loop {
            let message = raw.receive().unwrap();
            match initiator.receive(&message).unwrap() {
                InitiateProgress::Wait => {}
                InitiateProgress::Send(reply) => raw.send(&reply),
                InitiateProgress::Alive => raw.send(&initiator.alive(true)),
                InitiateProgress::Done(_) => return raw,
            }
        }
    }
}

/// `send_name`, or with a challenge `send_challenge`.
fn named(name: &str, challenge: Option<&[u8]>) -> Vec<u8> {
    let flags = Flags::OFFERED.0.to_be_bytes();
    let length = u16::try_from(name.len()).unwrap().to_be_bytes();
    let challenge = challenge.unwrap_or_default();
    [
        b"N",
        &flags[..],
        challenge,
        &[0, 0, 0, 9],
        &length,
        name.as_bytes(),
    ]
    .concat()
}

async fn start(port: u16, peer: Option<(&str, u16)>) -> Node {
    let builder = Node::builder("zz_ours@localhost").cookie(Cookie::new(COOKIE));
    let builder = builder.epmd(EpmdMode::None).dist_port(port);
    let builder = match peer {
        Some((name, port)) => builder.peer_at(name.parse().unwrap(), port),
        None => builder,
    };
    builder.start().await.unwrap()
}

/// He lets us dial him, dials us, and wants us to answer our own challenge.
#[tokio::test(flavor = "multi_thread")]
async fn nobody_gets_in_by_our_own_answer() {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    let (port, his) = (interop::tcp(), listener.local_addr().unwrap().port());
    let node = start(port, Some(("evil@localhost", his))).await;
    let answer = spawn_blocking(move || pass_on(&listener, port, "evil@localhost"));
    let answer = answer.await.unwrap();
    assert!(answer.is_err(), "he has our digest: {answer:?}");
    assert!(node.nodes().is_empty());
}

/// Waits as `name` until the node at `port` dials, and lets it answer a challenge of its own.
fn pass_on(listener: &TcpListener, port: u16, name: &str) -> io::Result<Vec<u8>> {
    let mut dialled = Raw::over(listener.accept().unwrap().0);
    dialled.receive().unwrap();
    let mut dials = Raw::dial(port);
    let (_, host) = name.split_once('@').unwrap();
    dials.send(&named(&format!("other@{host}"), None));
    assert_eq!(dials.receive().unwrap(), b"sok");
    let challenge = dials.receive().unwrap();
    dialled.send(b"sok");
    dialled.send(&named(name, Some(&challenge[9..13])));
    dialled.receive()
}

/// A node that starts asks the host in its name whether another node has that name.
#[tokio::test(flavor = "multi_thread")]
async fn nobody_gets_in_by_the_answer_of_a_node_that_starts() {
    const NAME: &str = "zz_ours@127.0.0.2";
    let elsewhere = Ipv4Addr::new(127, 0, 0, 2);
    let (port, epmd_port) = (interop::tcp(), interop::tcp());
    let listener = TcpListener::bind((elsewhere, 0)).unwrap();
    let his = listener.local_addr().unwrap().port().to_be_bytes();
    let epmd = TcpListener::bind((elsewhere, epmd_port)).unwrap();
    let answer = spawn_blocking(move || {
        let (mut asks, _) = epmd.accept().unwrap();
        let mut length = [0; 2];
        asks.read_exact(&mut length).unwrap();
        let mut request = vec![0; u16::from_be_bytes(length).into()];
        asks.read_exact(&mut request).unwrap();
        assert_eq!(request, b"zzz_ours");
        // PORT2_RESP: a visible node of that name has this port.
        let found = [b"w\0", &his[..], b"M\0\0\x06\0\x05\0\x07zz_ours\0\0"].concat();
        asks.write_all(&found).unwrap();
        drop(asks);
        pass_on(&listener, port, NAME)
    });
    let builder = Node::builder(NAME)
        .cookie(Cookie::new(COOKIE))
        .dist_port(port)
        .epmd(EpmdMode::Embedded)
        .epmd_port(epmd_port)
        .epmd_addresses(vec![Ipv4Addr::LOCALHOST.into()]);
    let started = builder.start().await;
    let answer = timeout(LIMIT, answer).await.unwrap().unwrap();
    assert!(answer.is_err(), "he has our digest: {answer:?}");
    drop(started);
}

#[tokio::test(flavor = "multi_thread")]
async fn who_connects_and_is_silent_keeps_nobody_out() {
    // The node keeps 256 of the connections open, in the same process.
    if let Err(missing) = interop::allow_open_files(400 + 256) {
        return missing.skip();
    }
    let port = interop::tcp();
    let builder = Node::builder("zz_ours@localhost").cookie(Cookie::new(COOKIE));
    // The node outwaits the test, so the real peer cannot get in because the others time out.
    let builder = builder.setup_time(10 * LIMIT).epmd(EpmdMode::None);
    let node = builder.dist_port(port).start().await.unwrap();
    let name = node.name().clone();
    let joined = spawn_blocking(move || {
        let _silent: Vec<Raw> = (0..400).map(|_| Raw::dial(port)).collect();
        Raw::join(port, "real@localhost", &name);
    });
    joined.await.unwrap();
}

/// The more processes there are, the longer the loss of a connection takes, which must not come behind the next.
#[tokio::test(flavor = "multi_thread")]
async fn who_comes_back_at_once_is_listed() {
    let port = interop::tcp();
    let node = start(port, None).await;
    for _ in 0..20_000 {
        node.spawn(async |mut process: Process| drop(process.receive().await));
    }
    let mut last = None;
    for _ in 0..40 {
        let name = node.name().clone();
        drop(last.take());
        let raw = spawn_blocking(move || Raw::join(port, "back@localhost", &name));
        last = Some(raw.await.unwrap());
    }
    // This is longer than any remaining notification takes.
    sleep(Duration::from_millis(500)).await;
    // A busy machine may still be working through the losses.
    let begin = Instant::now();
    while node.nodes().is_empty() && begin.elapsed() < Duration::from_secs(20) {
        sleep(Duration::from_millis(500)).await;
    }
    assert_eq!(node.nodes().len(), 1);
}

/// One of the peers that are linked to it does not read.
#[tokio::test(flavor = "multi_thread")]
async fn a_death_is_heard_of_beside_a_peer_that_hears_nothing() {
    let port = interop::tcp();
    let node = start(port, None).await;
    let name = node.name().clone();
    let raw = spawn_blocking(move || Raw::join(port, "deaf@localhost", &name));
    let mut raw = raw.await.unwrap();
    let deaf = Pid {
        node: Atom::from_static("deaf@localhost"),
        id: 5,
        serial: 0,
        creation: 77,
    };
    let mortal = node.spawn(async |mut process: Process| drop(process.receive().await));
    let link = Control::Link {
        from: deaf.clone(),
        to: mortal.pid().clone(),
    };
    let mut frame = BytesMut::new();
    encode_frame(Framing::of(Flags::OFFERED), &link, None, &mut frame).unwrap();
    raw.0.write_all(&frame).unwrap();
    let to = deaf.clone();
    node.spawn(async move |process: Process| {
        let kibi = Term::Binary(vec![7; 1024].into());
        while process.send(&to, kibi.clone()).await.is_ok() {}
    });
    // Until no more goes out.
    let mut sent = 0;
    loop {
        sleep(Duration::from_millis(300)).await;
        let now = node.runtime().traffic().1;
        if std::mem::replace(&mut sent, now) == now {
            break;
        }
    }
    let (heard, hears) = oneshot::channel();
    let watched = mortal.pid().clone();
    node.spawn(async move |mut process: Process| {
        process.monitor(Item::Pid(watched.clone()));
        let _ = process
            .send(Destination::Pid(watched), Term::atom("end"))
            .await;
        while !matches!(process.receive().await, Received::Down { .. }) {}
        let _ = heard.send(());
    });
    timeout(AT_ONCE, hears)
        .await
        .expect("it is told at once")
        .unwrap();
}

/// How a peer's requests ended: results, and refusals with `system_limit`.
fn ends(raw: &mut Raw, requests: usize) -> (usize, usize) {
    let framing = Framing::of(Flags::OFFERED);
    let mut decoder = FrameDecoder::new(framing, FrameLimits::default());
    let (mut buffer, mut results, mut refusals) = (BytesMut::new(), 0, 0);
    while results + refusals < requests {
        match decoder.next(&mut buffer).unwrap() {
            Some(Frame::Signal(Control::PayloadMonitorPExit { .. }, _)) => results += 1,
            Some(Frame::Signal(Control::SpawnReply { result, .. }, _)) => {
                if let Spawned::Error(error) = result {
                    assert_eq!(error.as_str(), "system_limit");
                    refusals += 1;
                }
            }
            Some(_) => {}
            None => {
                let mut bytes = vec![0; 1024 * 1024];
                let length = raw.0.read(&mut bytes).unwrap();
                assert!(length > 0, "the connection lasts");
                buffer.extend_from_slice(&bytes[..length]);
            }
        }
    }
    (results, refusals)
}

/// Each call brings a mebibyte, and wants it back.
#[tokio::test(flavor = "multi_thread")]
async fn who_asks_and_does_not_read_is_refused_at_some_point() {
    const REQUESTS: usize = 300;
    let port = interop::tcp();
    let node = start(port, None).await;
    node.export("strange", "echo", |(bytes,): (Bytes,)| {
        Ok::<_, Raised>(bytes)
    });
    let before = node.runtime().process_count();
    let name = node.name().clone();
    let asked = spawn_blocking(move || {
        let mut raw = Raw::join(port, "greedy@localhost", &name);
        let node = Atom::from_static("greedy@localhost");
        let from = Pid {
            node: node.clone(),
            id: 5,
            serial: 0,
            creation: 77,
        };
        let mebibyte = Term::Binary(vec![7; 1024 * 1024].into());
        for number in 0..REQUESTS {
            let reference = Reference::new(node.clone(), 77, [number as u32, 0, 0]);
            let arguments = Term::list([
                Term::Ref(reference.clone()),
                Term::atom("strange"),
                Term::atom("echo"),
                Term::list([mebibyte.clone()]),
            ]);
            let request = Control::SpawnRequest(Box::new(Spawn {
                reference,
                from: from.clone(),
                group_leader: from.clone(),
                module: Atom::from_static("erpc"),
                function: Atom::from_static("execute_call"),
                arity: 4,
                link: false,
                monitor: true,
            }));
            let mut frame = BytesMut::new();
            let framing = Framing::of(Flags::OFFERED);
            encode_frame(framing, &request, Some(&arguments), &mut frame).unwrap();
            raw.0.write_all(&frame).unwrap();
        }
        raw
    });
    let mut raw = asked.await.unwrap();
    let most = node.runtime().process_count() - before;
    assert!((100..=256).contains(&most), "{most} processes");
    let (results, refusals) = spawn_blocking(move || ends(&mut raw, REQUESTS))
        .await
        .unwrap();
    assert!(results >= most && refusals > 0, "{results}, {refusals}");
    assert_eq!(results + refusals, REQUESTS);
}

/// If we dropped the socket, the peer's next tick would reset the connection.
#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_reads_late_gets_what_was_sent_before_the_stop() {
    const SIZE: usize = 200_000;
    let port = interop::tcp();
    let node = start(port, None).await;
    let name = node.name().clone();
    let raw = spawn_blocking(move || Raw::join(port, "late@localhost", &name));
    let mut raw = raw.await.unwrap();
    while node.nodes().is_empty() {
        sleep(Duration::from_millis(5)).await;
    }
    let (sent, is_sent) = oneshot::channel();
    node.spawn(async move |process: Process| {
        let to: NodeName = "late@localhost".parse().unwrap();
        let message = Term::Binary(vec![7; SIZE].into());
        let _ = sent.send(process.send(("nobody", &to), message).await);
    });
    is_sent.await.unwrap().unwrap();
    let reading = spawn_blocking(move || {
        for _ in 0..3 {
            raw.0.write_all(&[0; 4])?;
            std::thread::sleep(Duration::from_millis(15));
        }
        raw.0.read_to_end(&mut Vec::new())
    });
    node.stop().await;
    assert!(reading.await.unwrap().unwrap() > SIZE);
}

/// Sends 200 messages to a peer that reads nothing for `pause`, and stops within `limit`. Returns
/// the result of the stop, and how many bytes the peer has read.
async fn stop_beside_a_paused_peer(pause: Duration, limit: Duration) -> (bool, usize) {
    let port = interop::tcp();
    let node = start(port, None).await;
    let (name, to) = (node.name().clone(), "paused@localhost");
    let raw = spawn_blocking(move || Raw::join(port, to, &name));
    let mut raw = raw.await.unwrap();
    while node.nodes().is_empty() {
        sleep(Duration::from_millis(5)).await;
    }
    let (to, text): (NodeName, _) = (to.parse().unwrap(), "x".repeat(1000));
    for _ in 0..200 {
        node.send(("sink", &to), &text).await.unwrap();
    }
    let reading = spawn_blocking(move || {
        std::thread::sleep(pause);
        let framing = Framing::of(Flags::OFFERED);
        let mut decoder = FrameDecoder::new(framing, FrameLimits::default());
        let (mut buffer, mut chunk, mut bytes) = (BytesMut::new(), [0; 4096], 0);
        while let Ok(length @ 1..) = raw.0.read(&mut chunk) {
            bytes += length;
            buffer.extend(&chunk[..length]);
            while let Some(frame) = decoder.next(&mut buffer).unwrap() {
                // As every node, it answers a monitor of a name that nobody has.
                if let Frame::Signal(
                    Control::MonitorP {
                        from,
                        to,
                        reference,
                    },
                    _,
                ) = frame
                {
                    let (from, to, mut answer) = (to, from, BytesMut::new());
                    let down = Control::PayloadMonitorPExit {
                        from,
                        to,
                        reference,
                    };
                    encode_frame(framing, &down, Some(&Term::atom("noproc")), &mut answer).unwrap();
                    let _ = raw.0.write_all(&answer);
                }
            }
        }
        bytes
    });
    (node.stop_within(limit).await, reading.await.unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_is_complete_only_if_the_peer_has_read_everything() {
    let pause = Duration::from_secs(3);
    let ((in_time, bytes), (too_late, _)) = tokio::join!(
        stop_beside_a_paused_peer(pause, LIMIT * 3),
        stop_beside_a_paused_peer(pause, pause / 10),
    );
    assert!(in_time && bytes > 200_000, "{in_time}, {bytes} bytes");
    assert!(!too_late);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_flush_is_complete_only_if_the_peer_confirms() {
    let ports = [(); 2].map(|()| interop::tcp());
    let node = start(ports[0], None).await;
    let other = Node::builder("other@localhost").cookie(Cookie::new(COOKIE));
    let other = other.epmd(EpmdMode::None).dist_port(ports[1]);
    let other = other.peer_at(node.name().clone(), ports[0]);
    let other = other.start().await.unwrap();
    let sink = other.spawn(async |_process: Process| std::future::pending::<()>().await);
    while node.nodes().is_empty() {
        sleep(Duration::from_millis(5)).await;
    }
    for _ in 0..1000 {
        node.send(sink.pid(), &"x".repeat(1000)).await.unwrap();
    }
    assert!(node.flush(LIMIT).await);
    assert_eq!(other.runtime().mailboxes().messages, 1000);

    let name = node.name().clone();
    let paused = spawn_blocking(move || Raw::join(ports[0], "paused@localhost", &name));
    let paused = paused.await.unwrap();
    while node.nodes().len() < 2 {
        sleep(Duration::from_millis(5)).await;
    }
    assert!(!node.flush(Duration::from_millis(300)).await);
    let lost = async { drop(paused) };
    let (is_flushed, ()) = tokio::join!(biased; node.flush(LIMIT * 100), lost);
    assert!(!is_flushed);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_closes_by_itself_has_not_confirmed_the_last_messages() {
    let port = interop::tcp();
    let node = start(port, None).await;
    let (name, to) = (node.name().clone(), "leaving@localhost");
    let raw = spawn_blocking(move || Raw::join(port, to, &name));
    let raw = raw.await.unwrap();
    while node.nodes().is_empty() {
        sleep(Duration::from_millis(5)).await;
    }
    let to: NodeName = to.parse().unwrap();
    node.send(("sink", &to), &"unread").await.unwrap();
    let leaving = async {
        sleep(Duration::from_millis(200)).await;
        raw.0.shutdown(std::net::Shutdown::Write).unwrap();
    };
    assert!(!tokio::join!(node.stop_within(LIMIT), leaving).0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_next_flush_reports_messages_whose_connection_was_lost_before() {
    let port = interop::tcp();
    let node = start(port, None).await;
    for (to, is_sent_to) in [("idle@localhost", false), ("lost@localhost", true)] {
        let name = node.name().clone();
        let raw = spawn_blocking(move || Raw::join(port, to, &name)).await;
        while node.nodes().is_empty() {
            sleep(Duration::from_millis(5)).await;
        }
        if is_sent_to {
            let to: NodeName = to.parse().unwrap();
            node.send(("sink", &to), &"unread").await.unwrap();
        }
        drop(raw);
        while !node.nodes().is_empty() {
            sleep(Duration::from_millis(5)).await;
        }
        assert_eq!(node.flush(LIMIT).await, !is_sent_to);
    }
    assert!(node.stop_within(LIMIT).await);
}

/// Returns whether a hidden node asks a peer with `flags` for its tick time, and for an option of
/// its socket. Both requests are due two seconds after the handshake.
async fn requests_to(flags: Flags) -> [bool; 2] {
    let port = interop::tcp();
    let builder = Node::builder("zz_ours@localhost").cookie(Cookie::new(COOKIE));
    let builder = builder.hidden(true).epmd(EpmdMode::None).dist_port(port);
    let node = builder.start().await.unwrap();
    let name = node.name().clone();
    let requests = spawn_blocking(move || {
        let mut raw = Raw::join_with(port, "old@localhost", &name, flags);
        let (mut received, mut asked_at) = (String::new(), None::<Instant>);
        // The node ticks every second, so each read returns.
        while asked_at.is_none_or(|at| at.elapsed() < AT_ONCE) && !received.contains("getopts") {
            let mut bytes = [0; 4096];
            let length = raw.0.read(&mut bytes).unwrap();
            assert!(length > 0, "the connection lasts");
            received += &String::from_utf8_lossy(&bytes[..length]);
            asked_at = asked_at.or(received.contains("ticktime").then(Instant::now));
        }
        ["ticktime", "etopts"].map(|request| received.contains(request))
    });
    requests.await.unwrap()
}

/// The `net_kernel` of OTP 23 and 24 can hang in `getopts` and `setopts`.
#[tokio::test(flavor = "multi_thread")]
async fn a_peer_before_otp_25_is_asked_only_for_its_tick_time() {
    let old = Flags(Flags::OFFERED.0 & !Flags::MANDATORY_25_DIGEST.0);
    let (old, [_, new]) = tokio::join!(requests_to(old), requests_to(Flags::OFFERED));
    assert_eq!((old, new), ([true, false], true));
}
