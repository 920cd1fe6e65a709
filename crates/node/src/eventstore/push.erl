%% Waits for a push to `Topic`, but no longer than `Wait`. The process exits at the first push,
%% so no message waits for the client on the node.
'Elixir.Registry':register(ex_esdb_events, Topic, nil),
erlang:send_after(Wait, self(), timeout),
receive _ -> ok end.
