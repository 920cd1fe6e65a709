% Answers each {request, Number, Request} with {Number, {ok, Value} | {error, Reason}}.
%
% It is given these variables:
%   Common       what common.erl exports
%   Sample       what sample.erl exports
%   Waits        what waits.erl exports
%   Process      what process.erl exports
%   Supervisors  what supervisors.erl exports
%   Most         how many processes and tables a sample has for each order
%   Send         sends a list of terms to the client

#{ask := Ask, collect := Collect, resolve := Resolve, 'try' := Try, yield := Yield} = Common,
#{growing_tables := GrowingTables, read_gauges := ReadGauges, take_sample := TakeSample} = Sample,
#{find_callers := FindCallers, follow := Follow} = Waits,
#{copy_messages := CopyMessages, copy_state := CopyState, describe_fully := DescribeFully,
  refuse_remote := RefuseRemote} = Process,
#{describe_tree := DescribeTree, find_restarts := FindRestarts,
  find_roots := FindRoots} = Supervisors,

WithProcess = fun(Name, Fun) ->
    Pid = try Resolve(node(), Name) catch error:_ -> throw(no_process) end,
    try Fun(Pid)
    catch Class:Reason:Stack when Class =/= throw ->
        Try(fun() -> Ask(Pid, [status]) end) =:= nil andalso throw(no_process),
        erlang:raise(Class, Reason, Stack)
    end
end,
Handle = fun
    (sample, Suspensions) -> TakeSample(Suspensions);
    ({gauges, Pids, Tables}, _) -> ReadGauges(Pids, Tables);
    (growing_tables, _) -> GrowingTables();
    ({restarts, Seconds}, _) -> FindRestarts(Seconds);
    ({waits, Pids}, _) -> Follow(Pids ++ FindCallers());
    ({follow, Pids}, _) -> Follow(Pids);
    ({process, Name}, _) -> WithProcess(Name, DescribeFully);
    ({state, Name}, _) -> WithProcess(Name, CopyState);
    ({messages, Name}, _) -> WithProcess(Name, CopyMessages);
    ({tree, Name}, _) ->
        WithProcess(Name, fun(Pid) ->
            RefuseRemote(Pid),
            DescribeTree(Pid, 0)
        end);
    (trees, _) -> lists:append(Collect(fun(Pid) -> DescribeTree(Pid, 0) end, FindRoots()))
end,
(fun Serve({Counts, Waited} = Suspensions) ->
    receive
        {request, Number, Request} ->
            [put(Key, Value) || {Key, Value} <- [{silent, []}, {printed, 0}, {described, 0}]],
            Words = 16777216 + 20 * erlang:system_info(process_count),
            process_flag(max_heap_size, #{size => Words, kill => true, error_logger => false}),
            Answer = try {ok, Handle(Request, Suspensions)} catch throw:Why -> {error, Why} end,
            Send([{Number, Answer}]),
            Next = case {Request, Answer} of
                % The system monitor reports a suspension only when it begins.
                {sample, {ok, #{processes := Processes}}} ->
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
