%% Returns the number of members if a majority of them follows this node now, and otherwise 0.
%% That number only tells when to ask for the members again, so ra's cache is good enough.
%% ra 3 takes a query only as `{Module, Function, Arguments}`. ra 2 takes that form, too.
%%
%% `Store` is the id of the store, and `Timeout` is in milliseconds.
Server = {Store, node()},
try ra:consistent_query(Server, {erlang, is_tuple, []}, Timeout) of
    {ok, _, Server} -> {ok, length(ra_leaderboard:lookup_members(Store))};
    _ -> {ok, 0}
catch
    error:Reason when Reason =:= undef; Reason =:= function_clause -> {error, Reason}
end.
