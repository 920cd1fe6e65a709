%% Makes ra write a snapshot and drop its log. khepri 0.17 asks for one only after each 4,096
%% commands, however large they are, and ra can ignore that request if its last snapshot is exactly
%% 4,096 commands old. So this sends just over twice that many commands that change nothing.
%%
%% A new process sends them, so that the caller need not wait. All records are stored already.
%%
%% `Absent` is a path that does not exist, and `Store` is the id of the store.
Each = fun(Argument) -> lists:duplicate(8200, Argument) end,
Arguments = [fun khepri:delete/3, Each(Store), Each(Absent), Each(#{async => normal})],
is_pid(spawn(lists, zipwith3, Arguments)).
