%% Returns the number of members if a majority of them follows this node now, and otherwise 0.
Server = {Store, node()},
case ra:consistent_query(Server, fun erlang:is_tuple/1, Timeout) of
    {ok, _, Server} -> length(ra_leaderboard:lookup_members(Store));
    _ -> 0
end.
