%% Returns each stream that lacks a version before its last one, with all versions that it has.
%%
%% `Streams` is the name of one stream, or khepri's condition for all. `Store` is the id of the
%% store, and `Timeout` is in milliseconds.
Options = #{props_to_return => [child_names], timeout => Timeout},
{ok, Entries} = khepri_adv:get_many(Store, [streams, Streams], Options),
%% Only compiled functions run for each event, because evaluated code takes ten times as long.
[{Stream, lists:sort(Versions)}
 || {[_, Stream], #{child_names := [_ | _] = Names}} <- maps:to_list(Entries),
    Versions <- [lists:map(fun erlang:binary_to_integer/1, Names)],
    lists:max(Versions) >= length(Versions)].
