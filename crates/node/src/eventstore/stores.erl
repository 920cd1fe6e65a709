%% Returns the stores that this node knows, as `{Store, Node, Product}` for each node that seems to
%% run one. A gateway has no khepri, and other nodes have no Swarm either.
Own = try khepri_cluster:get_store_ids() catch error:_ -> [] end,
Registered = try 'Elixir.Swarm':registered() catch error:_ -> [] end,
%% The first test spares other nodes a call to their application controller.
Product =
    case application:get_key(reckon_db, vsn) =/= undefined andalso
         lists:keymember(reckon_db, 1, application:which_applications()) of
        true -> reckon_db;
        false -> ex_esdb
    end,
[{Store, node(), Product} || Store <- Own] ++
    [{Store, node(Pid), ex_esdb}
     || {{gateway_worker, Store, _, _}, Pid} <- Registered, is_pid(Pid)].
