% Returns the state of Swarm's tracker, and the node that it waits for, or nil.
{State, Data} = sys:get_state('Elixir.Swarm.Tracker', 3000),
{State, case Data of #{sync_node := Node} -> Node; _ -> nil end}.
