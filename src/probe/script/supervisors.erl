% Finds supervision trees and crash loops. tree.rs and observation.rs have the types.

% The children of a supervisor are the linked processes that it has spawned.
ChildrenOf = fun(Supervisor) ->
    IsLocal = [{is_pid, '$1'}, {'=:=', {node, '$1'}, {node}}],
    Links = Select(map_get(links, Ask(Supervisor, [links])), [{'$1', IsLocal, ['$1']}]),
    Add = fun(Part, Found) ->
        Select(AskEach(Part, parent), [{{'$1', {parent, Supervisor}}, [], ['$1']}]) ++ Found
    end,
    lists:sort(FoldParts(Add, [], Links))
end,
% Returns a process and those below it, each before its children. It describes 100 children of a
% supervisor, and no more children after 5,000 processes in one request.
DescribeTree = fun DescribeTree(Pid, Depth) ->
    put(described, get(described) + 1),
    IsOne = IsSupervisor(Pid),
    Children = if IsOne -> ChildrenOf(Pid); true -> [] end,
    Shown = lists:sublist(Children, case get(described) < 5000 of true -> 100; false -> 0 end),
    Own = maps:merge(Ask(Pid, [memory, message_queue_len]), Identify(Pid)),
    Application = case Depth =:= 0 andalso application:get_application(Pid) of
        {ok, Name} -> Name;
        _ -> nil
    end,
    [Own#{depth => Depth, is_supervisor => IsOne, children => length(Children),
          application => Application}
     | lists:append(Collect(fun(Child) -> DescribeTree(Child, Depth + 1) end, Shown))]
end,
% Returns those of Pids that are supervisors. For the limit, see InitialCall.
SupervisorsAmong = fun(Pids) ->
    Add = fun(Part, Found) ->
        Trapping = Select(AskEach(Part, trap_exit), [{{'$1', {'_', true}}, [], ['$1']}]),
        Small = Select(AskEach(Trapping, memory),
                       [{{'$1', {'_', '$2'}}, [{'<', '$2', 64000000}], ['$1']}]),
        Calls = lists:zip(Small, lists:map(fun proc_lib:translate_initial_call/1, Small)),
        Select(Calls, [{{'$1', {Module, '_', '_'}}, [], ['$1']}
                       || Module <- [supervisor, supervisor2]]) ++ Found
    end,
    FoldParts(Add, [], Pids)
end,
% Returns the supervisors that no supervisor has spawned.
FindRoots = fun() ->
    All = SupervisorsAmong(processes()),
    IsRoot = {'not', {is_map_key, '$2', {const, maps:from_keys(All, true)}}},
    lists:sort(Select(AskEach(All, parent), [{{'$1', {'_', '$2'}}, [IsRoot], ['$1']}]))
end,

% Returns the times of a supervisor's restarts, and {Id, Pid} of the children that it may restart.
% Only its state tells a restart from a start that somebody has asked for.
ReadRestarts = fun(Supervisor) ->
    true = map_get(memory, Ask(Supervisor, [memory])) < 32000000,
    case sys:get_state(Supervisor, 1000) of
        #{restarts := Times, children := Children} ->
            Start = {{'$2', '_', '_'}, '$3', '_', '_', '_'},
            IsKept = [{'=/=', '$3', temporary}],
            {Times, Select(maps:to_list(Children), [{{'$1', Child}, IsKept, [{{'$2', '$1'}}]}
                                                    || Child <- [Start, {restarting, Start}]])};
        State ->
            {_, Specs} = element(4, State),
            IsKept = [{'=/=', {element, 5, '$1'}, temporary},
                      {'=/=', {element, 2, '$1'}, undefined}],
            Pair = {{{element, 3, '$1'}, {element, 2, '$1'}}},
            Children = case element(3, State) of
                simple_one_for_one -> [{Id, restarting} || Id <- maps:keys(Specs)];
                _ -> Select(maps:values(Specs), [{'$1', IsKept, [Pair]}])
            end,
            {element(8, State), Children}
    end
end,
% A supervisor may restart the siblings of a child, too. The first one to exit is the cause.
AwaitExit = fun(Children) ->
    Monitors = maps:from_list([{monitor(process, Pid), Child}
                               || {_, Pid} = Child <- Children, is_pid(Pid)]),
    Timer = erlang:start_timer(if map_size(Monitors) > 0 -> 3000; true -> 0 end, self(), exit),
    Exited = (fun Await() ->
        receive
            {'DOWN', Monitor, _, _, Why} when is_map_key(Monitor, Monitors), Why =/= noproc,
                                              Why =/= shutdown ->
                Reason = case erlang:external_size(Why) < 200 of true -> [Why]; false -> [] end,
                {[map_get(Monitor, Monitors)], Reason};
            {timeout, Timer, _} -> {Children, []};
            {'DOWN', _, _, _, _} -> Await()
        end
    end)(),
    [demonitor(Monitor, [flush]) || Monitor <- maps:keys(Monitors)],
    Exited
end,
% Fails unless the supervisor has restarted a child within Seconds, and twice within a minute.
DescribeCrashLoop = fun(Supervisor, Seconds) ->
    {Times, Children} = ReadRestarts(Supervisor),
    Now = erlang:monotonic_time(second),
    Recent = Select(Times, [{'$1', [{'>=', '$1', Now - 60}], ['$1']}]),
    true = length(Recent) >= 2 andalso lists:max(Recent) >= Now - Seconds,
    Rows = lists:zipwith(fun ets:lookup/2, lists:duplicate(length(Children), Known),
                         element(2, lists:unzip(Children))),
    New = Select(lists:zip(Children, Rows), [{{'$1', Row}, [], ['$1']}
                                             || Row <- [[], [{'_', '_', '_', new}]]]),
    Named = [{case Try(fun() -> element(2, process_info(Pid, registered_name)) end) of
                  nil -> case erlang:external_size(Id) < 200 of true -> [Id]; false -> nil end;
                  Name -> Name
              end, Pid} || {Id, Pid} <- lists:sublist(New, 20)],
    {Exited, Reason} = AwaitExit(Named),
    #{supervisor => Identify(Supervisor), restarts => length(Recent),
      seconds => Now - lists:min(Recent) + 1, reason => Reason,
      children => lists:usort([Name || {Name, _} <- Exited])}
end,

% Returns the parent of more than half of the processes that are new in the last sample, or fails.
FindSpawner = fun() ->
    Add = fun(Part, Found) ->
        Select(AskEach(Part, parent), [{{'_', {'_', '$1'}}, [{is_pid, '$1'}], ['$1']}]) ++ Found
    end,
    New = ets:select(Known, [{{'$1', '_', '_', new}, [], ['$1']}]),
    Parents = lists:sort(FoldParts(Add, [], New)),
    Middle = lists:nth(length(Parents) div 2 + 1, Parents),
    true = 2 * length(Select(Parents, [{Middle, [], [true]}])) > length(Parents),
    Identify(Middle)
end,
% Examines the supervisors that have worked between the last two samples, for six seconds at most.
FindRestarts = fun(Seconds) ->
    HasWorked = [{is_integer, '$3'}, {'>', {'-', '$2', '$3'}, 50}],
    Active = ets:select(Known, [{{'$1', '$2', '_', '$3'}, HasWorked, ['$1']}]),
    Deadline = Millis() + 6000,
    Examine = fun(Pid) -> true = Millis() < Deadline, DescribeCrashLoop(Pid, Seconds) end,
    #{spawner => Try(FindSpawner), crash_loops => Collect(Examine, SupervisorsAmong(Active))}
end.
