#!/usr/bin/env escript
%% Generates a .etf file beside each .erl file of the sources: its expressions as one block, in the
%% External Term Format. Each call of ets:fun2ms/1 becomes its match specification, and each call of
%% script:include/1 the expressions of that file. With --check it writes nothing, and fails if a
%% file is out of date.
%%
%% A file named callbacks.erl is also compiled, because its funs run in other people's processes.
%% Each release of ?RELEASES writes and checks its own build, so run this script with both.

%% OTP guarantees that the next two releases load a module, and older ones never do.
-define(RELEASES, ["25", "28"]).

-spec main([string()]) -> no_return().
main(Arguments) when Arguments =:= []; Arguments =:= ["--check"] ->
    ok = file:set_cwd(filename:join(filename:dirname(escript:script_name()), "..")),
    Sources = [_ | _] = lists:flatmap(fun filelib:wildcard/1,
                                      ["src/**/*.erl", "crates/*/src/**/*.erl"]),
    Stale = [{File, Term} || Source <- Sources, {File, Term} <- generate(Source),
                             Term =/= stored(File)],
    Results = [update(Arguments, File, Term) || {File, Term} <- Stale],
    halt(case lists:member(error, Results) of true -> 1; false -> 0 end);
main(_) ->
    io:format(standard_error, "usage: parse-erlang.escript [--check]~n", []),
    halt(2).

%% Returns the files of a source, each with the term that it must contain.
-spec generate(file:filename()) -> [{file:filename(), term()}].
generate(Source) ->
    {Root, Block} = {filename:rootname(Source), parse(Source)},
    Module = list_to_atom("beamlink_" ++ integer_to_list(erlang:phash2(Block, 1 bsl 32))),
    [{Root ++ ".etf", Block}
     | [{File, build(File, Release, Module, Block)}
        || filename:basename(Root) =:= "callbacks", Release <- ?RELEASES,
           File <- [Root ++ ".otp" ++ Release ++ ".etf"]]].

%% Returns {Module, Beam}. Of another release's build, only the name can be checked.
-spec build(file:filename(), string(), module(), erl_parse:abstract_expr()) ->
    {module(), binary()} | {needs, string()}.
build(File, Release, Module, Block) ->
    case {erlang:system_info(otp_release), stored(File)} of
        {Release, _} ->
            Forms = [{attribute, 0, module, Module}, {attribute, 0, export, [{exports, 0}]},
                     {function, 0, exports, 0, [{clause, 0, [], [], [Block]}]}],
            %% `slim` leaves out the compiler's version, so most patches of a release agree.
            {ok, Module, Beam} = compile:forms(Forms, [deterministic, no_line_info, slim, report]),
            {Module, Beam};
        {_, {Module, _} = Stored} -> Stored;
        _ -> {needs, Release}
    end.

-spec update([string()], file:filename(), term()) -> ok | error.
update(_, File, {needs, Release}) ->
    io:format("~ts is out of date: run scripts/parse-erlang.escript on OTP ~s~n", [File, Release]),
    error;
update(["--check"], File, _) ->
    io:format("~ts is not what OTP ~s generates from its source: run "
              "scripts/parse-erlang.escript~n", [File, erlang:system_info(otp_release)]),
    error;
update([], File, Term) ->
    %% Every supported release reads this version, whichever release writes it.
    ok = file:write_file(File, term_to_binary(Term, [{minor_version, 1}])).

%% Locations are dropped, so that a changed comment does not change the result.
-spec parse(file:filename()) -> erl_parse:abstract_expr().
parse(File) ->
    {ok, Source} = file:read_file(File),
    {ok, Tokens, _} = erl_scan:string(unicode:characters_to_list(Source)),
    {ok, Forms} = erl_parse:parse_exprs(Tokens),
    erl_parse:map_anno(fun(_) -> 0 end, {block, 0, expand(File, Forms)}).

-spec expand(file:filename(), term()) -> term().
expand(File, {call, Line, {remote, _, {atom, _, ets}, {atom, _, fun2ms}} = Function,
              [{'fun', _, {clauses, Clauses}}]}) ->
    Elements = lists:flatmap(fun(Clause) -> translate(File, Function, Clause) end, Clauses),
    lists:foldr(fun(Head, Tail) -> {cons, Line, Head, Tail} end, {nil, Line}, Elements);
expand(File, {call, _, {remote, _, {atom, _, script}, {atom, _, include}}, [{string, _, Path}]}) ->
    parse(filename:join(filename:dirname(File), Path));
expand(File, Tuple) when is_tuple(Tuple) -> list_to_tuple(expand(File, tuple_to_list(Tuple)));
expand(File, List) when is_list(List) -> [expand(File, One) || One <- List];
expand(_, Other) -> Other.

%% ms_transform works on functions, so the clause is wrapped in one that binds its free variables.
-spec translate(file:filename(), erl_parse:abstract_expr(), erl_parse:abstract_clause()) ->
    [erl_parse:abstract_expr()].
translate(File, Function, {clause, Line, Head, Guards, Body} = Clause) ->
    Free = [{var, Line, Name} || Name <- variables([Guards, Body]) -- variables(Head)],
    Call = {call, Line, Function, [{'fun', Line, {clauses, [Clause]}}]},
    Wrapper = {function, Line, f, length(Free), [{clause, Line, Free, [], [Call]}]},
    case ms_transform:parse_transform([Wrapper], []) of
        [{function, _, _, _, [{clause, _, _, _, [Spec]}]}] -> elements(Spec);
        {error, [{_, [{_, Module, Reason} | _]}], _} ->
            io:format(standard_error, "~ts:~w: ~ts~n",
                      [File, Line, Module:format_error(Reason)]),
            halt(1)
    end.

-spec elements(erl_parse:abstract_expr()) -> [erl_parse:abstract_expr()].
elements({cons, _, Head, Tail}) -> [Head | elements(Tail)];
elements({nil, _}) -> [].

-spec variables(term()) -> [atom()].
variables({var, _, Name}) -> [Name];
variables(Tuple) when is_tuple(Tuple) -> variables(tuple_to_list(Tuple));
variables(List) when is_list(List) -> lists:umerge([variables(One) || One <- List]);
variables(_) -> [].

-spec stored(file:filename()) -> term().
stored(File) ->
    try binary_to_term(element(2, file:read_file(File))) catch error:badarg -> none end.
