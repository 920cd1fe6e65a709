% Sums up processes by their kind: their initial call and their label. account.rs has the types.
%
% It is given these variables:
%   CommonFile     what common.erl exports
%   CallbacksFile  what callbacks.erl exports
%   StacksFile     what stacks.erl exports

#{ask_each := AskEach, ask_sizes := AskSizes, by_key := ByKey, collect := Collect, column := Column,
  each := Each, fold_parts := FoldParts, greatest := Greatest, has_keys := HasKeys,
  kind_of := KindOf, select := Select, spawners := Spawners, spread := Spread} = CommonFile,
#{with_label := WithLabel} = CallbacksFile,
#{group := DescribeGroup, innermost := Innermost, largest_groups := LargestGroups,
  origin_of := OriginOf} = StacksFile,

AddLabels = fun
    (Pairs) when not HasKeys -> Pairs;
    (Pairs) ->
        Labels = Each(fun erlang:process_info/2, Column(2, Pairs), {dictionary, '$process_label'}),
        Rows = Select(lists:zip(Pairs, Labels), ets:fun2ms(fun
            ({{Kind, Pid}, {_, Label}}) -> {{Kind, Label}, Pid};
            ({{Kind, Pid}, _}) -> {{Kind, undefined}, Pid}
        end)),
        lists:append(Collect(fun({{Kind, Label}, Pids}) ->
            lists:zip(lists:duplicate(length(Pids), WithLabel(Kind, Label)), Pids)
        end, ByKey(Rows)))
end,

% Returns {Kind, Pid} for those of Pids that live. It is KindOf for many local processes, with
% their labels.
KindsOf = fun(Pids) ->
    IsSpawner = maps:from_keys(Spawners, true),
    Apply = {erlang, apply, 2},
    Classes = ets:fun2ms(fun
        ({Pid, [{_, Call}, {_, Words}, {_, Name}]})
            when Words >= 50000; Call =:= Apply, is_atom(Name) -> {special, Pid};
        ({Pid, [{_, {Module, _, _}} | _]}) when is_map_key(Module, IsSpawner) -> {spawned, Pid};
        ({Pid, [{_, Call} | _]}) when Call =:= Apply -> {'fun', Pid};
        ({Pid, [{_, Call} | _]}) -> {known, {Call, Pid}}
    end),
    OwnFrames = ets:match_spec_compile(ets:fun2ms(
        fun({Module, Function, Arity, _}) when not is_map_key(Module, IsSpawner) ->
            {fun_in, {Module, Function, Arity}}
        end)),
    Find = fun
        Find({known, Pairs}) -> Pairs;
        Find({special, Special}) -> Collect(fun(Pid) -> {KindOf(Pid), Pid} end, Special);
        Find({spawned, Spawned}) ->
            Pairs = lists:zip(lists:map(fun proc_lib:translate_initial_call/1, Spawned), Spawned),
            Funs = Select(Pairs, ets:fun2ms(fun({Call, Pid}) when Call =:= Apply -> Pid end)),
            Select(Pairs, ets:fun2ms(fun({Call, _} = Pair) when Call =/= Apply -> Pair end))
                ++ Find({'fun', Funs});
        Find({'fun', Funs}) ->
            Unknown = {erlang, apply, 2, []},
            Spec = ets:fun2ms(fun({Pid, {_, Stack}}) -> {Pid, [Unknown | Stack]} end),
            {Alive, Stacks} = lists:unzip(Select(AskEach(Funs, current_stacktrace), Spec)),
            Own = Each(fun ets:match_spec_run/2, Stacks, OwnFrames),
            lists:zip(lists:map(fun lists:last/1, Own), Alive)
    end,
    Add = fun(Part, Found) ->
        Answers = AskSizes(Part, [initial_call, total_heap_size, registered_name]),
        AddLabels(lists:flatmap(Find, ByKey(Select(Answers, Classes)))) ++ Found
    end,
    FoldParts(Add, [], Pids)
end,

% Returns the largest kinds among Pids, which stand for Count processes. A process may occur several
% times. It reads about 200 of them.
GroupByKind = fun(Pids, Count) ->
    Some = Spread(200, Pids),
    LargestGroups(KindsOf(Some), Count / max(1, length(Some)))
end,

Swap = fun(Pairs) -> Select(Pairs, ets:fun2ms(fun({Left, Right}) -> {Right, Left} end)) end,
% Returns {Kind, Pid} for the processes that the last sample has summed up.
LastKinds = fun() -> Swap(maps:to_list(get(kinds))) end,
% Does the same as KindsOf, but asks only the processes that the previous call did not have. On a
% busy node, each question waits until the scheduler of that process is free.
put(kinds, #{}),
RememberedKinds = fun(Pids) ->
    Earlier = maps:with(Pids, get(kinds)),
    All = maps:merge(Earlier, maps:from_list(Swap(KindsOf(Pids -- maps:keys(Earlier))))),
    put(kinds, All),
    LastKinds()
end,

% Returns whether a kind is code of OTP or Elixir. If it is only a name, its stack must tell.
IsPlatform = fun
    IsPlatform({labelled, Kind, _}, Stack) -> IsPlatform(Kind, Stack);
    IsPlatform({fun_in, Function}, Stack) -> IsPlatform(Function, Stack);
    IsPlatform({Module, _, _}, _) -> OriginOf(Module) =:= platform;
    IsPlatform(_, Stack) -> lists:all(fun({Function, _}) -> IsPlatform(Function, []) end, Stack)
end,
% Returns the kinds that lead by number, memory, binaries or reductions. Each row is {Pid, the
% number of processes that it stands for, bytes, bytes of binaries, reductions, messages}.
SumKinds = fun(Rows) ->
    ByPid = maps:from_list(lists:zip(Column(1, Rows), Rows)),
    Weighed = fun(At) -> ets:fun2ms(fun(Row) -> element(2, Row) * element(At, Row) end) end,
    Specs = [ets:fun2ms(fun(Row) -> element(2, Row) end) | lists:map(Weighed, [3, 4, 5, 6])],
    Columns = lists:map(fun ets:match_spec_compile/1, Specs),
    Sum = fun({Kind, Pids}) ->
        Members = maps:values(maps:with(Pids, ByPid)),
        Sums = lists:zipwith(fun ets:match_spec_run/2, lists:duplicate(5, Members), Columns),
        list_to_tuple([Kind, Members | lists:map(fun lists:sum/1, Sums)])
    end,
    Kinds = Collect(Sum, ByKey(RememberedKinds(maps:keys(ByPid)))),
    Leading = lists:ukeysort(1, lists:append([Greatest(20, At, Kinds) || At <- [3, 4, 5, 6]])),
    WithoutBacktrace = fun(_, Stack) -> Innermost(own, Stack) end,
    Describe = fun({Kind, Members, Count, Bytes, Binaries, Reductions, Messages}) ->
        % The example is the busiest process of a busy kind, and otherwise the largest.
        [Example] = Greatest(1, if Reductions > 1000000 -> 5; true -> 3 end, Members),
        Group = DescribeGroup(Kind, Count, element(1, Example), WithoutBacktrace),
        #{group => Group, memory => Bytes, binaries => Binaries,
          reductions => Reductions, messages => Messages,
          busiest => Column(1, Greatest(5, 5, Members)),
          is_platform => IsPlatform(Kind, map_get(stack, Group))}
    end,
    Collect(Describe, Leading)
end,

#{group_by_kind => GroupByKind, kinds_of => KindsOf, last_kinds => LastKinds,
  sum_kinds => SumKinds}.
