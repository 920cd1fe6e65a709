%% Returns the stores that this node runs, and those of them that have no other member. It asks no
%% process.
Stores = try khepri_cluster:get_store_ids() catch error:_ -> [] end,
Members = fun(Store) -> try ra_leaderboard:lookup_members(Store) catch error:_ -> [] end end,
Started = erlang:monotonic_time() - erlang:system_info(start_time),
#{uptime => erlang:convert_time_unit(Started, native, second),
  stores => Stores,
  alone => [Store || Store <- Stores, Members(Store) =:= [{Store, node()}]]}.
