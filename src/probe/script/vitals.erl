% Reads the figures about the node as a whole. None of these functions asks a process.
%
% It is given these variables:
%   CommonFile  what common.erl exports

#{'try' := Try} = CommonFile,

% Returns the times of the schedulers that are online, of the dirty CPU and of the dirty I/O ones.
ReadSchedulers = fun() ->
    Try(fun() ->
        [Normal, NormalOnline, Dirty, DirtyOnline] = lists:map(fun erlang:system_info/1,
            [schedulers, schedulers_online, dirty_cpu_schedulers, dirty_cpu_schedulers_online]),
        All = lists:sort(erlang:statistics(scheduler_wall_time_all)),
        {lists:sublist(All, NormalOnline), lists:sublist(All, Normal + 1, DirtyOnline),
         lists:nthtail(Normal + Dirty, All)}
    end)
end,
% It leaves out this process, and a table of OwnBytes.
ReadMemory = fun(OwnBytes) ->
    {memory, Own} = process_info(self(), memory),
    #{total := Total, processes := Processes, ets := Ets} = All =
        maps:from_list(erlang:memory([total, processes, binary, ets, code, atom])),
    All#{total := Total - Own - OwnBytes, processes := Processes - Own,
         ets := max(0, Ets - OwnBytes)}
end,
ReadVitals = fun(OwnBytes) ->
    Native = erlang:monotonic_time() - erlang:system_info(start_time),
    Pairs = [{process_count, process_limit}, {port_count, port_limit}, {atom_count, atom_limit}],
    #{uptime => erlang:convert_time_unit(Native, native, microsecond),
      otp => list_to_binary(erlang:system_info(otp_release)),
      has_exesdb => application:get_key(ex_esdb, vsn) =/= undefined,
      memory => Try(fun() -> ReadMemory(OwnBytes) end),
      run_queues => erlang:statistics(run_queue_lengths_all),
      counts => list_to_tuple([{erlang:system_info(Count), erlang:system_info(Limit)}
                               || {Count, Limit} <- Pairs])}
end,

% To load this module needs a dirty I/O scheduler, which must not count as a delay of another pool.
erts_debug:module_info(module),
% Returns for each of Jobs whether it is not done after Limit ms. A job is the pool of schedulers
% that it needs, or the number of one scheduler. It takes no time once it runs.
AreDelayed = fun(Jobs, Limit) ->
    Start = fun
        (normal) -> spawn_opt(erlang, self, [], [monitor]);
        (Number) when is_integer(Number) ->
            spawn_opt(erlang, self, [], [monitor, {priority, max}, {scheduler, Number}]);
        (Dirty) -> spawn_opt(erts_debug, Dirty, [scheduler, type], [monitor])
    end,
    Started = lists:map(Start, Jobs),
    Timer = erlang:start_timer(Limit, self(), delayed),
    Late = (fun
        Await(Open) when map_size(Open) =:= 0 -> erlang:cancel_timer(Timer), Open;
        Await(Open) ->
            receive
                {'DOWN', _, _, Pid, _} when is_map_key(Pid, Open) -> Await(maps:remove(Pid, Open));
                {timeout, Timer, _} -> Open
            end
    end)(maps:from_list(Started)),
    [is_map_key(Pid, Late) andalso demonitor(Monitor, [flush]) andalso exit(Pid, kill)
     || {Pid, Monitor} <- Started]
end,

#{are_delayed => AreDelayed, read_schedulers => ReadSchedulers, read_vitals => ReadVitals}.
