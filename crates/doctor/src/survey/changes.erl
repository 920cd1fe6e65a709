% Watches the visible peers for Limit milliseconds. Returns those that were lost, each with the
% reason, and those that are connected at the end. The monitor ends with this process.
ok = net_kernel:monitor_nodes(true, [nodedown_reason]),
Late = erlang:start_timer(Limit, self(), late),
Collect = fun Next(Lost) ->
    receive
        {timeout, Late, _} -> lists:reverse(Lost);
        {nodedown, Node, Info} when length(Lost) < 100 ->
            Reason = proplists:get_value(nodedown_reason, Info),
            Next([{Node, if is_atom(Reason) -> Reason; true -> error end} | Lost]);
        _ -> Next(Lost)
    end
end,
Losses = Collect([]),
{Losses, nodes()}.
