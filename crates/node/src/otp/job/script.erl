% Evaluates Script with Variables, and with the functions that job.rs describes.
%
% The heap may have HeapBytes, and an item LargestItem bytes. worker.erl binds Guard, Owner and
% Counters.
begin
    Words = HeapBytes div erlang:system_info(wordsize),
    process_flag(max_heap_size, #{size => Words, kill => true, error_logger => false}),
    erlang:send(Owner, {started, Guard, self()}, [noconnect]),
    % Returns a function that sends a list to To, or adds its length to the second counter and
    % returns false if To is 1 MiB behind. To subtracts each Size from the first counter.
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
            end,
            Size =/= false
        end
    end,
    % Removes waiting messages, and returns what Fun makes of each. An evaluated `receive` is built
    % on the same function, but takes microseconds for each message.
    Remove = fun(Most, Fun) ->
        Count = min(Most, element(2, process_info(self(), message_queue_len))),
        lists:zipwith(fun prim_eval:'receive'/2, lists:duplicate(Count, Fun),
                      lists:duplicate(Count, 0))
    end,
    % A wrapper, because the result `nomatch` would leave a message in the mailbox. The first call
    % loads its module, which must not happen within a receive.
    Receive = fun(Most) ->
        gb_sets:new(),
        Oldest = receive Any -> Any end,
        [Oldest | lists:flatmap(fun gb_sets:to_list/1, Remove(Most - 1, fun gb_sets:singleton/1))]
    end,
    Functions = #{
        'Discard' => fun() -> length(Remove(all, fun erlang:is_atom/1)) end,
        'Dropped' => fun(Count) -> atomics:add(Counters, 2, Count) end,
        'Guard' => Guard,
        'OnExit' => fun(CleanUp) -> Guard ! {on_exit, CleanUp}, ok end,
        'Owner' => Owner,
        'Receive' => Receive,
        'Send' => Sender(Owner, Counters),
        'Sender' => Sender
    },
    erl_eval:expr(Script, maps:merge(Variables, Functions), none, none, value)
end.
