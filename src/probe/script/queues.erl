% Finds the servers and locks that processes wait for, and who holds them. account.rs has the type.
%
% It is given these variables:
%   CommonFile  what common.erl exports
%   KindsFile   what kinds.erl exports
%   WaitsFile   what waits.erl exports

#{ask := Ask, ask_each := AskEach, by_key := ByKey, call_on := CallOn, collect := Collect,
  column := Column, each := Each, fold_parts := FoldParts, greatest := Greatest,
  identify := Identify, initial_call := InitialCall, local_pids := LocalPids, select := Select,
  skip := Skip, spread := Spread, subset := Subset, 'try' := Try, in_batches := InBatches,
  with_few_links := WithFewLinks, within := Within} = CommonFile,
#{group_by_kind := GroupByKind} = KindsFile,
#{describe_activity := DescribeActivity, queue_kinds := QueueKinds} = WaitsFile,

% The question for its function wakes a process, which costs much more than that for the size of
% its stack. So on a large node, this leaves out those whose stack has no room for a call, and those
% of proc_lib with just the stack of an idle gen_server or supervisor. These differ since OTP 28.
MayWait = fun(Pids) ->
    Idle = maps:from_list([{Words, true} || Name <- [file_server_2, kernel_sup],
                                            {_, Words} <- [catch process_info(whereis(Name),
                                                                              stack_size)],
                                            Words < 12]),
    case erlang:system_info(process_count) < 10000 of
        true -> Pids;
        false ->
            Select(AskEach(Pids, [stack_size, initial_call]), ets:fun2ms(
                fun({Pid, [{_, Words}, {_, {Module, _, _}}]})
                        when Words > 2, not is_map_key(Words, Idle) orelse Module =/= proc_lib ->
                    Pid
                end))
    end
end,
% Returns a subset of the processes that wait for another one or for a lock of `global`, each with
% its function.
FindWaiting = fun(Sources) ->
    Spec = ets:fun2ms(
        fun({Pid, {_, Function}}) when is_map_key(Function, QueueKinds) -> {Pid, Function} end),
    Subset(20000, fun(Part) -> Select(AskEach(MayWait(Part), current_function), Spec) end, Sources)
end,

% Returns {Server, Callers, Count}. A caller with several monitors must be examined by itself, so
% ten of those stand for all.
CallersByServer = fun(Callers) ->
    Spec = ets:fun2ms(fun({Pid, {_, [{process, Server}]}}) -> {Server, Pid};
                         ({Pid, {_, [_, _ | _]}}) -> {several, Pid}
                      end),
    Add = fun(Part, Found) -> Select(AskEach(WithFewLinks(Part), monitors), Spec) ++ Found end,
    Pairs = FoldParts(Add, [], Callers),
    Several = proplists:get_all_values(several, Pairs),
    Some = lists:sublist(Spread(10, Several), 10),
    Activities = InBatches(DescribeActivity, [Pid || length(Several) > 1, Pid <- Some]),
    Examined = ByKey([{Callee, Pid} || #{id := Pid, wait := #{callee := Callee}} <- Activities]),
    % Only a server that two of the ten wait for is likely to have more of their kind.
    Weigh = fun([_]) -> 1; (Pids) -> length(Pids) * length(Several) div length(Some) end,
    Local = fun({Name, Node}) when Node =:= node() -> whereis(Name); (Id) -> Id end,
    {Servers, Lists} = lists:unzip(ByKey(Pairs)),
    Counted = lists:zip3(Servers, Lists, lists:map(fun erlang:length/1, Lists)),
    All = [{Local(Server), {Pids, Count}}
           || {Server, Pids, Count} <- Greatest(20, 3, Counted)
                  ++ [{Callee, Its, Weigh(Its)} || {Callee, Its} <- Examined]],
    [{Server, lists:append(Pids), lists:sum(Counts)}
     || {Server, Parts} <- ByKey(All), is_pid(Server) orelse is_tuple(Server),
        {Pids, Counts} <- [lists:unzip(Parts)]]
end,

% A pool lends a table of which it stays the heir, as DBConnection does, or monitors the borrower,
% as poolboy does. Heirs is what FindHeirs returns.
HoldersOf = fun(Server, Heirs, Waiting) ->
    Owners = [Holder || Holder <- proplists:get_all_values(Server, Heirs), Holder =/= Server],
    case Owners =:= [] andalso WithFewLinks([Server]) =/= [] of
        true ->
            #{monitored_by := Watchers, monitors := Monitors} =
                Ask(Server, [monitored_by, monitors]),
            lists:usort(LocalPids(Column(2, Monitors))) -- (Watchers ++ Waiting);
        false -> Owners
    end
end,
% Returns {Heir, Owner} for up to 5,000 tables whose heir is one of Servers.
FindHeirs = fun(Servers) ->
    IsWanted = maps:from_keys(Servers, true),
    Spec = ets:fun2ms(fun({Heir, _} = Pair) when is_map_key(Heir, IsWanted) -> Pair end),
    Add = fun(Part, Found) ->
        [Heirs, Owners] = [Each(fun ets:info/2, Part, Key) || Key <- [heir, owner]],
        lists:sublist(Select(lists:zip(Heirs, Owners), Spec) ++ Found, 5000)
    end,
    FoldParts(Add, [], ets:all())
end,

% Some of the callers are watched, to tell how long they wait. A lease is one use of a lock, or the
% pid of a borrower.
Queue = fun(Callers, Count, Holders) ->
    Local = LocalPids(Holders),
    #{server => nil, initial_call => nil, lock => nil, leases => [], count => Count,
      is_heir => false,
      callers => GroupByKind(Callers, Count), watched => lists:sublist(Spread(10, Callers), 10),
      holders => GroupByKind(Local, length(Local)),
      remote_holders => lists:sublist(Holders -- Local, 3)}
end,
ServerQueues = fun(Waiting, Step) ->
    Calls = maps:filter(fun(_, Kind) -> Kind =:= call end, QueueKinds),
    Callers = Select(Waiting, ets:fun2ms(
        fun({Pid, Function}) when is_map_key(Function, Calls) -> Pid end)),
    Longest = [{Server, Pids, Count * Step}
               || {Server, Pids, Count} <- Greatest(8, 3, CallersByServer(Callers)), Count > 1],
    Heirs = if Longest =:= [] -> []; true -> FindHeirs(Column(1, Longest)) end,
    Describe = fun
        ({Server, Pids, Count}) when node(Server) =:= node() ->
            % A server that has read most of the calls has put off its replies.
            #{message_queue_len := Unread} = Ask(Server, [message_queue_len]),
            Holders = if 2 * Unread < Count -> HoldersOf(Server, Heirs, Pids); true -> [] end,
            (Queue(Pids, Count, Holders))#{server := Identify(Server),
                                           initial_call := InitialCall(Server),
                                           is_heir := lists:keymember(Server, 1, Heirs),
                                           leases := lists:sublist(lists:sort(Holders), 100)};
        ({Server, Pids, Count}) ->
            (Queue(Pids, Count, []))#{server := #{id => Server, name => nil}}
    end,
    Collect(Describe, Longest)
end,

% A process that is refused a lock of `global` sleeps and tries again, so nothing tells which lock
% it wants, and that lock may be free at this moment.
GlobalQueue = fun(Waiting, Step) ->
    case Select(Waiting, ets:fun2ms(fun({Pid, {global, _, _}}) -> Pid end)) of
        [] -> [];
        Callers ->
            Leases = case ets:select(global_locks, ets:fun2ms(fun({_, _, Its}) -> Its end), 100) of
                {Locks, _} -> lists:append(Locks);
                '$end_of_table' -> []
            end,
            Found = Queue(Callers, Step * length(Callers), lists:usort(Column(1, Leases))),
            [Found#{lock := global, leases := Leases}]
    end
end,
% A transaction waits in the locker's queue, or sleeps without locks before it tries again. Returns
% a list of one queue or none, or `silent`.
MnesiaQueue = fun() ->
    Many = 20000,
    Read = fun() ->
        [Held, Queued, All] =
            lists:map(fun mnesia:system_info/1, [held_locks, lock_queue, transactions]),
        {Held, lists:sublist(Queued, Many), lists:sublist(All, Many), length(All)}
    end,
    Locks = ets:info(mnesia_held_locks, size),
    case is_integer(Locks) andalso Locks > 0 andalso (Locks > Many orelse Within(2000, [], Read)) of
        false -> [];
        {Held, Queued, Transactions, Total} ->
            Holding = lists:usort(Column(3, Held)) -- lists:usort(Column(4, Queued)),
            Holders = lists:usort(Column(3, Holding)),
            Others = LocalPids(lists:usort(Column(2, Transactions)) -- Holders),
            Some = Spread(1000, Others),
            Callers = Select(AskEach(Some, current_stacktrace), ets:fun2ms(fun
                ({Pid, {_, [{mnesia_locker, _, _, _} | _]}}) -> Pid;
                ({Pid, {_, [_, {mnesia_tm, restart, _, _} | _]}}) -> Pid
            end)),
            [(Queue(Callers, round(length(Callers) * Weight), Holders))#{
                 lock := mnesia, leases := lists:sublist(Holding, 100)}
             || Callers =/= [],
                Weight <- [length(Others) / length(Some) * Total / length(Transactions)]];
        _ -> silent
    end
end,

% Returns the members of Mnesia's cluster with which this node does not replicate, or fails.
MnesiaStopped = fun() ->
    Running = ets:lookup_element(mnesia_gvar, {current, db_nodes}, 2),
    yes = mnesia:system_info(is_running),
    mnesia:system_info(db_nodes) -- Running
end,
% Returns the members of Mnesia's cluster that are connected and run Mnesia, but apart from us.
MnesiaApart = fun() ->
    IfRunning = fun(Node) ->
        [Node || lists:member(Node, nodes()),
                 (catch CallOn(Node, mnesia, system_info, [is_running])) =:= yes]
    end,
    lists:append(InBatches(IfRunning, MnesiaStopped()))
end,

% Waiting is what FindWaiting has returned.
ReadQueues = fun({Functions, Step}) ->
    Step > 1 andalso Skip(short_queues),
    Waiting = maps:to_list(Functions),
    Readers = [fun() -> GlobalQueue(Waiting, Step) end, MnesiaQueue],
    Locks = Collect(fun(Read) -> Read() end, Readers),
    #{queues => lists:append(Locks -- [silent]) ++ ServerQueues(Waiting, Step),
      is_mnesia_silent => lists:member(silent, Locks), mnesia_apart => Try(MnesiaApart),
      mnesia_stopped => Try(MnesiaStopped)}
end,

#{find_waiting => FindWaiting, may_wait => MayWait, read_queues => ReadQueues}.
