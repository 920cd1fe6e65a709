//! What remains after a test: its logs, and no process. Each test here runs itself once more in a
//! process of its own, which plays the user's test.

use std::io::{BufRead, BufReader, Write};
use std::process::Stdio;
use std::time::{Duration, Instant};

use beamlink::term::Term;
use interop::SpawnGuarded as _;

use super::{Outcome, shop};
use crate::harness::{INNER, this_test_again};

#[track_caller]
fn exits(pid: &str) {
    let begin = Instant::now();
    loop {
        let state = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        // In a container, there may be no process that reaps orphans.
        if state.is_empty() || state.contains(") Z ") {
            return;
        }
        assert!(begin.elapsed().as_secs() < 30, "{pid} is still {state}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

#[tokio::test]
async fn a_test_that_returns_an_error_prints_the_logs() -> Outcome {
    let Some(shop) = shop() else { return Ok(()) };
    if std::env::var_os(INNER).is_some() {
        let cluster = shop.start().await?;
        let program: u32 = cluster[0].eval("Shop.start_program()").await?;
        println!("pids {} {program}", cluster[0].os_pid());
        cluster[0].eval::<Term>("Shop.sell(7); 1 / 0").await?;
        return Ok(());
    }
    let output = this_test_again().output()?;
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(!output.status.success(), "{text}");
    for expected in [
        "---- log of node0@127.0.0.1 ----",
        "sold 7",
        "ArithmeticError",
    ] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
    let pids = text.lines().find_map(|line| line.strip_prefix("pids "));
    pids.unwrap().split(' ').for_each(exits);
    Ok(())
}

#[tokio::test]
async fn nothing_survives_a_test_process_that_is_killed() -> Outcome {
    let Some(shop) = shop() else { return Ok(()) };
    if std::env::var_os(INNER).is_some() {
        let mut cluster = shop.start().await?;
        let program: u32 = cluster[0].eval("Shop.start_program()").await?;
        // A frozen node does not notice that its stdin closes.
        cluster.freeze(0);
        let pids = format!("pids {} {program}\n", cluster[0].os_pid());
        std::io::stderr().write_all(pids.as_bytes())?;
        tokio::time::sleep(Duration::from_secs(60)).await;
        return Ok(());
    }
    let mut command = this_test_again();
    let mut test = command
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn_guarded()?;
    let mut lines = BufReader::new(test.stderr.take().unwrap()).lines();
    let pids = lines.find_map(|line| Some(line.ok()?.strip_prefix("pids ")?.to_owned()));
    test.kill()?;
    test.wait()?;
    pids.unwrap().split(' ').for_each(exits);
    Ok(())
}
