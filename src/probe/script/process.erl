% Describes one process, and copies its state or its messages. process.rs has the types.

% The process, not this one, pays for a copy. Its memory is the only hint of the size beforehand.
CopyIfSmall = fun(Pid, Copy) ->
    #{memory := Bytes} = Ask(Pid, [memory]),
    Bytes > LargestProcess andalso throw({too_large, Bytes}),
    Value = Copy(),
    Size = erlang:external_size(Value),
    Size > LargestValue andalso throw({too_large, Size}),
    Value
end,

DescribeFully = fun(Pid) ->
    #{links := Links, monitors := Monitors, monitored_by := Watchers, parent := Parent} = Info =
        Ask(Pid, [memory, links, monitors, monitored_by, parent]),
    Linked = lists:sublist(lists:filter(fun erlang:is_pid/1, Links), 20),
    #{activities => Follow([Pid]),
      initial_call => InitialCall(Pid),
      memory => map_get(memory, Info),
      binaries => CountBinaries(Pid, EstimateBinaries(Pid)),
      parent => if is_pid(Parent) -> Identify(Parent); true -> nil end,
      links => lists:map(Identify, Linked),
      counts => {length(Links), length(Monitors), length(Watchers)}}
end,

% Any other process would keep the system message in its mailbox, or crash on it.
CopyState = fun(Pid) ->
    #{current_stacktrace := Stack, current_function := Current, initial_call := {Spawner, _, _}} =
        Ask(Pid, [current_stacktrace, current_function, initial_call]),
    Behaviours = [gen_server, gen_server2, gen_statem, gen_event],
    IsHibernating = Current =:= {erlang, hibernate, 3} andalso Spawner =:= proc_lib,
    is_map_key(Current, WaitKinds) andalso throw(busy),
    Frames = [Frame || Frame <- Stack, lists:member(element(1, Frame), Behaviours)],
    IsHibernating orelse Frames =/= [] orelse throw(no_behaviour),
    CopyIfSmall(Pid, fun() ->
        try CallOn(node(Pid), sys, get_state, [Pid, 2000])
        catch exit:{timeout, _} -> throw(busy)
        end
    end)
end,
CopyMessages = fun(Pid) ->
    CopyIfSmall(Pid, fun() -> lists:sublist(map_get(messages, Ask(Pid, [messages])), 20) end)
end.
