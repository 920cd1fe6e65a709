%% Returns this node's own view of `Store`, and which of `Functions` it lacks. It asks no other
%% node, so a store without a majority answers, too.
Missing =
    [iolist_to_binary(io_lib:format("~s:~s/~w", [Module, Function, Arity]))
     || {Module, Function, Arity} <- Functions,
        code:ensure_loaded(Module) =/= {module, Module}
            orelse not erlang:function_exported(Module, Function, Arity)],
Try = fun(Call) -> try Call() catch error:_ -> [] end end,
Nodes = fun(Lookup) -> [Node || {_, Node} <- lists:flatten([Try(fun() -> Lookup(Store) end)])] end,
Started = erlang:monotonic_time() - erlang:system_info(start_time),
#{is_running => lists:member(Store, Try(fun khepri_cluster:get_store_ids/0)),
  leader => Nodes(fun ra_leaderboard:lookup_leader/1),
  members => Nodes(fun ra_leaderboard:lookup_members/1),
  has_worker => [] =/= [Pid || {{gateway_worker, Id, _, _}, Pid}
                                   <- Try(fun 'Elixir.Swarm':registered/0),
                               Id =:= Store, node(Pid) =:= node()],
  uptime => erlang:convert_time_unit(Started, native, second),
  visible => nodes(),
  missing => Missing,
  versions => [iolist_to_binary([atom_to_list(Name), " ", Version])
               || Name <- [ex_esdb, khepri, ra],
                  {ok, Version} <- [application:get_key(Name, vsn)]]}.
