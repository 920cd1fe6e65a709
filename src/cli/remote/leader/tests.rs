use super::*;

const SIZE: Option<Size> = Some((80, 24));

fn term(text: &str) -> Term {
    Term::parse_erlang(text).unwrap()
}

fn pid(id: u32) -> Pid {
    let node = Atom::from_static("app@localhost");
    Pid {
        node,
        id,
        serial: 0,
        creation: 1,
    }
}

/// A request of the process `id`.
fn request(id: u32, text: &str) -> Term {
    let head = Term::atom("io_request");
    Term::tuple([head, Term::Pid(pid(id)), Term::from(7), term(text)])
}

fn answer(id: u32, text: &str) -> Vec<Effect> {
    vec![Effect::Answer(pid(id), Term::from(7), term(text))]
}

fn line(text: &str) -> Input {
    Input::Lines(text.into())
}

#[test]
fn the_node_parses_line_by_line() {
    let mut leader = Leader::default();
    let wanted = "{get_until, unicode, [\"iex\", <<\"> \">>], 'Elixir.IEx', parse, [x]}";
    assert_eq!(leader.message(request(1, wanted), SIZE), []);
    let ask = leader.wanted().unwrap();
    assert_eq!((ask.prompt, ask.is_secret), ("iex> ", false));
    let called = |effects: Vec<Effect>, state: &str, line: &str| match &effects[..] {
        [Effect::Call(job, module, function, arguments)] => {
            assert_eq!(
                (module.as_str(), function.as_str()),
                ("io_lib", "get_until")
            );
            let function = term("{'Elixir.IEx', parse, [x]}");
            let unicode = Term::atom("unicode");
            assert_eq!(*arguments, [term(state), term(line), unicode, function]);
            *job
        }
        other => panic!("{other:?}"),
    };
    // Both lines were pasted; the second is parsed once the first was not enough.
    let job = called(leader.input(line("[1,\n2]\n"), SIZE), "start", "\"[1,\\n\"");
    assert_eq!(leader.wanted(), None);
    let more = leader.called(job, Some(term("{more, 1}")), SIZE);
    called(more, "{more, 1}", "\"2]\\n\"");
    let stop = term("{stop, {ok, [1, 2]}, \"rest\\n\"}");
    assert_eq!(
        leader.called(job, Some(stop), SIZE),
        answer(1, "{ok, [1, 2]}")
    );
    let rest = leader.message(request(2, "{get_line, unicode, []}"), SIZE);
    assert_eq!(rest, answer(2, "<<\"rest\\n\">>"));
}

/// Some shells stop their node if the answer is `eof`.
#[test]
fn a_shell_does_not_get_eof() {
    let mut leader = Leader::default();
    leader.return_binaries(false);
    let wanted = "{get_until, unicode, '1> ', erl_scan, tokens, [1]}";
    leader.message(request(1, wanted), None);
    assert_eq!(leader.input(Input::Interrupted, None), []);
    assert_eq!(leader.wanted().unwrap().prompt, "1> ");
    assert_eq!(leader.input(Input::End, None), [Effect::Leave]);
    leader.message(request(2, wanted), None);
    assert!(!leader.wanted().unwrap().is_continued);
    leader.input(line("1 +\n"), None);
    leader.called(2, Some(term("{more, 1}")), None);
    assert!(leader.wanted().unwrap().is_continued);
    assert_eq!(leader.wanted().unwrap().prompt, ".. ");
    let eof = leader.input(Input::End, None);
    assert!(matches!(&eof[..], [Effect::Call(2, _, _, arguments)] if arguments[1] == term("eof")));
    let ended = leader.called(2, Some(term("{stop, {eof, 2}, eof}")), None);
    assert_eq!(ended, [Effect::Leave]);
    // Other processes are.
    leader.message(request(3, "{get_line, unicode, \"name? \"}"), None);
    assert_eq!(leader.input(Input::End, None), answer(3, "eof"));
}

#[test]
fn the_newest_request_is_served_first() {
    let mut leader = Leader::default();
    leader.return_binaries(false);
    for (id, prompt) in [(1, "old"), (2, "gone"), (3, "new")] {
        let wanted = format!("{{get_line, unicode, \"{prompt}\"}}");
        leader.message(request(id, &wanted), SIZE);
        assert_eq!(leader.wanted().unwrap().prompt, prompt);
    }
    assert_eq!(leader.input(line("y\n"), SIZE), answer(3, "\"y\\n\""));
    leader.ended(&pid(2));
    assert_eq!(leader.wanted().unwrap().prompt, "old");
    let interrupted = leader.input(Input::Interrupted, SIZE);
    assert_eq!(interrupted, answer(1, "{error, interrupted}"));
    assert_eq!(leader.wanted(), None);
}

#[test]
fn secrets_are_marked() {
    let mut leader = Leader::default();
    leader.message(request(1, "{get_password, unicode}"), SIZE);
    assert!(leader.wanted().unwrap().is_secret);
    assert_eq!(leader.input(line("äb\n"), SIZE), answer(1, "[228, 98]"));
    leader.message(
        request(1, "{setopts, [{echo, false}, {expand_fun, f}]}"),
        SIZE,
    );
    leader.message(request(1, "{get_line, unicode, []}"), SIZE);
    assert!(leader.wanted().unwrap().is_secret);
    let options =
        "[{expand_fun, f}, {echo, false}, {binary, true}, {encoding, unicode}, {terminal, true}]";
    assert_eq!(
        leader.message(request(2, "getopts"), SIZE),
        answer(2, options)
    );
}

#[test]
fn requests_are_answered_in_turn() {
    let mut leader = Leader::default();
    let all = "{requests, [{put_chars, unicode, \"a\"}, {put_chars, unicode, io_lib, format, [\"b\"]}, {get_geometry, rows}]}";
    let print = |text: &str| vec![Effect::Print(1, text.to_owned())];
    assert_eq!(leader.message(request(1, all), SIZE), print("a"));
    let format = leader.printed(1, SIZE);
    assert!(matches!(&format[..], [Effect::Call(1, ..)]));
    assert_eq!(leader.called(1, Some(term("\"b\"")), SIZE), print("b"));
    assert_eq!(leader.printed(1, SIZE), answer(1, "24"));
    for (wrong, reply) in [
        ("{put_chars, unicode, x}", "{error, put_chars}"),
        ("{get_geometry, depth}", "{error, enotsup}"),
        ("{unheard, of}", "{error, request}"),
        ("{}", "{error, request}"),
        (
            "{requests, [{put_chars, unicode, x}, getopts]}",
            "{error, put_chars}",
        ),
    ] {
        assert_eq!(leader.message(request(1, wrong), SIZE), answer(1, reply));
    }
    assert_eq!(leader.message(term("{io_request, 1}"), SIZE), []);
    assert_eq!(leader.message(term("hello"), SIZE), []);
}

#[test]
fn the_shell_is_told_from_code_that_reads() {
    for (id, prompt, expected) in [
        (2, "iex(app@localhost)12> ", true),
        (2, "(app@localhost)1> ", true),
        (2, "pry(1)> ", true),
        (1, "custom> ", true),
        (2, "API token: ", false),
        (2, "key (base64)> ", false),
        (2, "Password (attempt 1)> ", false),
        (2, "", false),
    ] {
        let mut leader = Leader::default();
        leader.set_shell(pid(1));
        leader.message(
            request(id, &format!("{{get_line, unicode, {prompt:?}}}")),
            SIZE,
        );
        assert_eq!(leader.wanted().unwrap().is_for_shell, expected, "{prompt}");
    }
}
