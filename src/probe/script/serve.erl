% Answers each {request, Number, Request} with {Number, {ok, Value} | {error, Reason}}.
%
% It is given these variables:
%   CommonFile       what common.erl exports
%   StacksFile       what stacks.erl exports
%   WaitsFile        what waits.erl exports
%   SampleFile       what sample.erl exports
%   WorkFile         what work.erl exports
%   SpikesFile       what spikes.erl exports
%   AllocationsFile  what allocations.erl exports
%   InventoryFile    what inventory.erl exports
%   ProcessFile      what process.erl exports
%   SupervisorsFile  what supervisors.erl exports
%   Most             how many processes and tables a sample has for each order
%   Guard            the pid of the job's guard
%   Send             sends a list of terms to the client

#{ask := Ask, collect := Collect, resolve := Resolve, take_skipped := TakeSkipped,
  forget_answers := ForgetAnswers, forget_costly := ForgetCostly, 'try' := Try,
  yield := Yield} = CommonFile,
#{update_origins := UpdateOrigins} = StacksFile,
#{look := Look, take_exited_share := TakeExitedShare} = WorkFile,
#{sees_spikes := SeesSpikes, stop_watching := StopWatching,
  watch_spikes := WatchSpikes} = SpikesFile,
#{largest_origin := LargestOrigin} = AllocationsFile,
#{read_inventory := ReadInventory} = InventoryFile,
#{find_callers := FindCallers, follow := Follow} = WaitsFile,
#{growing_tables := GrowingTables, last_waiting := LastWaiting, read_gauges := ReadGauges,
  take_sample := TakeSample} = SampleFile,
#{copy_messages := CopyMessages, copy_state := CopyState, describe_fully := DescribeFully,
  refuse_remote := RefuseRemote} = ProcessFile,
#{describe_tree := DescribeTree, find_restarts := FindRestarts,
  find_roots := FindRoots} = SupervisorsFile,

% This saves most garbage collections. A larger heap would need a dirty scheduler for each.
process_flag(min_heap_size, 75000),
% Another probe, or a tool of the operator, then shows whose memory and work these are.
put('$process_label', beamlink_probe),

WithProcess = fun(Name, Fun) ->
    Pid = try Resolve(node(), Name) catch error:_ -> throw(no_process) end,
    try Fun(Pid)
    catch Class:Reason:Stack when Class =/= throw ->
        Try(fun() -> Ask(Pid, [status]) end) =:= nil andalso throw(no_process),
        erlang:raise(Class, Reason, Stack)
    end
end,
% A tree has no place to say what is missing.
Complete = fun(Tree) ->
    lists:member(failed, TakeSkipped()) andalso error(some_processes_could_not_be_read),
    Tree
end,
Handle = fun
    ({sample, Spikes}, Suspensions) ->
        Sample = TakeSample(Suspensions),
        Sees = SeesSpikes(),
        if Spikes =:= with_spikes -> WatchSpikes(Sample); true -> StopWatching() end,
        Sample#{exited_share => TakeExitedShare(), saw_spikes => Sees};
    ({gauges, Pids, Tables, Callers, Which}, _) ->
        % A look wakes processes, so it comes second.
        Reading = ReadGauges(Pids, Tables, Callers),
        Reading#{look => if Which =:= none -> nil; true -> Look(Which =:= first) end};
    ({reductions, Pids}, _) ->
        Own = [Try(fun() -> element(2, process_info(Pid, reductions)) end) || Pid <- Pids],
        {element(1, erlang:statistics(reductions)), Own, erlang:monotonic_time(microsecond)};
    (largest_origin, _) -> LargestOrigin();
    (growing_tables, _) -> GrowingTables();
    ({restarts, Seconds}, _) ->
        Inventory = ReadInventory(),
        (FindRestarts(Seconds))#{inventory => Inventory};
    ({waits, Pids}, _) -> Follow(Pids ++ FindCallers(LastWaiting()));
    (all_waits, _) ->
        Activities = Follow(FindCallers(processes() -- [self(), Guard])),
        TakeSkipped(),
        Activities;
    ({follow, Pids}, _) -> Follow(Pids);
    ({process, Name}, _) -> WithProcess(Name, DescribeFully);
    ({state, Name}, _) -> WithProcess(Name, CopyState);
    ({messages, Name}, _) -> WithProcess(Name, CopyMessages);
    ({tree, Name}, _) ->
        WithProcess(Name, fun(Pid) ->
            RefuseRemote(Pid),
            Complete(DescribeTree(Pid, 0))
        end);
    (trees, _) ->
        Complete(lists:append(Collect(fun(Pid) -> DescribeTree(Pid, 0) end, FindRoots())))
end,
% The later requests of an inspection use the costly answers of its last sample.
Prepare = fun(Request) ->
    Name = if is_tuple(Request) -> element(1, Request); true -> Request end,
    IsExact = lists:member(Name, [process, state, messages, tree, trees]),
    put(is_exact, IsExact),
    (IsExact orelse Name =:= sample orelse Name =:= all_waits) andalso ForgetCostly()
end,
(fun Serve({Counts, Waited} = Suspensions) ->
    receive
        {request, Number, Request} ->
            ForgetAnswers(),
            Prepare(Request),
            [put(Key, 0) || Key <- [printed, searched, described]],
            UpdateOrigins(),
            Words = 16777216 + 20 * erlang:system_info(process_count),
            process_flag(max_heap_size, #{size => Words, kill => true, error_logger => false}),
            Answer = try {ok, Handle(Request, Suspensions)} catch throw:Why -> {error, Why} end,
            Send([{Number, Answer}]),
            % Lists of all processes would pile up in the old heap, and count towards the limit.
            map_get(total_heap_size, Ask(self(), [total_heap_size])) > 2000000
                andalso garbage_collect(),
            Next = case {Request, Answer} of
                % The system monitor reports a suspension only when it begins.
                {{sample, _}, {ok, #{processes := Processes}}} ->
                    Still = [Pid || #{pid := Pid, status := suspended} <- Processes],
                    {#{}, maps:with(Still, Waited)};
                _ -> Suspensions
            end,
            Serve(Next);
        {monitor, Pid, busy_dist_port, Controller} ->
            Yield(),
            More = if map_size(Waited) < Most -> Waited#{Pid => Controller}; true -> Waited end,
            Serve({Counts#{Controller => maps:get(Controller, Counts, 0) + 1}, More});
        _ -> Serve(Suspensions)
    end
end)({#{}, #{}}).
