% Returns the store of each gateway worker that Swarm has registered on this node.
[Store || {{gateway_worker, Store, Node, _}, _} <- try 'Elixir.Swarm':registered()
                                                   catch error:_ -> [] end,
          Node =:= node()].
