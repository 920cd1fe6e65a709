% Describes one process, and copies its state or its messages. process.rs has the types.
%
% It is given these variables:
%   CommonFile      what common.erl exports
%   CallbacksFile   what callbacks.erl exports
%   WaitsFile       what waits.erl exports
%   LargestProcess  the bytes of the largest process whose state or messages are copied
%   LargestValue    the bytes of the largest value that is copied

#{ask := Ask, count_binaries := CountBinaries, estimate_binaries := EstimateBinaries,
  identify := Identify, initial_call := InitialCall, is_supervisor := IsSupervisor,
  in_batches := InBatches, take_skipped := TakeSkipped, 'try' := Try} = CommonFile,
#{ask_state := AskState, if_small := IfSmall, read_reply := ReadReply} = CallbacksFile,
#{follow := Follow} = WaitsFile,

RefuseLarge = fun(Pid) ->
    #{memory := Bytes} = Ask(Pid, [memory]),
    Bytes > LargestProcess andalso throw({too_large, Bytes})
end,
Unwrap = fun({ok, Value}) -> Value; (Refusal) -> throw(Refusal) end,

DescribeFully = fun(Pid) ->
    #{links := Links, monitors := Monitors, monitored_by := Watchers, parent := Parent} = Info =
        Ask(Pid, [memory, links, monitors, monitored_by, parent]),
    Linked = lists:sublist(lists:filter(fun erlang:is_pid/1, Links), 20),
    Activities = Follow([Pid]),
    Named = InBatches(Identify, Linked),
    TakeSkipped(),
    #{activities => Activities,
      initial_call => InitialCall(Pid),
      memory => map_get(memory, Info),
      binaries => CountBinaries(Pid, EstimateBinaries(Pid)),
      parent => if is_pid(Parent) -> Identify(Parent); true -> nil end,
      links => Named ++ [#{id => Id} || Id <- Linked -- [map_get(id, One) || One <- Named]],
      counts => {length(Links), length(Monitors), length(Watchers)}}
end,

% Returns whether a process waits in the loop of a GenServer or gen_statem. Anywhere else, a
% `receive` of its own could take a system message and crash on it.
IsInLoop = fun(Pid) ->
    Behaviours = [gen_server, gen_server2, gen_statem, 'Elixir.GenServer'],
    case Ask(Pid, [current_function, status]) of
        #{current_function := {erlang, hibernate, 3}} ->
            Attributes = Try(fun() ->
                erlang:get_module_info(element(1, InitialCall(Pid)), attributes)
            end),
            IsSupervisor(Pid) orelse [Name || is_list(Attributes), {Key, Names} <- Attributes,
                                              Key =:= behaviour orelse Key =:= behavior,
                                              Name <- Names, lists:member(Name, Behaviours)] =/= [];
        #{current_function := {Module, _, _}, status := Status} ->
            Status =:= waiting andalso lists:member(Module, Behaviours);
        _ -> false
    end
end,
RefuseRemote = fun(Pid) -> node(Pid) =:= node() orelse throw({elsewhere, node(Pid)}) end,
% Returns how many elements of its state a process may count, which takes a few words of heap for
% each. A garbage collection can need three times the heap, so a process that is this near to its
% limit may use only the words that it has free.
MostElements = fun(Pid) ->
    #{max_heap_size := #{size := Limit}, total_heap_size := Words, garbage_collection_info := Info}
        = Ask(Pid, [max_heap_size, total_heap_size, garbage_collection_info]),
    #{heap_block_size := Block, heap_size := Used, stack_size := Stack} = maps:from_list(Info),
    Free = Block - Used - Stack,
    if
        Limit =:= 0 -> LargestValue;
        Limit < 1000000 -> throw(heap_limit);
        3 * Words < Limit -> Limit div 100;
        Free < 1000 -> throw(heap_limit);
        true -> min(Limit div 100, Free div 10)
    end
end,
CopyState = fun(Pid) ->
    RefuseRemote(Pid),
    RefuseLarge(Pid),
    IsIdle = fun(_) -> IsInLoop(Pid) orelse begin timer:sleep(20), false end end,
    lists:any(IsIdle, lists:seq(1, 50)) orelse throw(busy),
    % From OTP 26 on, the process would load this module itself, and collect its garbage for that.
    sys:module_info(module),
    Tag = make_ref(),
    AskState(Pid, Tag, min(LargestValue, MostElements(Pid)), LargestValue),
    erlang:send_after(5000, self(), {Tag, busy}),
    receive
        {Tag, busy} -> throw(busy);
        {Tag, Reply} -> Unwrap(ReadReply(Reply))
    end
end,
CopyMessages = fun(Pid) ->
    RefuseLarge(Pid),
    Messages = lists:sublist(map_get(messages, Ask(Pid, [messages])), 20),
    Unwrap(IfSmall(Messages, LargestValue, LargestValue))
end,

#{copy_messages => CopyMessages, copy_state => CopyState, describe_fully => DescribeFully,
  refuse_remote => RefuseRemote}.
