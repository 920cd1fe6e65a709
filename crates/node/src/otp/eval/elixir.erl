% Evaluates Elixir code. Returns {ok, Value, Diagnostics} or {raised, {Kind, Reason, Stack},
% Diagnostics}.
%
%   Call     {Module, Function, Arguments} if the code is one call with literals, or `none'. If this
%            node has that function, it needs no compiler
%   Sources  readings of the code. The first that Elixir can parse is evaluated, or else the last
IsKnown = case Call of
    {Module, Function, Arguments} ->
        code:ensure_loaded(Module),
        Arity = length(Arguments),
        erlang:function_exported(Module, Function, Arity)
            orelse erlang:is_builtin(Module, Function, Arity);
    none -> false
end,
case IsKnown of
    true -> {ok, apply(element(1, Call), element(2, Call), element(3, Call)), []};
    false ->
        Run = fun() ->
            try
                Parsed = [Text || tl(Sources) =/= [], Text <- Sources,
                                  element(1, 'Elixir.Code':string_to_quoted(Text)) =:= ok],
                Source = hd(Parsed ++ [lists:last(Sources)]),
                {ok, element(1, 'Elixir.Code':eval_string(Source, [], [{file, <<"rpc">>}]))}
            catch Kind:Reason:Stack -> {Kind, Reason, Stack}
            end
        end,
        % From Elixir 1.15 on, the compiler writes its messages to the node's stderr, and its
        % exception does not name the fault, unless it is asked to return them.
        {Result, Said} = case erlang:function_exported('Elixir.Code', with_diagnostics, 2) of
            true -> 'Elixir.Code':with_diagnostics([{log, false}], Run);
            false -> {Run(), []}
        end,
        case Result of
            {ok, Value} -> {ok, Value, Said};
            _ -> {raised, Result, Said}
        end
end.
