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
CopyState = fun(Pid) ->
    RefuseRemote(Pid),
    RefuseLarge(Pid),
    IsIdle = fun(_) -> IsInLoop(Pid) orelse begin timer:sleep(20), false end end,
    lists:any(IsIdle, lists:seq(1, 50)) orelse throw(busy),
    % The process measures its state itself, which takes up to 100 words for an element.
    #{max_heap_size := #{size := Words}} = Ask(Pid, [max_heap_size]),
    Elements = if Words =:= 0 -> LargestValue; true -> min(LargestValue, Words div 100) end,
    Elements < 10000 andalso throw(heap_limit),
    Tag = make_ref(),
    AskState(Pid, Tag, Elements, LargestValue),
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
