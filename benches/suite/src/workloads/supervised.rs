//! Calls from Elixir to native code: a supervised beamlink program beside a NIF, a port, a C node and HTTP.
//!
//! Only the OTP in `PATH` takes part. The C programs are compiled with the files of `erlang-dev`.
//!
//! The figures of the others are lower bounds:
//!
//! - The NIF is written in C and converts nothing. Its figure includes reading the clock.
//! - The port uses `{:packet, 4}` and `term_to_binary`. No GenServer is in between.
//! - The C node answers a plain message without decoding the term.
//! - HTTP carries `term_to_binary` over one open connection on loopback, without a client library,
//!   a framework or JSON.

use std::path::Path;
use std::process::Command;

use interop::{BeamOptions, Otp};

use super::{Measured, Plan};
use crate::cores::{FAR, NEAR};
use crate::failure::Failure;
use crate::lab::{Beam, COOKIE, HIDDEN, Lab};
use crate::row::{Cells, OURS, Row, Target};

const SOURCES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/workloads/supervised");
const LIBRARY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../elixir/lib/beamlink");
const WAYS: [&str; 8] = [
    OURS,
    "defrust",
    "defrust (export_async)",
    "NIF",
    "dirty NIF",
    "port",
    "C node",
    "HTTP",
];
/// The name of each term, its expression, and the number of calls in a round.
const TERMS: [(&str, &str, usize); 2] = [
    ("a small term", "{:get, :key}", 4_000),
    ("a binary of 64 KiB", ":binary.copy(<<7>>, 65_536)", 1_000),
];

pub(super) fn measure(lab: &mut Lab, plan: Plan) -> Result<Measured, Failure> {
    let folder = tempfile::tempdir()?;
    let mut beam = start(lab, folder.path())?;
    let mut rows = Vec::new();
    for (name, term, calls) in TERMS {
        let mut cells = [Cells::default(), Cells::default()];
        for _ in 0..plan.rounds {
            for way in WAYS {
                let taken = beam.ask(&format!(
                    "Beside.calls({way:?}, {term}, {})",
                    plan.of(calls)
                ))?;
                for (cells, micros) in cells.iter_mut().zip(taken) {
                    cells.add(way, micros);
                }
            }
        }
        for (cells, share) in cells.into_iter().zip(["p50", "p99"]) {
            let workload = format!("{name} from Elixir and back, {share}");
            let target = Target::at_most(1.0).of("defrust").times(["port"]);
            let targets = Vec::from_iter((share == "p50").then_some(target));
            rows.push(Row::new("supervised", workload, "µs", cells, targets));
        }
    }
    Ok(rows.into())
}

/// Starts a BEAM of its own, so that the NIF and the programs do not affect other groups.
fn start(lab: &Lab, folder: &Path) -> Result<Beam, Failure> {
    compile("nif.c", &folder.join("nif.so"), &["-shared", "-fPIC"])?;
    compile("c_node.c", &folder.join("c_node"), &["-lei", "-lpthread"])?;
    let options = BeamOptions::new(&Otp::host()?, "beside@localhost", COOKIE, lab.epmd.port());
    let mut beam = Beam::start(NEAR, options.erl(HIDDEN))?;
    beam.run(&format!(
        "files = Enum.flat_map([{LIBRARY:?}, {SOURCES:?}], &Path.wildcard(&1 <> \"/*.ex\")); \
         {{:ok, _, _}} = Kernel.ParallelCompiler.compile(files); :ok"
    ))?;
    let echo = lab.programs.ours.with_file_name("term_echo");
    beam.run(&format!("Beside.start({echo:?}, {folder:?}, {FAR})"))?;
    Ok(beam)
}

fn compile(source: &str, output: &Path, flags: &[&str]) -> Result<(), Failure> {
    let mut cc = Command::new("cc");
    cc.args([
        "-O2",
        "-I/usr/lib/erlang/usr/include",
        "-L/usr/lib/erlang/usr/lib",
    ]);
    cc.arg(Path::new(SOURCES).join(source))
        .arg("-o")
        .arg(output);
    if cc.args(flags).status()?.success() {
        Ok(())
    } else {
        Err(Failure(format!(
            "cc does not compile {source}: install erlang-dev"
        )))
    }
}
