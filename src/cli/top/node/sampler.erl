% Sends a sample of this node, and another one for each message `sample`.
% sample.rs describes a sample. The node resets scheduler_wall_time and the system monitor when this process ends.
% Evaluated code is slow, so only compiled functions of lists and maps run for each process of the node.
begin
    erlang:system_flag(scheduler_wall_time, true),
    % A node has one system monitor. It stays with its owner, also if that owner comes after us.
    erlang:system_monitor() =:= undefined andalso erlang:system_monitor(self(), [busy_dist_port]),
    Try = fun(Get) -> try Get() catch _:_ -> nil end end,
    Each = fun(Value, List) -> lists:duplicate(length(List), Value) end,

    % Returns the reductions of Pids as a map, and four lists of {Value, Pid}: memory, new reductions, messages, suspended.
    Measure = fun(Pids, Before) ->
        Keys = [memory, reductions, message_queue_len, status],
        Answers = lists:zipwith(fun erlang:process_info/2, Pids, Each(Keys, Pids)),
        % The answer for a process that has ended is an atom, which sorts first.
        Sorted = lists:keysort(1, lists:zip(Answers, Pids)),
        {Infos, Alive} = lists:unzip(lists:nthtail(length(lists:filter(fun erlang:is_atom/1, Answers)), Sorted)),
        [Memory, Reductions, Messages, Status] = [lists:zipwith(fun proplists:get_value/2, Each(Key, Infos), Infos) || Key <- Keys],
        Earlier = lists:zipwith3(fun maps:get/3, Alive, Each(Before, Alive), Each(0, Alive)),
        New = lists:zipwith(fun erlang:'-'/2, Reductions, Earlier),
        Suspended = lists:zipwith(fun erlang:'=:='/2, Status, Each(suspended, Status)),
        {maps:from_list(lists:zip(Alive, Reductions)), [lists:zip(Column, Alive) || Column <- [Memory, New, Messages, Suspended]]}
    end,
    Greatest = fun(Some, Others) -> lists:sublist(lists:reverse(lists:keysort(1, Some ++ Others)), Most) end,
    % Measures the processes in parts, which bounds the memory.
    Scan = fun
        Scan([], _, Now, Tops) -> {Now, [Pid || Top <- Tops, {Value, Pid} <- Top, Value =/= 0, Value =/= false]};
        Scan(Pids, Before, Now, Tops) ->
            Part = lists:sublist(Pids, 2000),
            {More, Columns} = Measure(Part, Before),
            Scan(lists:nthtail(length(Part), Pids), Before, maps:merge(Now, More), lists:zipwith(Greatest, Tops, Columns))
    end,

    % Before OTP 27 the initial call is found in a copy of the whole dictionary, so large processes are not asked for it.
    HasLabels = erlang:function_exported(proc_lib, get_label, 1),
    Name = fun
        (_, #{registered_name := Registered}) when is_atom(Registered) -> Registered;
        (Pid, #{initial_call := Call, memory := Bytes}) ->
            Label = if HasLabels -> proc_lib:get_label(Pid); true -> undefined end,
            case Label =/= undefined andalso erlang:external_size(Label) < 200 of
                true -> [Label];
                false when element(1, Call) =:= proc_lib, HasLabels orelse Bytes < 4000000 -> proc_lib:translate_initial_call(Pid);
                false -> Call
            end
    end,
    Describe = fun(Pid, Reductions, Controller) ->
        Keys = [registered_name, initial_call, current_function, memory, message_queue_len, status],
        Info = maps:from_list(process_info(Pid, Keys)),
        Info#{pid => Pid, name => Name(Pid, Info), reductions => Reductions, waited_for => Controller}
    end,

    % Over TLS the controller of a connection is a process. Another child of its supervisor owns the socket.
    Links = fun(From) -> [To || Pid <- From, is_pid(Pid), node(Pid) =:= node(), {_, All} <- [process_info(Pid, links)], To <- All] end,
    Socket = fun
        (Port) when is_port(Port) -> Port;
        (Sender) ->
            {parent, Supervisor} = process_info(Sender, parent),
            {parent, Above} = process_info(Supervisor, parent),
            [Port] = lists:filter(fun erlang:is_port/1, Links(Links([Supervisor]) -- [Above])),
            Port
    end,
    Peer = fun(Node, Controller, Suspensions) ->
        Traffic = Try(fun() -> {ok, Counts} = inet:getstat(Socket(Controller), [recv_oct, send_oct, send_pend]), maps:from_list(Counts) end),
        % Only the table of net_kernel has the handle that tells the size of the distribution buffer.
        Buffered = Try(fun() -> {ok, _, _, Size} = erlang:dist_get_stat(ets:lookup_element(sys_dist, Node, 3)), Size + 0 end),
        #{node => Node, controller => Controller, socket => Traffic, buffered => Buffered, suspensions => Suspensions}
    end,

    % Waits for the command. Returns how often each controller has suspended a process, and for
    % which one each process waited.
    Wait = fun Wait(Counts, Waited) ->
        receive
            sample -> {Counts, Waited};
            {monitor, Pid, busy_dist_port, Controller} ->
                More = if map_size(Waited) < Most -> Waited#{Pid => Controller}; true -> Waited end,
                Wait(Counts#{Controller => maps:get(Controller, Counts, 0) + 1}, More);
            _ -> Wait(Counts, Waited)
        end
    end,
    Schedulers = fun() ->
        Online = erlang:system_info(schedulers_online),
        Try(fun() -> lists:sublist(lists:sort(erlang:statistics(scheduler_wall_time)), Online) end)
    end,
    NodeMemory = fun() ->
        {memory, Own} = process_info(self(), memory),
        All = maps:from_list(erlang:memory([total, processes, binary, ets, code, atom])),
        All#{total := map_get(total, All) - Own, processes := map_get(processes, All) - Own}
    end,
    Loop = fun Loop(Before, {Counts, Waited}) ->
        Uptime = erlang:convert_time_unit(erlang:monotonic_time() - erlang:system_info(start_time), native, microsecond),
        % The scan must not count as the node's load, so the load is read before it.
        Active = Schedulers(),
        RunQueues = erlang:statistics(run_queue_lengths_all),
        Used = Try(NodeMemory),
        Everyone = lists:delete(self(), processes()),
        % The heap has the reductions of each process twice.
        Words = 8388608 + 100 * length(Everyone),
        process_flag(max_heap_size, #{size => Words, kill => true, error_logger => false}),
        {Now, Chosen} = Scan(Everyone, Before, #{}, [[], [], [], []]),
        Described = [
            Try(fun() -> Describe(Pid, map_get(Pid, Now) - maps:get(Pid, Before, 0), maps:get(Pid, Waited, undefined)) end)
            || Pid <- lists:usort(Chosen ++ maps:keys(Waited))
        ],
        Send([#{
            uptime => Uptime,
            otp => list_to_binary(erlang:system_info(otp_release)),
            counts => list_to_tuple([{erlang:system_info(Count), erlang:system_info(Limit)}
                || {Count, Limit} <- [{process_count, process_limit}, {port_count, port_limit}, {atom_count, atom_limit}]]),
            memory => Used,
            schedulers => Active,
            schedulers_after => Schedulers(),
            run_queues => RunQueues,
            has_monitor => Try(fun() -> element(1, erlang:system_monitor()) end) =:= self(),
            processes => lists:filter(fun erlang:is_map/1, Described),
            peers => [Peer(Node, Controller, maps:get(Controller, Counts, 0))
                || {Node, Controller} <- erlang:system_info(dist_ctrl), Node =/= node(Owner)]
        }]),
        % The monitor reports a suspension only when it begins.
        Still = [Pid || #{pid := Pid, status := suspended} <- Described],
        Loop(Now, Wait(#{}, maps:with(Still, Waited)))
    end,
    Loop(#{}, {#{}, #{}})
end.
