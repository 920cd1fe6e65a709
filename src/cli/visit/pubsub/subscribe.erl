% Subscribes to Topic of PubSub, and sends its messages.
process_flag(priority, high),
{ok, _} = 'Elixir.Registry':register(PubSub, Topic, nil),
Loop = fun Loop() -> Send(ReceiveAll()), Loop() end,
Loop().
