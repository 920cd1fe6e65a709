% Subscribes to Topic of PubSub, and sends `ready` and then its messages.
%
% Nothing limits a mailbox, so this process empties its own every millisecond, before other work.
% It can afford that priority because only compiled functions run for each message.
%
% It is a job, so it gets Send, Receive, Discard and Dropped (see beamlink::otp::job).
% CallbacksFile is what logs/callbacks.erl exports.
#{fits := Fits} = CallbacksFile,
process_flag(priority, high),
process_flag(message_queue_data, off_heap),
{ok, _} = 'Elixir.Registry':register(PubSub, Topic, nil),
Send([ready]),
% Send measures without yielding. It would drop a message with more elements than this anyway.
SendEach = fun
    SendEach([]) -> true;
    SendEach([Message | Rest]) ->
        HasRoom = case Fits(Message, 8388608, each_map) of
            true -> Send([Message]);
            false -> Dropped(1), true
        end,
        if HasRoom -> SendEach(Rest); true -> Dropped(length(Rest)), false end
end,
SendAll = fun(Messages) ->
    case Fits(Messages, 1000000, each_map) of
        true -> Send(Messages);
        false -> SendEach(Messages)
    end
end,
% It takes more and more at once, so that few messages are copied if they are large.
Pass = fun Pass(Most) ->
    Messages = Receive(Most),
    case SendAll(Messages) of
        false -> Dropped(Discard());
        true when length(Messages) =:= Most -> Pass(4 * Most);
        true -> ok
    end
end,
Loop = fun Loop() -> Pass(4), garbage_collect(), timer:sleep(1), Loop() end,
Loop().
