#!/usr/bin/env escript
%% Generates a .etf file beside each .erl file of the sources: its expressions as one block, in the
%% External Term Format. With --check it writes nothing, and fails if a file is out of date.

-spec main([string()]) -> no_return().
main(Arguments) when Arguments =:= []; Arguments =:= ["--check"] ->
    ok = file:set_cwd(filename:join(filename:dirname(escript:script_name()), "..")),
    Sources = [_ | _] = lists:flatmap(fun filelib:wildcard/1,
                                      ["src/**/*.erl", "crates/*/src/**/*.erl"]),
    Files = [filename:rootname(Source) ++ ".etf" || Source <- Sources],
    Stale = [{File, Forms} || File <- Files, Forms <- [parse(File)], Forms =/= stored(File)],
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

%% Locations are dropped, so that a changed comment does not change the result.
-spec parse(file:filename()) -> erl_parse:abstract_expr().
parse(File) ->
    {ok, Source} = file:read_file(filename:rootname(File) ++ ".erl"),
    {ok, Tokens, _} = erl_scan:string(unicode:characters_to_list(Source)),
    {ok, Forms} = erl_parse:parse_exprs(Tokens),
    erl_parse:map_anno(fun(_) -> 0 end, {block, 0, Forms}).

-spec stored(file:filename()) -> term().
stored(File) ->
    try binary_to_term(element(2, file:read_file(File))) catch error:badarg -> none end.
