%% Returns the node's `Replicas` with what else the client needs to know: whether it has a gateway
%% worker for `Store`, whom it lists, and which of `Functions` it lacks.
Missing =
    [iolist_to_binary(io_lib:format("~s:~s/~w", [Module, Function, Arity]))
     || {Module, Function, Arity} <- Functions,
        code:ensure_loaded(Module) =/= {module, Module}
            orelse not erlang:function_exported(Module, Function, Arity)],
Registered = try 'Elixir.Swarm':registered() catch error:_ -> [] end,
#{replicas => Replicas,
  has_worker => [] =/= [Pid || {{gateway_worker, Id, _, _}, Pid} <- Registered,
                               Id =:= Store, node(Pid) =:= node()],
  visible => nodes(),
  missing => Missing,
  versions => [iolist_to_binary([atom_to_list(Name), " ", Version])
               || Name <- [ex_esdb, khepri, ra],
                  {ok, Version} <- [application:get_key(Name, vsn)]]}.
