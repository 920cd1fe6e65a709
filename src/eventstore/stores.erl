%% Returns the stores that this node knows, as `{Store, Node}` for each node that seems to run one.
%% A gateway has no khepri, and other nodes have no Swarm either.
Own = try khepri_cluster:get_store_ids() catch error:_ -> [] end,
Registered = try 'Elixir.Swarm':registered() catch error:_ -> [] end,
[{Store, node()} || Store <- Own] ++
    [{Store, node(Pid)} || {{gateway_worker, Store, _, _}, Pid} <- Registered, is_pid(Pid)].
