//! One `erl` that judges: requests and replies are terms in packets over its stdin and stdout.

use std::cell::Cell;
use std::io::{Read, Write};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, OnceLock};

use beamlink::term::{Term, decode};
use bytes::Bytes;
use interop::Missing;

const SERVER: &str = r#"
    Port = open_port({fd, 0, 1}, [binary, {packet, 4}, eof]),
    Do = fun
        ({otp}) -> list_to_integer(erlang:system_info(otp_release));
        ({echo, Bin}) -> term_to_binary(binary_to_term(Bin));
        ({echo, Bin, Opts}) -> term_to_binary(binary_to_term(Bin), Opts);
        ({same, T}) -> T;
        ({order, A, B}) -> {A =:= B, A == B, A < B};
        ({keys, A, B}) -> maps:keys(#{A => 1, B => 1});
        ({map_order, A, B}) -> {#{A => 1} == #{B => 1}, #{A => 1} < #{B => 1}};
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
    child: Child,
}

/// Asks the BEAM, or says loudly that there is none and returns `None`.
pub(crate) fn ask(request: &Term) -> Option<Result<Term, Term>> {
    static BEAM: OnceLock<Result<Mutex<Beam>, Missing>> = OnceLock::new();
    thread_local!(static REPORTED: Cell<bool> = const { Cell::new(false) });
    let beam = BEAM.get_or_init(|| Beam::start().map(Mutex::new));
    match beam {
        Ok(beam) => Some(beam.lock().unwrap().ask(request)),
        Err(missing) => {
            if !REPORTED.replace(true) {
                interop::skip("the comparison with a BEAM", missing);
            }
            None
        }
    }
}

/// The answer to a request that must succeed.
pub(crate) fn tell(request: &Term) -> Option<Term> {
    ask(request).map(|answer| answer.unwrap_or_else(|error| panic!("{request:?}: {error:?}")))
}

impl Beam {
    fn start() -> Result<Beam, Missing> {
        interop::installed("elixir")?;
        let ebin = Command::new("elixir")
            .args(["-e", "IO.write(Application.app_dir(:elixir, \"ebin\"))"])
            .output()
            .unwrap();
        assert!(ebin.status.success(), "{ebin:?}");
        let elixir = String::from_utf8(ebin.stdout).unwrap();
        let child = Command::new("erl")
            .args(["-noinput", "-pa", &elixir, "-eval", SERVER])
            // Log lines would stand among the replies.
            .args(["-kernel", "logger_level", "none"])
            .env("ERL_CRASH_DUMP_BYTES", "0")
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn();
        Ok(Beam {
            child: child.unwrap(),
        })
    }

    fn ask(&mut self, request: &Term) -> Result<Term, Term> {
        let bytes = request.to_external().unwrap();
        let stdin = self.child.stdin.as_mut().unwrap();
        stdin
            .write_all(&(bytes.len() as u32).to_be_bytes())
            .unwrap();
        stdin.write_all(&bytes).unwrap();
        stdin.flush().unwrap();
        let stdout = self.child.stdout.as_mut().unwrap();
        let mut length = [0; 4];
        stdout.read_exact(&mut length).expect("the BEAM lives");
        let mut reply = vec![0; u32::from_be_bytes(length) as usize];
        stdout.read_exact(&mut reply).unwrap();
        let reply = decode(Bytes::from(reply)).expect("what a BEAM writes can be read");
        match reply.as_tuple() {
            Some([kind, value]) if kind.as_atom() == Some("ok") => Ok(value.clone()),
            _ => Err(reply),
        }
    }
}

pub(crate) fn op(name: &'static str, arguments: impl IntoIterator<Item = Term>) -> Term {
    Term::tuple(std::iter::once(Term::atom(name)).chain(arguments))
}
