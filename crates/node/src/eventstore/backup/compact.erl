%% Makes ra write a snapshot and drop its log. khepri 0.17 offers one only after each 4,096
%% commands, however large they are, and ra can ignore an offer that directly follows a snapshot. So
%% this sends enough commands that change nothing for two offers.
%%
%% A process of its own sends them within seconds, because all records are stored already, and the
%% caller need not wait.
%%
%% `Absent` is a path that does not exist, and `Store` is the id of the store.
Each = fun(Argument) -> lists:duplicate(8200, Argument) end,
Arguments = [fun khepri:delete/3, Each(Store), Each(Absent), Each(#{async => normal})],
is_pid(spawn(lists, zipwith3, Arguments)).
