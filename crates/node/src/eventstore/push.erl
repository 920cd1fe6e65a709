%% Waits for a push to `Topic`, but no longer than `Wait`. The process exits at the first push,
%% so no message waits for the client on the node.
'Elixir.Registry':register(ex_esdb_events, Topic, nil),
receive
    _ -> ok
after Wait -> ok
end.
