//! A node gives back the memory of a burst.

use std::thread::sleep;
use std::time::{Duration, Instant};

use interop::Beamlink;

use crate::harness::{ENCRYPTED, LONG_LIMIT, Network, lists, on_ground};

/// Calls that a BEAM makes at once. Each is a process here until it is answered.
const FLOOD: &str = "guest = hd(Node.list()); \
    for _ <- 1..300_000, do: :gen_server.send_request({:rex, guest}, {:call, :lists, :seq, [1, 100], self()}); \
    Process.sleep(1_000); :erlang.process_info(self(), :message_queue_len) |> elem(1) > 0";

/// What may be left of a burst, in MiB: half of it, which glibc's allocator would keep at least.
fn kept(before: u64, peak: u64) -> u64 {
    before + peak.saturating_sub(before) / 2
}

#[test]
#[ignore = "long, alone"]
fn memory_of_a_burst_is_given_back() {
    on_ground(Network::new(&["node0"]), |ground| {
        let mut nodes = ground.cluster(1, ENCRYPTED);
        let guest = Beamlink::start(ENCRYPTED.of_beamlink(ground.beamlink(0)));
        lists(&mut nodes[0], &ground.guest(0), LONG_LIMIT);
        let resident = || guest.rss_kib().unwrap() / 1024;
        let before = resident();
        assert_eq!(nodes[0].value(FLOOD), "true");
        let peak = resident();
        let begin = Instant::now();
        let mut now = peak;
        // An unoptimized node on a slow machine needs 20 s to answer the calls alone.
        while now > kept(before, peak) && begin.elapsed() < 3 * LONG_LIMIT {
            sleep(Duration::from_millis(500));
            now = resident();
        }
        println!(
            "{before} MiB before, {peak} after the burst, {now} after {:?}",
            begin.elapsed()
        );
        assert!(
            now <= kept(before, peak),
            "{before} MiB before, {peak} after the burst, and still {now}"
        );
    });
}
