% ReadInventory() returns the names of what runs on the node, so that a later comparison can tell
% what has stopped. inventory.rs has the type.
%
% It is given these variables:
%   CommonFile  what common.erl exports
%   KindsFile   what kinds.erl exports
%   SampleFile  what sample.erl exports

#{ask := Ask, ask_each := AskEach, ask_memory := AskMemory, collect := Collect, column := Column,
  each := Each, existing := Existing, local_pids := LocalPids, look_up_each := LookUpEach,
  select := Select} = CommonFile,
#{kinds_of := KindsOf, last_kinds := LastKinds} = KindsFile,
#{known := Known} = SampleFile,

% Returns {Kind, whether the process is older than the previous sample} for up to 200 children of a
% supervisor, and whether these are all. Each link takes some memory outside of the heap.
ChildKinds = fun(Supervisor) ->
    #{total_heap_size := Words} = Ask(Supervisor, [total_heap_size]),
    Bytes = Existing(proplists:get_value(Supervisor, AskMemory([Supervisor]))),
    IsSmall = Bytes - Words * erlang:system_info(wordsize) < 1000000,
    Links = if IsSmall -> map_get(links, Ask(Supervisor, [links])); true -> [] end,
    Pairs = KindsOf(Select(AskEach(LocalPids(lists:sublist(Links, 201)), parent), ets:fun2ms(
        fun({Pid, {_, Parent}}) when Parent =:= Supervisor -> Pid end))),
    Kinds = Select(lists:zip(Pairs, LookUpEach(Known, Column(2, Pairs))), ets:fun2ms(fun
        ({{Kind, _}, [{_, _, _, Before}]}) -> {Kind, Before =/= new};
        ({{Kind, _}, []}) -> {Kind, false}
    end)),
    {lists:usort(Kinds), IsSmall andalso length(Links) =< 201}
end,
Supervisors = fun(Pairs) ->
    Select(Pairs, ets:fun2ms(fun
        ({{supervisor, _, _}, _} = Pair) -> Pair;
        ({{labelled, {supervisor, _, _}, _}, _} = Pair) -> Pair
    end))
end,
% Returns {Name, Pid} of up to 200 supervisors. Those without a name go by their kind, so they are
% listed only if all of them are.
FindSupervisors = fun(Names) ->
    Pids = LocalPids(lists:map(fun erlang:whereis/1, Names)),
    Found = Column(2, Supervisors(KindsOf(Pids))),
    Named = Select(lists:zip(Each(fun erlang:process_info/2, Found, registered_name), Found),
                   ets:fun2ms(fun({{_, Name}, Pid}) -> {Name, Pid} end)),
    IsNamed = maps:from_keys(Found, true),
    Others = Select(Supervisors(LastKinds()), ets:fun2ms(
        fun({_, Pid} = Pair) when not is_map_key(Pid, IsNamed) -> Pair end)),
    HasAll = length(LastKinds()) >= 0.9 * ets:info(Known, size),
    case HasAll andalso length(Named) + length(Others) =< 200 of
        true -> Named ++ Others;
        false -> lists:sublist(lists:sort(Named), 200)
    end
end,

ReadInventory = fun() ->
    Names = case registered() of All when length(All) =< 5000 -> All; _ -> nil end,
    Describe = fun({Name, Pid}) -> {Name, ChildKinds(Pid)} end,
    #{applications =>
          ets:select(ac_tab, ets:fun2ms(fun({{application_master, Name}, _}) -> Name end)),
      registered => Names,
      supervisors => if Names =:= nil -> []; true -> Collect(Describe, FindSupervisors(Names)) end}
end,

#{read_inventory => ReadInventory}.
