%% Returns the number of members if a majority of them follows this node now, and otherwise 0.
%% ra 3 takes a query only as `{Module, Function, Arguments}`. ra 2 takes that form, too.
Server = {Store, node()},
try ra:consistent_query(Server, {erlang, is_tuple, []}, Timeout) of
    {ok, _, Server} -> length(ra_leaderboard:lookup_members(Store));
    _ -> 0
catch
    error:Reason when Reason =:= undef; Reason =:= function_clause -> {refused, Reason}
end.
