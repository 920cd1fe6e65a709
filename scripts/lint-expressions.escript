#!/usr/bin/env escript
%% Runs erl_lint on files of expressions, such as those that beamlink lets a peer evaluate.
%% A file's unbound variables are its arguments, and its first comment must name them. Any other
%% error or warning fails.

-spec main([string()]) -> no_return().
main(Files) ->
    halt(min(lists:sum([lint(File) || File <- Files]), 1)).

%% Prints the problems of a file, and returns their number.
-spec lint(string()) -> non_neg_integer().
lint(File) ->
    {ok, Source} = file:read_file(File),
    %% Match `File` too, so that the `badmatch` of a syntax error names the file.
    {File, {ok, Tokens, _}} = {File, erl_scan:string(unicode:characters_to_list(Source))},
    {File, {ok, Expressions}} = {File, erl_parse:parse_exprs(Tokens)},
    Arguments = [{Name, argument} || {_, _, {unbound_var, Name}} <- problems(Expressions, []),
                                     is_named(Name, Source)],
    Problems = problems(Expressions, lists:usort(Arguments)),
    [io:format("~ts:~w: ~ts~n", [File, Line, Module:format_error(Problem)])
     || {Line, Module, Problem} <- Problems],
    Timed = timed_receives(Expressions),
    [io:format("~ts:~w: OTP 25 can crash in an evaluated receive with a timeout: use a timer~n",
               [File, Line]) || Line <- Timed],
    length(Problems) + length(Timed).

-spec is_named(atom(), binary()) -> boolean().
is_named(Variable, Source) ->
    re:run(Source, ["\\A(%.*\\n)*%.*\\b", atom_to_list(Variable), "\\b"]) =/= nomatch.

-spec timed_receives(term()) -> [erl_anno:anno()].
timed_receives({'receive', _, Clauses, {integer, _, 0}, Body}) -> timed_receives([Clauses, Body]);
timed_receives({'receive', Line, _, _, _}) -> [Line];
timed_receives(Tuple) when is_tuple(Tuple) -> timed_receives(tuple_to_list(Tuple));
timed_receives([Head | Tail]) -> timed_receives(Head) ++ timed_receives(Tail);
timed_receives(_) -> [].

-spec problems([erl_parse:abstract_expr()], [{atom(), term()}]) -> [erl_lint:error_info()].
problems(Expressions, Bindings) ->
    [_ | ByKind] = tuple_to_list(erl_lint:exprs(Expressions, Bindings)),
    [Problem || {_File, Problems} <- lists:append(ByKind), Problem <- Problems].
