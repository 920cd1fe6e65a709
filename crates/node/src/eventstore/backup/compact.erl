%% Makes ra write a snapshot and drop its log. khepri 0.17 does that only after 4,096 commands,
%% however large they are, so this sends more than that many commands that change nothing.
%%
%% A process of its own sends them within a second, because all records are stored already, and
%% the caller need not wait.
%%
%% `Absent` is a path that does not exist, and `Store` is the id of the store.
Each = fun(Argument) -> lists:duplicate(4200, Argument) end,
Arguments = [fun khepri:delete/3, Each(Store), Each(Absent), Each(#{async => normal})],
is_pid(spawn(lists, zipwith3, Arguments)).
