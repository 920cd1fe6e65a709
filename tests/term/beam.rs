//! One `erl` that judges: requests and replies are terms in packets over its stdin and stdout.

use std::cell::Cell;
use std::io::{self, Read, Write};
use std::process::Stdio;
use std::sync::{LazyLock, Mutex, PoisonError};

use beamlink::term::{Term, decode};
use bytes::Bytes;
use interop::{ChildGuard, Missing, Otp, SpawnGuarded as _};

const SERVER: &str = r#"
    Port = open_port({fd, 0, 1}, [binary, {packet, 4}, eof]),
    Do = fun
        ({otp}) -> list_to_integer(erlang:system_info(otp_release));
        ({echo, Bin}) -> term_to_binary(binary_to_term(Bin));
        ({echo, Bin, Opts}) -> term_to_binary(binary_to_term(Bin), Opts);
        ({same, T}) -> T;
        ({order, A, B}) -> {A =:= B, A == B, A < B};
        ({keys, A, B}) -> maps:keys(#{A => 1, B => 1});
        ({sort, L}) -> lists:sort(L);
        ({erl_eval, Text}) ->
            {ok, Tokens, _} = erl_scan:string(unicode:characters_to_list(Text)),
            {ok, Exprs} = erl_parse:parse_exprs(Tokens),
            {value, V, _} = erl_eval:exprs(Exprs, []), V;
        ({elixir_eval, Text}) -> element(1, 'Elixir.Code':eval_string(Text))
    end,
    (fun Loop() -> receive
        {Port, {data, Bin}} ->
            Reply = try {ok, Do(binary_to_term(Bin))} catch C:R -> {error, C, R} end,
            port_command(Port, term_to_binary(Reply)), Loop();
        {Port, eof} -> halt(0)
    end end)().
"#;

pub(crate) struct Beam {
    child: ChildGuard,
}

/// Asks the BEAM, or says loudly that there is none and returns `None`. If the BEAM dies, only this
/// request panics, and the next one starts another BEAM.
pub(crate) fn ask(request: &Term) -> Option<Result<Term, Term>> {
    static OTP: LazyLock<Result<Otp, Missing>> = LazyLock::new(Otp::chosen);
    static BEAM: Mutex<Option<Beam>> = Mutex::new(None);
    thread_local!(static REPORTED: Cell<bool> = const { Cell::new(false) });
    let report = |missing: &&Missing| {
        if !REPORTED.replace(true) {
            interop::skip("the comparison with a BEAM", missing);
        }
    };
    let otp = OTP.as_ref().inspect_err(report).ok()?;
    let packet = request.to_external().unwrap();
    let mut shared = BEAM.lock().unwrap_or_else(PoisonError::into_inner);
    let mut beam = shared.take().unwrap_or_else(|| Beam::start(otp));
    let Ok(reply) = beam.exchange(&packet) else {
        let status = beam.child.wait().unwrap();
        panic!("the BEAM died ({status}) of {request:?}");
    };
    *shared = Some(beam);
    let reply = decode(reply).expect("what a BEAM writes can be read");
    Some(match reply.as_tuple() {
        Some([kind, value]) if kind.as_atom() == Some("ok") => Ok(value.clone()),
        _ => Err(reply),
    })
}

/// The answer to a request that must succeed.
pub(crate) fn tell(request: &Term) -> Option<Term> {
    ask(request).map(|answer| answer.unwrap_or_else(|error| panic!("{request:?}: {error:?}")))
}

impl Beam {
    fn start(otp: &Otp) -> Beam {
        interop::used(&format!("OTP {}", otp.version()));
        let ebin = otp
            .command(None, "elixir")
            .args(["-e", "IO.write(Application.app_dir(:elixir, \"ebin\"))"])
            .output()
            .unwrap();
        assert!(ebin.status.success(), "{ebin:?}");
        let elixir = String::from_utf8(ebin.stdout).unwrap();
        let child = otp
            .command(None, "erl")
            .args(["-noinput", "-pa", &elixir, "-eval", SERVER])
            // Log lines would stand among the replies.
            .args(["-kernel", "logger_level", "none"])
            .env("ERL_CRASH_DUMP_BYTES", "0")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn_guarded();
        Beam {
            child: child.unwrap(),
        }
    }

    fn exchange(&mut self, packet: &[u8]) -> io::Result<Bytes> {
        let stdin = self.child.stdin.as_mut().unwrap();
        stdin.write_all(&(packet.len() as u32).to_be_bytes())?;
        stdin.write_all(packet)?;
        let stdout = self.child.stdout.as_mut().unwrap();
        let mut length = [0; 4];
        stdout.read_exact(&mut length)?;
        let mut reply = vec![0; u32::from_be_bytes(length) as usize];
        stdout.read_exact(&mut reply)?;
        Ok(reply.into())
    }
}

pub(crate) fn op(name: &'static str, arguments: impl IntoIterator<Item = Term>) -> Term {
    Term::tuple(std::iter::once(Term::atom(name)).chain(arguments))
}

/// One input that aborted the VM used to fail each test that came after it.
#[test]
fn a_request_that_kills_the_beam_is_named_and_fails_no_other() {
    let Some(release) = tell(&op("otp", [])) else {
        return;
    };
    let halt = || op("erl_eval", [Term::from("halt(3).")]);
    let panic = std::panic::catch_unwind(|| ask(&halt())).unwrap_err();
    let expected = format!("the BEAM died (exit status: 3) of {:?}", halt());
    assert_eq!(panic.downcast_ref(), Some(&expected));
    assert_eq!(tell(&op("otp", [])), Some(release));
}
