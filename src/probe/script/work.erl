% Look(IsFirst) returns a sample of the processes that are in the middle of work: they run, or they
% wait for a socket, a port or another node. work.rs has the type.
%
% It is given these variables:
%   CommonFile  what common.erl exports
%   StacksFile  what stacks.erl exports
%   KindsFile   what kinds.erl exports
%   WaitsFile   what waits.erl exports
%   QueuesFile  what queues.erl exports
%   SampleFile  what sample.erl exports
%   Guard       the pid of the job's guard

#{add_to_subset := AddToSubset, ask_each := AskEach, by_key := ByKey, collect := Collect,
  column := Column, each := Each, fold_parts := FoldParts, frames := Frames, greatest := Greatest,
  identify := Identify, is_probe := IsProbe, select := Select, spawners := Spawners,
  subset := Subset, 'try' := Try, look_up_each := LookUpEach, with_few_links := WithFewLinks,
  yield := Yield} = CommonFile,
#{innermost := Innermost, own_frame := OwnFrame} = StacksFile,
#{kinds_of := KindsOf} = KindsFile,
#{describe_wait := DescribeWait} = WaitsFile,
#{may_wait := MayWait} = QueuesFile,
#{known := Known} = SampleFile,

% What a process waits for in a function of these modules,
Outside = #{prim_inet => socket, socket => socket, httpc => socket, os => port,
            'Elixir.System' => port, inet_gethost_native => port, erpc => node},
% unless it waits for new work there.
Idle = maps:from_keys([accept, accept0, accept_deadline, recvfrom, recvfrom0, recvfrom_deadline,
                       main_loop], true),
% These modules wait for a socket by calling the process that owns it.
Sockets = maps:from_keys([ssl, ssl_gen_statem, tls_sender, gen_tcp_socket], true),
Loops = maps:from_keys([gen_server, gen_statem, gen_event, proc_lib], true),

% Returns {Pid, {what it waits for, its stack}} for those of Pids that wait for something outside.
Classify = fun(Pids) ->
    Stacks = AskEach(Pids, current_stacktrace),
    Found = Select(Stacks, ets:fun2ms(fun
        ({Pid, {_, Stack}}) when is_map_key(element(1, hd(Stack)), Outside),
                                 not is_map_key(element(2, hd(Stack)), Idle) ->
            {Pid, {map_get(element(1, hd(Stack)), Outside), Stack}};
        ({Pid, {_, Stack}}) when element(1, hd(Stack)) =:= gen,
                                 is_map_key(element(1, hd(tl(tl(Stack)))), Sockets) ->
            {Pid, {socket, Stack}}
    end)),
    Calls = maps:from_list(Select(Stacks, ets:fun2ms(
        fun({Pid, {_, Stack}}) when element(2, hd(Stack)) =:= do_call -> {Pid, Stack} end))),
    {Callers, TheirStacks} =
        lists:unzip(maps:to_list(maps:with(WithFewLinks(maps:keys(Calls)), Calls))),
    Found ++ Select(lists:zip(AskEach(Callers, monitors), TheirStacks), ets:fun2ms(
        fun({{Pid, {_, [{process, Server}]}}, Stack})
                when is_pid(Server), node(Server) =/= node(); element(2, Server) =/= node() ->
            {Pid, {node, Stack}}
        end))
end,
% Returns a subset of all processes that may wait for something outside. It wakes them, so later
% looks ask only these and the processes that have run since.
FindWaiters = fun(Pids) ->
    Spec = ets:fun2ms(
        fun({Pid, {_, {Module, Function, _}}})
                when is_map_key(Module, Outside), not is_map_key(Function, Idle); Module =:= gen ->
            {Pid, true}
        end),
    Subset(2000, fun(Part) -> Select(AskEach(MayWait(Part), current_function), Spec) end, [Pids])
end,
% Returns a subset of the processes that run, with their stacks and reductions, and one of those
% that have run since the last sample. Our own questions cost a process a few reductions.
Scan = fun(Pids) ->
    Stacks = fun(Ready) ->
        Select(AskEach(Ready, [current_stacktrace, reductions]), ets:fun2ms(
            fun({Pid, [{_, Stack}, {_, Done}]}) when not is_map_key(element(1, hd(Stack)), Loops) ->
                {Pid, {Stack, Done}}
            end))
    end,
    Add = fun(Part, {Running, Moved}) ->
        Infos = Each(fun erlang:process_info/2, Part, [status, reductions]),
        Classes = maps:from_list(ByKey(Select(lists:zip3(Part, LookUpEach(Known, Part), Infos),
            ets:fun2ms(fun
                ({Pid, _, [{_, Status}, _]}) when Status =/= waiting, Status =/= suspended ->
                    {ready, Pid};
                ({Pid, [], [_, _]}) -> {moved, Pid};
                ({Pid, [{_, Before, _, _}], [_, {_, Now}]}) when Now - Before > 50 -> {moved, Pid}
            end)))),
        {AddToSubset(20, Stacks, maps:get(ready, Classes, []), Running),
         AddToSubset(1000, fun(Some) -> lists:zip(Some, Some) end, maps:get(moved, Classes, []),
                     Moved)}
    end,
    % A short task would have exited before its turn, so the processes that are new come first.
    Newest = get(newest),
    New = Select(Pids, ets:fun2ms(fun(Pid) when Pid > Newest -> Pid end)),
    First = FoldParts(Add, {{#{}, 1}, {#{}, 1}}, New),
    put(newest, lists:max([Newest | New])),
    FoldParts(Add, First, Select(Pids, ets:fun2ms(fun(Pid) when Pid =< Newest -> Pid end)))
end,
% Returns {Pid, State, Stack, Weight} for three processes of each of the ten most frequent stacks.
% Rows is {{State, Stack}, {Pid, Weight}}. The oldest are taken, so each look has the same ones.
Represent = fun(Rows) ->
    Sums = [{Key, Members, lists:sum(Column(2, Members))} || {Key, Members} <- ByKey(Rows)],
    [{Pid, State, Stack, Sum / length(Some)}
     || {{State, Stack}, Members, Sum} <- Greatest(10, 3, Sums),
        Some <- [lists:sublist(lists:sort(Members), 3)], {Pid, _} <- Some]
end,
PeerOf = fun(Pid) ->
    case map_get(callee, DescribeWait(Pid)) of
        {_, Node} -> Node;
        Callee -> node(Callee)
    end
end,
Describe = fun(Pid, State, Stack) ->
    Inner = Frames(Stack),
    Own = OwnFrame(Pid, Inner),
    {Function, _} = hd([Frame || Frame <- [Own, Innermost(library, Inner), hd(Inner)],
                                 Frame =/= nil]),
    % A short task may have exited by now, and left only its stack.
    Outer = [{fun_in, One} || {{Module, _, _} = One, _} <- Inner,
                              not lists:member(Module, Spawners)],
    Kind = hd(Column(1, KindsOf([Pid])) ++ lists:reverse(Outer) ++ [unknown]),
    #{function => Function, state => State,
      peer => if State =:= node -> Try(fun() -> PeerOf(Pid) end); true -> nil end,
      group => #{name => Kind, count => 1, example => Identify(Pid), stack => Inner,
                 own_frame => Own}}
end,

% The dictionary has:
%   waiters    the subset of FindWaiters, without those that have gone on
%   looked_at  the description of each {Pid, Stack} of the previous look
%   newest     the greatest pid of the looks so far
%   running    {Pid, Weight} of the last 500 running processes since the previous sample
put(running, []),
put(newest, self()),
Look = fun(IsFirst) ->
    % A pause must not come between listing the processes and asking the new ones.
    Yield(),
    Pids = processes() -- [self(), Guard, get(watcher)],
    {{Running, RunningStep}, {Moved, MovedStep}} = Scan(Pids),
    IsFirst andalso begin put(waiters, FindWaiters(Pids)), put(looked_at, #{}) end,
    {Waiters, WaitersStep} = get(waiters),
    Weigh = fun(Pairs, Step) ->
        Select(Pairs, ets:fun2ms(
            fun({Pid, Key}) when not is_map_key(Pid, Running) -> {Key, {Pid, Step}} end))
    end,
    Still = Classify(maps:keys(Waiters)),
    put(waiters, {maps:from_list(Still), WaitersStep}),
    Others = Classify(maps:keys(maps:without(maps:keys(Waiters), Moved))),
    Ready = [{Pid, running, Stack, RunningStep}
             || {Pid, {Stack, _}} <- maps:to_list(Running), not IsProbe(Pid)],
    Seen = [{Pid, Weight} || {Pid, _, _, Weight} <- Ready],
    put(running, lists:sublist(Seen ++ get(running), 500)),
    Earlier = put(looked_at, #{}),
    Found = Collect(fun({Pid, State, Stack, Weight}) ->
        Description = case Earlier of
            #{{Pid, Stack} := #{state := State} = Same} -> Same;
            _ -> Describe(Pid, State, Stack)
        end,
        put(looked_at, (get(looked_at))#{{Pid, Stack} => Description}),
        Done = case {Running, ets:member(Known, Pid)} of
            {#{Pid := {_, Reductions}}, false} -> Reductions;
            _ -> 0
        end,
        Description#{weight => float(Weight), new_reductions => Done}
    end, Ready ++ Represent(Weigh(Still, WaitersStep) ++ Weigh(Others, MovedStep))),
    % The processes that we have woken must not count in the run queues of the next request.
    erlang:statistics(total_run_queue_lengths) > 0 andalso timer:sleep(5),
    Found
end,
% Returns the share of the running processes in the looks that the last sample has not found, or
% nil if fewer than four were seen.
TakeExitedShare = fun() ->
    case put(running, []) of
        [_, _, _, _ | _] = Seen ->
            Exited = [Weight || {Pid, Weight} <- Seen, not ets:member(Known, Pid)],
            lists:sum(Exited) / lists:sum(Column(2, Seen));
        _ -> nil
    end
end,

#{look => Look, take_exited_share => TakeExitedShare}.
