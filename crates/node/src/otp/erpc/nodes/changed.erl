% Returns the visible and the hidden nodes as soon as they differ from Known. The caller's node is
% among them, so this also returns when the caller is gone.
begin
    ok = net_kernel:monitor_nodes(true, [{node_type, all}]),
    List = fun() -> {lists:sort(nodes()), lists:sort(nodes(hidden))} end,
    case List() of
        Known -> receive _ -> List() end;
        Now -> Now
    end
end.
