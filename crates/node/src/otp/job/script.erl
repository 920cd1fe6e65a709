% Evaluates Script with Variables, and with the functions that job.rs describes.
begin
    Words = HeapBytes div erlang:system_info(wordsize),
    process_flag(max_heap_size, #{size => Words, kill => true, error_logger => false}),
    erlang:send(Owner, {started, Guard, self()}, [noconnect]),
    % Returns a function that sends a list to To, or adds its length to the second counter if To
    % is 1 MiB behind. To subtracts the size of each message from the first counter.
    Sender = fun(To, Window) ->
        fun Send(Items) ->
            Size = atomics:get(Window, 1) < 1048576 andalso erlang:external_size(Items),
            if
                Size =:= false ->
                    atomics:add(Window, 2, length(Items));
                Size > 65536, tl(Items) =/= [] ->
                    {First, Rest} = lists:split(length(Items) div 2, Items),
                    Send(First),
                    Send(Rest);
                true ->
                    Message = {items, atomics:get(Window, 2), Size, Items},
                    case Size =< LargestItem
                         andalso erlang:send(To, Message, [nosuspend, noconnect]) of
                        ok -> atomics:add(Window, 1, Size);
                        _ -> atomics:add(Window, 2, length(Items))
                    end
            end
        end
    end,
    % Nothing limits a mailbox, so its process must empty it faster than others can fill it.
    % Only compiled functions run for each message.
    ReceiveAll = fun() ->
        garbage_collect(),
        receive after 1 -> ok end,
        Oldest = receive Any -> Any end,
        {messages, Others} = process_info(self(), messages),
        % Each call removes one message. An evaluated `receive` is built on this function.
        lists:zipwith(fun prim_eval:'receive'/2,
                      lists:duplicate(length(Others), fun erlang:is_atom/1),
                      lists:duplicate(length(Others), 0)),
        [Oldest | Others]
    end,
    Functions = #{
        'Dropped' => fun(Count) -> atomics:add(Counters, 2, Count) end,
        'OnExit' => fun(CleanUp) -> Guard ! {on_exit, CleanUp}, ok end,
        'Owner' => Owner,
        'ReceiveAll' => ReceiveAll,
        'Send' => Sender(Owner, Counters),
        'Sender' => Sender
    },
    erl_eval:expr(Script, maps:merge(Variables, Functions), none, none, value)
end.
