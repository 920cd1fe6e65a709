%% Makes ra write a snapshot and drop its log. khepri 0.17 does that only after 4,096 commands,
%% however large they are, so this sends more than that many commands that change nothing.
%%
%% `Absent` is a path that does not exist. `Store` is the id of the store, and `Timeout` is in
%% milliseconds.
Each = fun(Argument) -> lists:duplicate(4200, Argument) end,
lists:zipwith3(fun khepri:delete/3, Each(Store), Each(Absent), Each(#{async => normal})),
khepri:delete(Store, Absent, #{timeout => Timeout}) =:= ok.
