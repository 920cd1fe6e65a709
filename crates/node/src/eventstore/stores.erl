%% Returns the stores that this node knows, with an entry for each node that seems to run one. A
%% gateway has no khepri, and other nodes have no Swarm either. `StoreIds` has its own stores.
Registered = try 'Elixir.Swarm':registered() catch error:_ -> [] end,
%% The first test spares other nodes a call to their application controller.
IsReckon = application:get_key(reckon_db, vsn) =/= undefined
    andalso lists:keymember(reckon_db, 1, application:which_applications()),
[#{store => Store, node => node(), is_exesdb => not IsReckon} || Store <- StoreIds] ++
    [#{store => Store, node => node(Pid), is_exesdb => true}
     || {{gateway_worker, Store, _, _}, Pid} <- Registered, is_atom(Store), is_pid(Pid)].
