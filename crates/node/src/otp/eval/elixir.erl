% Calls Call if it is a call of a function that this node has: that needs no compiler. Otherwise evaluates the first of
% Sources that Elixir can parse, or the last. The comprehension keeps the variables out of the answer.
% From Elixir 1.15 on, the compiler writes its messages to the node's stderr, and its exception does not name the fault,
% unless it is asked to return them.
[begin
    Known = case Call of
        {Module, Function, Arguments} ->
            code:ensure_loaded(Module),
            Arity = length(Arguments),
            erlang:function_exported(Module, Function, Arity) orelse erlang:is_builtin(Module, Function, Arity);
        none -> false
    end,
    case Known of
        true -> {ok, apply(element(1, Call), element(2, Call), element(3, Call)), []};
        false ->
            Run = fun() ->
                try
                    Parsed = case Sources of
                        [_] -> Sources;
                        _ -> [Text || Text <- Sources, element(1, 'Elixir.Code':string_to_quoted(Text)) =:= ok]
                    end,
                    Source = hd(Parsed ++ [lists:last(Sources)]),
                    {ok, element(1, 'Elixir.Code':eval_string(Source, [], File))}
                catch Kind:Reason:Stack -> {Kind, Reason, Stack}
                end
            end,
            {Result, Said} = case erlang:function_exported('Elixir.Code', with_diagnostics, 2) of
                true -> 'Elixir.Code':with_diagnostics(Quiet, Run);
                false -> {Run(), []}
            end,
            case Result of
                {ok, Value} -> {ok, Value, Said};
                _ -> {raised, Result, Said}
            end
    end
end || _ <- [once]].
