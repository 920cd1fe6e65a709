% Returns how many gateway workers of ExESDB are registered on this node.
length([N || {{gateway_worker, _, N, _}, _} <- 'Elixir.Swarm':registered(), N =:= node()]).
