#!/usr/bin/env escript
%% Generates a .etf file beside each .erl file of the sources: its expressions as one block, in the
%% External Term Format. Each call of ets:fun2ms/1 becomes its match specification. With --check it
%% writes nothing, and fails if a file is out of date.
%%
%% A file named callbacks.erl is also compiled, because its funs run in other people's processes.

%% Newer releases load the code of an older compiler, but not the other way round.
-define(OLDEST_RELEASE, "25").

-spec main([string()]) -> no_return().
main(Arguments) when Arguments =:= []; Arguments =:= ["--check"] ->
    ok = file:set_cwd(filename:join(filename:dirname(escript:script_name()), "..")),
    Sources = [_ | _] = lists:flatmap(fun filelib:wildcard/1,
                                      ["src/**/*.erl", "crates/*/src/**/*.erl"]),
    Files = [filename:rootname(Source) ++ ".etf" || Source <- Sources],
    Stale = [{File, Forms} || File <- Files, Forms <- [generate(File)], Forms =/= stored(File)],
    case Arguments of
        [] ->
            %% Every supported release reads this version, whichever release writes it.
            [ok = file:write_file(File, term_to_binary(Forms, [{minor_version, 1}]))
             || {File, Forms} <- Stale],
            halt(0);
        ["--check"] ->
            [io:format("~ts is out of date: run scripts/parse-erlang.escript~n", [File])
             || {File, _} <- Stale],
            halt(min(length(Stale), 1))
    end;
main(_) ->
    io:format(standard_error, "usage: parse-erlang.escript [--check]~n", []),
    halt(2).

-spec generate(file:filename()) -> erl_parse:abstract_expr().
generate(File) ->
    case filename:basename(File) of
        "callbacks.etf" -> loader(File, parse(File));
        _ -> parse(File)
    end.

%% Returns an expression that gets the value of Block from a module, which it loads once. The name
%% has a hash of the code, so no version replaces another. The loading needs no code server. A
%% release that refuses the module evaluates Block instead.
-spec loader(file:filename(), erl_parse:abstract_expr()) -> erl_parse:abstract_expr().
loader(File, Block) ->
    Module = list_to_atom("beamlink_" ++ integer_to_list(erlang:phash2(Block, 1 bsl 32))),
    Beam = case stored(File) of
        {block, _, [{match, _, _, {tuple, _, [{atom, _, Module}, {string, _, Old}]}} | _]} -> Old;
        _ -> compile(File, Module, Block)
    end,
    {ok, Tokens, _} = erl_scan:string(
        "{OwnModule, OwnBeam} = values,"
        "erlang:module_loaded(OwnModule)"
        "    orelse (catch erlang:load_module(OwnModule, list_to_binary(OwnBeam))),"
        "case erlang:module_loaded(OwnModule) of true -> OwnModule:exports(); false -> block end."),
    {ok, Template} = erl_parse:parse_exprs(Tokens),
    [{match, 0, Variables, _}, Load, {'case', 0, IsLoaded, [Compiled, {clause, 0, False, [], _}]}] =
        erl_parse:map_anno(fun(_) -> 0 end, Template),
    {block, 0, [{match, 0, Variables, {tuple, 0, [{atom, 0, Module}, {string, 0, Beam}]}},
                Load, {'case', 0, IsLoaded, [Compiled, {clause, 0, False, [], [Block]}]}]}.

-spec compile(file:filename(), module(), erl_parse:abstract_expr()) -> [byte()].
compile(File, Module, Block) ->
    erlang:system_info(otp_release) =:= ?OLDEST_RELEASE orelse begin
        io:format(standard_error, "~ts is out of date, and only OTP ~s can generate it~n",
                  [File, ?OLDEST_RELEASE]),
        halt(1)
    end,
    Forms = [{attribute, 0, module, Module}, {attribute, 0, export, [{exports, 0}]},
             {function, 0, exports, 0, [{clause, 0, [], [], [Block]}]}],
    {ok, Module, Beam} = compile:forms(Forms, [deterministic, no_line_info, report]),
    binary_to_list(Beam).

%% Locations are dropped, so that a changed comment does not change the result.
-spec parse(file:filename()) -> erl_parse:abstract_expr().
parse(File) ->
    {ok, Source} = file:read_file(filename:rootname(File) ++ ".erl"),
    {ok, Tokens, _} = erl_scan:string(unicode:characters_to_list(Source)),
    {ok, Forms} = erl_parse:parse_exprs(Tokens),
    erl_parse:map_anno(fun(_) -> 0 end, {block, 0, expand(File, Forms)}).

-spec expand(file:filename(), term()) -> term().
expand(File, {call, Line, {remote, _, {atom, _, ets}, {atom, _, fun2ms}} = Function,
              [{'fun', _, {clauses, Clauses}}]}) ->
    Elements = lists:flatmap(fun(Clause) -> translate(File, Function, Clause) end, Clauses),
    lists:foldr(fun(Head, Tail) -> {cons, Line, Head, Tail} end, {nil, Line}, Elements);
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
            io:format(standard_error, "~ts.erl:~w: ~ts~n",
                      [filename:rootname(File), Line, Module:format_error(Reason)]),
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
