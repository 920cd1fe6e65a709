% Finds supervision trees and crash loops. tree.rs and measurements.rs have the types.
%
% It is given these variables:
%   CommonFile     what common.erl exports
%   KindsFile      what kinds.erl exports
%   CallbacksFile  what callbacks.erl exports
%   WaitsFile      what waits.erl exports
%   SampleFile     what sample.erl exports

#{ask := Ask, ask_each := AskEach, collect := Collect, column := Column, fold_parts := FoldParts,
  greatest := Greatest, identify := Identify, is_supervisor := IsSupervisor, millis := Millis,
  select := Select, 'try' := Try, initial_call := InitialCall, skip := Skip,
  take_skipped := TakeSkipped, in_batches := InBatches, local_pids := LocalPids, subset := Subset,
  ask_memory := AskMemory, look_up_each := LookUpEach, yield := Yield} = CommonFile,
#{kinds_of := KindsOf} = KindsFile,
#{ask_restarts := AskRestarts, callee_of := CalleeOf, fits := Fits,
  read_reply := ReadReply} = CallbacksFile,
#{describe_activity := DescribeActivity} = WaitsFile,
#{active := Active, known := Known} = SampleFile,

% The children of a supervisor are the linked processes that it has spawned. Returns their number,
% and the Most oldest.
ChildrenOf = fun(Supervisor, Most) ->
    Spec = ets:fun2ms(fun({Pid, {parent, Parent}}) when Parent =:= Supervisor -> Pid end),
    Add = fun(Part, {Count, Oldest}) ->
        Children = Select(AskEach(LocalPids(Part), parent), Spec),
        {Count + length(Children), lists:sublist(lists:sort(Children ++ Oldest), Most)}
    end,
    FoldParts(Add, {0, []}, map_get(links, Ask(Supervisor, [links])))
end,
% Returns a process and those below it, each before its children. It describes 100 children of a
% supervisor, and no more children after 5,000 processes in one request.
DescribeTree = fun DescribeTree(Pid, Depth) ->
    put(described, get(described) + 1),
    IsOne = IsSupervisor(Pid),
    Room = case get(described) < 5000 of true -> 100; false -> 0 end,
    {Count, Shown} = if IsOne -> ChildrenOf(Pid, Room); true -> {0, []} end,
    Own = maps:merge(Ask(Pid, [memory, message_queue_len]), Identify(Pid)),
    Application = case Depth =:= 0 andalso application:get_application(Pid) of
        {ok, Name} -> Name;
        _ -> nil
    end,
    [Own#{depth => Depth, is_supervisor => IsOne, children => Count,
          application => Application}
     | lists:append(Collect(fun(Child) -> DescribeTree(Child, Depth + 1) end, Shown))]
end,
% Returns the supervisors in a part of the processes. One that has over 64 MB, or may be one (see
% InitialCall), is replaced by the list that IfLarge returns for it.
SupervisorsAmong = fun(Part, IfLarge) ->
    Trapping = Select(AskEach(Part, trap_exit), ets:fun2ms(fun({Pid, {_, true}}) -> Pid end)),
    Sizes = AskMemory(Trapping),
    Small = Select(Sizes, ets:fun2ms(fun({Pid, Bytes}) when Bytes < 400000 -> Pid end)),
    Examine = fun({Pid, Bytes}) ->
        case {Try(fun() -> InitialCall(Pid) end), Bytes < 64000000} of
            {{Module, _, _}, IsModest} when Module =:= supervisor; Module =:= supervisor2 ->
                if IsModest -> [Pid]; true -> IfLarge(Pid) end;
            {{proc_lib, init_p, 5}, false} -> IfLarge(Pid);
            _ -> []
        end
    end,
    Larger = Select(Sizes, ets:fun2ms(fun({_, Bytes} = Row) when Bytes >= 400000 -> Row end)),
    Calls = lists:zip(Small, lists:map(fun proc_lib:translate_initial_call/1, Small)),
    Select(Calls, ets:fun2ms(fun({Pid, {supervisor, _, _}}) -> Pid;
                                ({Pid, {supervisor2, _, _}}) -> Pid
                             end)) ++ lists:append(Collect(Examine, Larger))
end,
% Returns the supervisors that no supervisor has spawned. It refuses more than would fit an answer.
FindRoots = fun() ->
    Among = fun(Part) -> SupervisorsAmong(Part, fun(Pid) -> [Pid] end) end,
    Add = fun(Part, Found) ->
        Pairs = Select(AskEach(Among(Part), parent),
                       ets:fun2ms(fun({Pid, {_, Parent}}) -> {Pid, Parent} end)),
        IsAbove = maps:from_keys(Among(lists:usort(LocalPids(Column(2, Pairs)))), true),
        length(Found) > 100000 andalso error(too_many_supervision_trees),
        Spec = ets:fun2ms(fun({Pid, Parent}) when not is_map_key(Parent, IsAbove) -> Pid end),
        Select(Pairs, Spec) ++ Found
    end,
    lists:sort(FoldParts(Add, [], processes()))
end,

% Asks 20 supervisors at a time, because one in a child's `init` answers only after that, and asks
% no further one after six seconds. Returns {Pid, Restarts} of those in a crash loop, {Pid,
% unreadable} of those with an unknown kind of state, and those that have not answered within six
% seconds.
AskSupervisors = fun(Supervisors, Since) ->
    % From OTP 26 on, a supervisor would load this module itself, and collect its garbage for that.
    sys:module_info(module),
    {Tag, Deadline} = {make_ref(), Millis() + 6000},
    (fun
        Await(Loops, Open, [Pid | Rest], Timer) when map_size(Open) < 20 ->
            case Millis() < Deadline of
                true ->
                    AskRestarts(Pid, {Tag, Pid}, Since),
                    erlang:cancel_timer(Timer),
                    Await(Loops, Open#{Pid => monitor(process, Pid)}, Rest,
                          erlang:start_timer(6000, self(), Tag));
                false -> Await(Loops, Open, Skip(many_supervisors), Timer)
            end;
        Await(Loops, Open, [], _) when map_size(Open) =:= 0 -> {Loops, []};
        Await(Loops, Open, Rest, Timer) ->
            Yield(),
            receive
                {{Tag, Pid}, Reply} when is_map_key(Pid, Open) ->
                    demonitor(map_get(Pid, Open), [flush]),
                    Restarts = try ReadReply(Reply) catch error:_ -> unreadable end,
                    Found = [{Pid, Restarts} || Restarts =/= nil],
                    Await(Found ++ Loops, maps:remove(Pid, Open), Rest, Timer);
                {'DOWN', _, _, Pid, _} -> Await(Loops, maps:remove(Pid, Open), Rest, Timer);
                {timeout, Timer, _} ->
                    Rest =/= [] andalso Skip(many_supervisors),
                    lists:foreach(fun erlang:demonitor/1, maps:values(Open)),
                    {Loops, maps:keys(Open)}
            end
    end)([], #{}, Supervisors, make_ref())
end,
IsShort = fun(Term) -> Fits(Term, 200, each_map) andalso erlang:external_size(Term) < 200 end,
% Returns {Name, Pid} of the children that are not as old as the previous sample.
NewChildren = fun(Children) ->
    Spec = ets:fun2ms(fun({Child, []}) -> Child; ({Child, [{_, _, _, new}]}) -> Child end),
    Add = fun(Part, Found) ->
        Rows = lists:zip(Part, LookUpEach(Known, Column(2, Part))),
        lists:sublist(Found ++ Select(Rows, Spec), 20)
    end,
    [{case Try(fun() -> element(2, process_info(Pid, registered_name)) end) of
          nil -> case IsShort(Id) of true -> [Id]; false -> nil end;
          Name -> Name
      end, Pid} || {Id, Pid} <- FoldParts(Add, [], Children)]
end,
% A supervisor may restart the siblings of a child, too. The first one to exit is the cause. Returns
% it and its reason, or `missed` if all have exited too early.
AwaitExit = fun(Children, Deadline) ->
    Monitors = maps:from_list([{monitor(process, Pid), Child}
                               || {_, Pid} = Child <- Children, is_pid(Pid)]),
    Timer = erlang:start_timer(max(0, Deadline - Millis()), self(), exit),
    Exited = (fun
        Await(Open) when map_size(Open) =:= 0 -> missed;
        Await(Open) ->
            receive
                {'DOWN', Monitor, _, _, Why} when is_map_key(Monitor, Open), Why =/= noproc,
                                                  Why =/= shutdown ->
                    {[map_get(Monitor, Open)], [Why]};
                {'DOWN', Monitor, _, _, _} -> Await(maps:remove(Monitor, Open));
                {timeout, Timer, _} -> {Children, []}
            end
    end)(Monitors),
    [demonitor(Monitor, [flush]) || Monitor <- maps:keys(Monitors)],
    Exited
end,
DescribeCrashLoop = fun({Supervisor, {Count, Seconds, First}}, Since, Deadline) ->
    Watch = fun Watch(Children, Tries) ->
        Named = NewChildren(Children),
        % A child that fails in `init` has no pid, but its id is usually its module.
        Kinds = Column(1, KindsOf([Supervisor | LocalPids(Column(2, Named))]))
            ++ [{Id, init, 1} || {[Id], _} <- Named, is_atom(Id)],
        case AwaitExit(Named, Deadline) of
            missed ->
                Again = Tries > 0 andalso Millis() < Deadline,
                case Again andalso AskSupervisors([Supervisor], Since) of
                    {[{_, {_, _, Later}}], _} -> Watch(Later, Tries - 1);
                    _ -> {{Named, []}, Kinds}
                end;
            Seen -> {Seen, Kinds}
        end
    end,
    % The loop is reported even if its child cannot be named.
    {{Exited, Reasons}, Restarted} = try Watch(First, 3) catch error:_ -> {{[], []}, []} end,
    #{supervisor => Identify(Supervisor), restarts => Count, seconds => Seconds,
      reason => lists:filter(IsShort, Reasons),
      callee => CalleeOf(hd(Reasons ++ [nil])), kinds => lists:usort(Restarted),
      children => lists:usort([Name || {Name, _} <- Exited])}
end,

% Returns the parent of more than half of the processes that are new in the last sample, or fails.
FindSpawner = fun() ->
    Spec = ets:fun2ms(fun({Pid, {_, Parent}}) when is_pid(Parent) -> {Pid, Parent} end),
    New = {Known, ets:fun2ms(fun({Pid, _, _, new}) -> Pid end)},
    {Some, _} = Subset(2000, fun(Part) -> Select(AskEach(Part, parent), Spec) end, [New]),
    Parents = lists:sort(maps:values(Some)),
    Middle = lists:nth(length(Parents) div 2 + 1, Parents),
    Same = Select(Parents, ets:fun2ms(fun(Parent) when Parent =:= Middle -> Parent end)),
    true = 2 * length(Same) > length(Parents),
    Identify(Middle)
end,
% Examines the 1,000 supervisors that have worked most between the last two samples, which began
% Seconds ago. A restart is much more work than a start, because it is logged.
FindRestarts = fun(Seconds) ->
    Since = erlang:monotonic_time(second) - Seconds,
    Work = ets:fun2ms(fun({Pid, Now, _, new}) -> {Pid, Now};
                         ({Pid, Now, _, Before}) -> {Pid, Now - Before}
                      end),
    Add = fun(Part, Top) ->
        Found = SupervisorsAmong(Part, fun(_) -> Skip(large_supervisors) end),
        Greatest(1001, 2, Select(lists:append(LookUpEach(Known, Found)), Work) ++ Top)
    end,
    Busiest = Column(1, FoldParts(Add, [], Active(50))),
    length(Busiest) > 1000 andalso Skip(many_supervisors),
    {Answers, Stuck} = AskSupervisors(lists:sublist(Busiest, 1000), Since),
    {Unreadable, Loops} = lists:partition(fun({_, Answer}) -> Answer =:= unreadable end, Answers),
    Deadline = Millis() + 3000,
    Describe = fun(Loop) -> DescribeCrashLoop(Loop, Since, Deadline) end,
    Restarts = #{
        spawner => Try(FindSpawner), crash_loops => Collect(Describe, Greatest(5, 2, Loops)),
        unreadable => [Identify(Pid) || {Pid, _} <- lists:sublist(Unreadable, 5)],
        stuck => InBatches(DescribeActivity, lists:sublist(Stuck, 5))
    },
    Restarts#{skipped => TakeSkipped()}
end,

#{describe_tree => DescribeTree, find_restarts => FindRestarts, find_roots => FindRoots}.
