%% Returns the gateway workers of `Store` on this node. The node filters the registry, because it
%% has entries for each stream.
[Pid || {{gateway_worker, Id, _, _}, Pid} <- 'Elixir.Swarm':registered(),
        Id =:= Store, node(Pid) =:= node()].
