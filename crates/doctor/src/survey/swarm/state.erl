% Returns the state of Swarm's tracker, and the node that it waits for. The comprehension keeps the
% tracker's data, which grows with the cluster, out of the answer.
hd([{element(1, S), catch maps:get(sync_node, element(2, S))}
    || S <- [sys:get_state('Elixir.Swarm.Tracker', 3000)]]).
