%% Returns this node's own view of each store that runs on it, with the number of streams if
%% `CountStreams` is true. It asks no other node, so a store without a majority answers, too. A
%% node counts as starting for `Starting` seconds. `StoreIds` is what store_ids.erl returns.
Try = fun(Call) -> try Call() catch _:_ -> [] end end,
Has = fun(Application) -> application:get_key(Application, vsn) =/= undefined end,
Nodes = fun(Servers) -> [Node || {_, Node} <- lists:flatten([Servers])] end,
Started = erlang:monotonic_time() - erlang:system_info(start_time),
Uptime = erlang:convert_time_unit(Started, native, second),

Streams = fun(Store) ->
    Options = #{props_to_return => [child_list_length], timeout => 300},
    case CountStreams andalso Try(fun() -> khepri_adv:get_many(Store, [streams], Options) end) of
        {ok, #{[streams] := #{child_list_length := Count}}} -> Count;
        {ok, _} -> 0;
        _ -> nil
    end
end,

%% ra does not update its leaderboard when it installs a snapshot, so that is only the last resort.
Members = fun(Store) ->
    case Try(fun() -> ra:members({local, {Store, node()}}, 300) end) of
        {ok, Servers, _} -> Nodes(Servers);
        _ -> Nodes(Try(fun() -> ra_leaderboard:lookup_members(Store) end))
    end
end,

%% The store may start long after the node. Its StoreCluster notes a leader only after its first
%% attempt to join the others. The result is nil if that process does not run yet, or is busy.
IsBeforeFirstJoin = fun(Store) ->
    Module = 'Elixir.ExESDB.StoreCluster',
    Name = try 'Elixir.ExESDB.StoreNaming':genserver_name(Module, Store) catch _:_ -> Module end,
    erlang:module_loaded(Module) andalso
        try not lists:keymember(current_leader, 1, sys:get_state(Name, 300)) catch _:_ -> nil end
end,

%% A node that joins the others replaces its server, and gets their streams. So both are read
%% before the members.
Replica = fun(Store) ->
    Server = whereis(Store),
    StreamCount = Streams(Store),
    Own = Members(Store),
    MayJoin = Own =:= [node()] andalso Has(ex_esdb)
        andalso Try(fun 'Elixir.ExESDB.Options':db_type/0) =/= single,
    #{id => Store,
      server => Server,
      streams => StreamCount,
      members => Own,
      leader => hd(Nodes(Try(fun() -> ra_leaderboard:lookup_leader(Store) end)) ++ [nil]),
      may_join => MayJoin,
      is_starting => Uptime < Starting orelse MayJoin andalso IsBeforeFirstJoin(Store)}
end,

#{uptime => Uptime,
  has_exesdb => Has(ex_esdb),
  stores => [Replica(Store) || Has(khepri), Store <- StoreIds]}.
