%% Returns each stream that lacks a version before its last one, with all versions that it has.
%%
%% `Streams` is the name of one stream, or khepri's condition for all. `Store` is the id of the
%% store, and `Timeout` is in milliseconds.
Options = #{props_to_return => [child_names], timeout => Timeout},
{ok, Entries} = khepri_adv:get_many(Store, [streams, Streams], Options),
%% Only compiled functions run for each stream, because evaluated code takes ten times as long.
{Paths, Properties} = lists:unzip(maps:to_list(Entries)),
Each = fun(Term) -> lists:duplicate(map_size(Entries), Term) end,
Names = lists:zipwith3(fun maps:get/3, Each(child_names), Properties, Each([])),
Versions = lists:zipwith(fun lists:map/2, Each(fun erlang:binary_to_integer/1), Names),
Highest = lists:map(fun lists:max/1, lists:zipwith(fun erlang:'++'/2, Each([-1]), Versions)),
HasGap = lists:zipwith(fun erlang:'>='/2, Highest, lists:map(fun erlang:length/1, Versions)),
[{Stream, lists:sort(Own)}
 || {true, [_, Stream], Own} <- proplists:lookup_all(true, lists:zip3(HasGap, Paths, Versions))].
