% The functions that the other files share.
%
% Evaluated code is slow. Only compiled functions and match specifications run for each process.
% scripts/parse-erlang.escript replaces each ets:fun2ms/1 with its match specification.
%
% No list of the scripts grows with the node, except those that the VM returns whole, such as
% `processes()` or the links of one process. `FoldParts` reads these 1,000 at a time. A result keeps
% the greatest entries, or a `Subset` that is chosen by hash, and `Skip` notes what is missing.
%
% Some questions grow with the process that is asked, such as `memory`. Ask them through `Ask`,
% `AskSizes` or `AskMemory`, and copy links or monitors only after `WithFewLinks`.
%
% A trace session must never lose its last handle, or OTP 28 and 29 can crash. A script gives the
% session to the job's guard before it enables anything.
%
% Asking changes the answer. Some items of `process_info/2` wake a process and cost it a reduction.
% The judges allow for that in named constants, which a new question may have to raise.
%
% It is given this variable:
%   OnExit  sets the fun that the guard calls at the end

% On an overloaded node, each process_info/2 at normal priority would wait for the whole run queue.
% So this process has high priority, and Yield() lets the others run after each 2 ms of work.
process_flag(priority, high),
Millis = fun() -> erlang:monotonic_time(millisecond) end,
put(yielded, Millis()),
Yield = fun() ->
    Millis() - get(yielded) >= 2 andalso begin
        erlang:statistics(total_run_queue_lengths) > 0 andalso timer:sleep(1),
        put(yielded, Millis())
    end
end,

Try = fun(Get) -> try Get() catch _:_ -> nil end end,
% Sets the fun that the guard calls at the end for Key. OnExit has room for only one.
put(at_exit, #{}),
AtExit = fun(Key, Fun) ->
    put(at_exit, (get(at_exit))#{Key => Fun}),
    Funs = maps:values(get(at_exit)),
    OnExit(fun(_) -> lists:foreach(Try, Funs) end)
end,
% Notes that a part was left out, unless a helper calls it. Skipped in sample.rs lists the parts.
put(skipped, []),
Skip = fun(Part) -> catch put(skipped, lists:usort([Part | get(skipped)])), [] end,
TakeSkipped = fun() -> put(skipped, []) end,
% Returns what process_info/2 or ets:info/2 has answered, or fails if its subject is gone.
Existing = fun(undefined) -> error(gone); (Answer) -> Answer end,
% Returns the results of Fun for those elements that still exist. Any other failure is noted.
Collect = fun(Fun, List) ->
    [Result || One <- List,
               Result <- try Yield(), [Fun(One)] catch error:gone -> []; _:_ -> Skip(failed) end]
end,
Each = fun(Fun, List, Second) ->
    lists:zipwith(Fun, List, lists:duplicate(length(List), Second))
end,
% Returns {Pid, Answer} for each of Pids.
AskEach = fun(Pids, Items) -> lists:zip(Pids, Each(fun erlang:process_info/2, Pids, Items)) end,
Select = fun(List, Spec) -> ets:match_spec_run(List, ets:match_spec_compile(Spec)) end,
% Folds over parts of a list, or of what {Table, Spec} selects. That bounds the memory.
FoldParts = fun
    FoldParts(_, Acc, []) -> Acc;
    FoldParts(_, Acc, '$end_of_table') -> Acc;
    FoldParts(Fun, Acc, {Part, More}) when is_list(Part) ->
        Yield(),
        FoldParts(Fun, Fun(Part, Acc), ets:select(More));
    FoldParts(Fun, Acc, {Table, Spec}) -> FoldParts(Fun, Acc, ets:select(Table, Spec, 1000));
    FoldParts(Fun, Acc, List) ->
        Yield(),
        Part = lists:sublist(List, 1000),
        FoldParts(Fun, Fun(Part, Acc), lists:nthtail(length(Part), List))
end,
% Returns one in Step of Values, by the hashes of their Keys. So each call picks the same ones.
Thin = fun
    (_, Values, 1) -> Values;
    (Keys, Values, Step) ->
        Select(lists:zip(lists:map(fun erlang:phash2/1, Keys), Values),
               ets:fun2ms(fun({Hash, Value}) when Hash rem Step =:= 0 -> Value end))
end,
% Returns about Count elements from all over List, or all if there are fewer than twice as many.
Spread = fun(Count, List) ->
    Step = max(1, length(List) div Count),
    Add = fun(Part, {Found, Done}) ->
        {Found ++ Thin(lists:seq(Done + 1, Done + length(Part)), Part, Step), Done + length(Part)}
    end,
    lists:sublist(element(1, FoldParts(Add, {[], 0}, List)), 2 * Count)
end,
% A subset is {#{Pid => Value}, Step}, in which each process stands for Step processes. This adds
% the pairs that Find returns for Pids, and doubles Step while the map has more than Most.
AddToSubset = fun(Most, Find, Pids, {Earlier, EarlierStep}) ->
    (fun
        Shrink(Map, Step) when map_size(Map) =< Most -> {Map, Step};
        Shrink(Map, Step) ->
            Keys = maps:keys(Map),
            Shrink(maps:with(Thin(Keys, Keys, 2 * Step), Map), 2 * Step)
    end)(maps:merge(Earlier, maps:from_list(Find(Thin(Pids, Pids, EarlierStep)))), EarlierStep)
end,
% Returns the subset of what Find returns for Sources, each of which FoldParts must accept.
Subset = fun(Most, Find, Sources) ->
    Add = fun(Part, Found) -> AddToSubset(Most, Find, Part, Found) end,
    lists:foldl(fun(Source, Found) -> FoldParts(Add, Found, Source) end, {#{}, 1}, Sources)
end,
% Returns the element at Position of each tuple.
Column = fun(Position, Tuples) ->
    Select(Tuples, ets:fun2ms(fun(Tuple) -> element(Position, Tuple) end))
end,
LocalPids = fun(List) ->
    Select(List, ets:fun2ms(fun(Pid) when is_pid(Pid), node(Pid) =:= node() -> Pid end))
end,
Greatest = fun(Count, Position, Tuples) ->
    lists:sublist(lists:reverse(lists:keysort(Position, Tuples)), Count)
end,

% Returns for each of Funs its result, nil if it fails, or `silent` if it takes longer than Limit
% ms. Other processes run them side by side, so they may block. Options are those of spawn_opt/2.
AllWithin = fun(Limit, Options, Funs) ->
    Start = fun(Fun) ->
        {Self, Tag} = {self(), make_ref()},
        try spawn_opt(fun() -> Self ! {Tag, Try(Fun)} end, [link, {priority, high} | Options]) of
            Helper -> {Helper, Tag, erlang:send_after(Limit, Self, {Tag, silent})}
        catch error:system_limit -> silent
        end
    end,
    Await = fun
        (silent) -> silent;
        ({Helper, Tag, Timer}) ->
            Answer = receive {Tag, Any} -> Any end,
            erlang:cancel_timer(Timer),
            unlink(Helper),
            exit(Helper, kill),
            Answer
    end,
    lists:map(Await, lists:map(Start, Funs))
end,
Within = fun(Limit, Options, Fun) -> hd(AllWithin(Limit, Options, [Fun])) end,

% Some questions cost more the larger their process is, and hold a scheduler until they are
% answered. This table has {{Pid, Question}, Answer}, so that they are asked once for each sample.
Costly = ets:new(beamlink_probe, [public]),
% {Pid, bytes outside of the heap, when they were counted} of the processes with very many links
% and monitors. These are counted once a minute.
Crowded = ets:new(beamlink_probe, [private]),
ForgetCostly = fun() ->
    Oldest = Millis() - 60000,
    ets:select_delete(Crowded, ets:fun2ms(fun({_, _, Time}) -> Time < Oldest end)),
    ets:delete_all_objects(Costly)
end,
LookUpEach = fun(Table, Keys) ->
    lists:zipwith(fun ets:lookup/2, lists:duplicate(length(Keys), Table), Keys)
end,
Once = fun(Key, Get) ->
    case ets:lookup(Costly, Key) of
        [{_, Known}] -> Known;
        [] -> Answer = Get(), ets:insert(Costly, {Key, Answer}), Answer
    end
end,
% Each of these items visits each message, which takes 20 to 50 ms for a million. Beyond that, the
% answer assumes 100 bytes for each. The dictionary has `is_exact` while the user asks about certain
% processes, whose answers have no place to say what is missing.
Sizes = [memory, total_heap_size, garbage_collection_info],
AskFlooded = fun(Pid, Items) ->
    #{message_queue_len := Messages} = Others =
        maps:from_list(Existing(process_info(Pid, [message_queue_len | Items -- Sizes]))),
    IsCounted = Messages =< 1000000 orelse get(is_exact) =:= true,
    IsCounted orelse Skip(huge_mailboxes),
    Words = 100 * Messages div erlang:system_info(wordsize),
    Size = fun
        (Item) when IsCounted -> element(2, Existing(process_info(Pid, Item)));
        (memory) -> 100 * Messages;
        (total_heap_size) -> Words;
        (Item) -> [{Key, if Key =:= mbuf_size -> Words; true -> 0 end}
                   || {Key, _} <- element(2, process_info(self(), Item))]
    end,
    Answer = fun
        (Item) when is_map_key(Item, Others) -> {Item, map_get(Item, Others)};
        (Item) -> {Item, Once({Pid, Item}, fun() -> Size(Item) end)}
    end,
    lists:map(Answer, Items)
end,
LongMailbox = 10000,
% Returns Pids in any order, and their answers to a list of Items that has some of the sizes.
SizesOf = fun(Pids, Items) ->
    Lengths = Each(fun erlang:process_info/2, Pids, message_queue_len),
    Flooded = case lists:max([undefined | Lengths]) of
        {_, Longest} when Longest >= LongMailbox ->
            Select(lists:zip(Pids, Lengths),
                   ets:fun2ms(fun({Pid, {_, Messages}}) when Messages >= LongMailbox -> Pid end));
        _ -> []
    end,
    Others = Pids -- Flooded,
    {Flooded ++ Others,
     [try AskFlooded(Pid, Items) catch error:gone -> undefined end || Pid <- Flooded]
         ++ Each(fun erlang:process_info/2, Others, Items)}
end,
AskSizes = fun(Pids, Items) -> {All, Answers} = SizesOf(Pids, Items), lists:zip(All, Answers) end,
% Returns {Pid, bytes}, in any order. To count them visits each link and monitor, which takes up to
% 0.3 s for a million. The VM does not tell their number, but they lie outside of the heap, and take
% 40 to 100 bytes each. Messages can lie there too.
AskMemory = fun(Pids) ->
    Earlier = lists:append(LookUpEach(Crowded, Pids)),
    Items = [memory, total_heap_size, message_queue_len, message_queue_data],
    Answers = AskSizes(Pids -- Column(1, Earlier), Items),
    {WordSize, Now} = {erlang:system_info(wordsize), Millis()},
    ets:insert(Crowded, Select(Answers, ets:fun2ms(
        fun({Pid, [{_, Bytes}, {_, Words}, {_, Messages}, {_, Place}]})
                when Bytes - Words * WordSize > 8000000 + 100 * Messages,
                     Place =:= on_heap orelse Messages =:= 0 ->
            {Pid, Bytes - Words * WordSize, Now}
        end))),
    [{Pid, Outside + Words * WordSize}
     || {Pid, Outside, _} <- Earlier, {_, [{_, Words}]} <- AskSizes([Pid], [total_heap_size])]
        ++ Select(Answers, ets:fun2ms(fun({Pid, [{_, Bytes} | _]}) -> {Pid, Bytes} end))
end,
% Returns those of Pids whose links and monitors are few enough to copy.
WithFewLinks = fun(Pids) ->
    Keys = lists:zip(Pids, lists:duplicate(length(Pids), links)),
    New = Select(lists:zip(Keys, LookUpEach(Costly, Keys)),
                 ets:fun2ms(fun({Key, []}) -> {Key, counted} end)),
    AskMemory(Column(1, Column(1, New))),
    ets:insert(Costly, New),
    Many = Column(1, lists:append(LookUpEach(Crowded, Pids))),
    Many =/= [] andalso Skip(many_links),
    Pids -- Many
end,

% Questions to other nodes. The dictionary has, for the current request:
%   answers  the result of each [Node, Module, Function, Arguments] that was fetched
%   silent   the nodes that have not answered in time
%   spent    {round trips, the ms that they took}
%   wanted   within InBatches, the calls that the current element lacks
ForgetAnswers = fun() -> put(answers, #{}), put(silent, []), put(spent, {0, 0}) end,
ForgetAnswers(),
% Makes all Calls in one round trip, with one process on each node. Helpers send them, because a
% full connection suspends the sender. rpc:call/4 keeps one failure from ending the others.
Fetch = fun(Calls) ->
    ByNode = maps:to_list(maps:groups_from_list(fun erlang:hd/1, Calls)),
    Senders = [fun() ->
                   Funs = lists:duplicate(length(Its), fun rpc:call/4),
                   erpc:call(Node, lists, zipwith, [fun erlang:apply/2, Funs, Its])
               end || {Node, Its} <- ByNode],
    {{Trips, Time}, Begin} = {get(spent), Millis()},
    Answers = AllWithin(min(3000, 1000 + 10 * length(Calls)), [], Senders),
    put(spent, {Trips + 1, Time + Millis() - Begin}),
    Keep = fun
        ({Node, _}, silent) -> put(silent, [Node | get(silent)]);
        ({_, Its}, Answer) ->
            Results = if Answer =:= nil -> [{badrpc, failed} || _ <- Its]; true -> Answer end,
            put(answers, maps:merge(get(answers), maps:from_list(lists:zip(Its, Results))))
    end,
    lists:zipwith(Keep, ByNode, Answers)
end,
% Returns the nodes with which a connection is being set up. To ask net_kernel could block.
Connecting = fun() ->
    Spec = ets:fun2ms(fun(Entry) when element(4, Entry) =:= pending -> element(2, Entry) end),
    try ets:select(sys_dist, Spec) catch error:badarg -> [] end
end,
% Calls a function on this node or on one that is connected. Throws `silent` if that node does not
% answer in time, or has not answered an attempt to connect yet.
CallOn = fun
    CallOn(Node, Module, Function, Arguments) when Node =:= node() ->
        apply(Module, Function, Arguments);
    CallOn(Node, Module, Function, Arguments) ->
        lists:member(Node, nodes(connected))
            orelse lists:member(Node, Connecting()) andalso throw(silent)
            orelse error(not_connected),
        lists:member(Node, get(silent)) andalso throw(silent),
        Call = [Node, Module, Function, Arguments],
        case {maps:find(Call, get(answers)), get(wanted)} of
            {{ok, {badrpc, Reason}}, _} -> error(Reason);
            {{ok, Result}, _} -> Result;
            {error, undefined} -> Fetch([Call]), apply(CallOn, Call);
            {error, Wanted} -> put(wanted, [Call | Wanted]), error(not_fetched)
        end
end,
% Returns the results of Fun, in any order. Fun must catch the errors of CallOn. If it lacks an
% answer of another node, it runs again once those of all elements are fetched together. A request
% may take six round trips within 4 s, or any number within 100 ms. The rest is left out.
InBatches = fun InBatches(Fun, List) ->
    Attempt = fun(One) -> Yield(), put(wanted, []), Result = Fun(One), {Result, erase(wanted)} end,
    Attempts = lists:zip(List, lists:map(Attempt, List)),
    Calls = lists:usort(lists:append([Wanted || {_, {_, Wanted}} <- Attempts])),
    [Result || {_, {Result, []}} <- Attempts] ++ case get(spent) of
        _ when Calls =:= [] -> [];
        {Trips, Time} when Trips >= 6, Time >= 100; Time >= 4000 -> Skip(distant_calls);
        _ ->
            % Each evaluation of values.erl prints a backtrace, which can have megabytes.
            Large = [Call || [_, erl_eval, _, _] = Call <- Calls],
            Fetch((Calls -- Large) ++ lists:sublist(Large, 20)),
            InBatches(Fun, [One || {One, {_, [_ | _]}} <- Attempts])
    end
end,
% Fails if the process has exited. One question to another node fetches all cheap items.
Cheap = [status, message_queue_len, reductions, current_function, current_stacktrace, stack_size,
         total_heap_size, initial_call, trap_exit, registered_name, group_leader],
Ask = fun
    (Pid, Items) when node(Pid) =:= node() ->
        IsFlooded = Items -- Sizes =/= Items
            andalso element(2, Existing(process_info(Pid, message_queue_len))) >= LongMailbox,
        maps:from_list(if IsFlooded -> AskFlooded(Pid, Items);
                          true -> Existing(process_info(Pid, Items))
                       end);
    (Pid, Items) ->
        Asked = case Items -- Cheap of [] -> Cheap; _ -> Items end,
        maps:from_list(Existing(CallOn(node(Pid), erlang, process_info, [Pid, Asked])))
end,

% Returns the innermost functions of a stack trace, each with its line.
Frames = fun(Stack) ->
    [{{Module, Function, Arity}, proplists:get_value(line, Place, nil)}
     || {Module, Function, Arity, Place} <- Stack]
end,

% A process that one of these modules has spawned keeps its own initial call in its dictionary.
Spawners = [proc_lib, 'Elixir.Task.Supervised'],
% Before OTP 26.2 that call is found in a copy of the whole dictionary, so large processes are not
% asked for it. Those that trap exits may be larger, because they may be supervisors.
HasLabels = erlang:function_exported(proc_lib, get_label, 1),
HasKeys = Try(fun() -> process_info(self(), {dictionary, yielded}) end) =/= nil,
InitialCall = fun(Pid) ->
    #{initial_call := Call, total_heap_size := Words, trap_exit := Traps} =
        Ask(Pid, [initial_call, total_heap_size, trap_exit]),
    case lists:member(element(1, Call), Spawners) of
        true when HasKeys, node(Pid) =:= node() ->
            case process_info(Pid, {dictionary, '$initial_call'}) of
                {_, {_, _, Arity} = Own} when is_integer(Arity) -> Own;
                _ -> Call
            end;
        true when Words >= 2500000, not Traps; Words >= 8000000 -> Call;
        % A helper takes the copy, which then counts towards no limit and is freed at once.
        true when Words >= 50000, node(Pid) =:= node() ->
            Translate = fun() -> proc_lib:translate_initial_call(Pid) end,
            case Once({Pid, initial_call}, fun() -> Within(5000, [], Translate) end) of
                {_, _, _} = Own -> Own;
                _ -> Call
            end;
        true -> CallOn(node(Pid), proc_lib, translate_initial_call, [Pid]);
        false -> Call
    end
end,
% A process that was spawned with a fun has only its name or its stack to tell it apart. The same
% holds for a Task of Task.async_stream/3.
KindOf = fun(Pid) ->
    case {InitialCall(Pid), Ask(Pid, [registered_name])} of
        {{erlang, apply, 2}, #{registered_name := Name}} when is_atom(Name) -> Name;
        {{erlang, apply, 2} = Call, _} ->
            Stack = Frames(map_get(current_stacktrace, Ask(Pid, [current_stacktrace]))),
            Own = [One || {One, _} <- Stack, not lists:member(element(1, One), Spawners)],
            {fun_in, lists:last([Call | Own])};
        {Call, _} -> Call
    end
end,
% Returns whether a process is the worker of a probe, which may be that of another command.
IsProbe = fun(Pid) ->
    process_info(Pid, [priority, initial_call])
        =:= [{priority, high}, {initial_call, {erpc, execute_call, 4}}]
end,
IsSupervisor = fun(Pid) ->
    lists:member(element(1, InitialCall(Pid)), [supervisor, supervisor2])
end,
% Returns the registered name, [Label], or the kind.
NameOf = fun(Pid) ->
    case Ask(Pid, [registered_name]) of
        #{registered_name := Name} when is_atom(Name) -> Name;
        _ ->
            GetLabel = fun() -> CallOn(node(Pid), proc_lib, get_label, [Pid]) end,
            Label = HasLabels andalso Try(GetLabel),
            IsLabel = not lists:member(Label, [false, nil, undefined]),
            case IsLabel andalso erlang:external_size(Label) < 200 of
                true -> [Label];
                false -> KindOf(Pid)
            end
    end
end,
Identify = fun(Pid) -> #{id => Pid, name => Try(fun() -> NameOf(Pid) end)} end,

% Returns {Key, Values} for each key of the pairs.
ByKey = fun(Pairs) ->
    Lists = lists:map(fun erlang:tuple_to_list/1, Pairs),
    maps:to_list(maps:groups_from_list(fun erlang:hd/1, fun lists:last/1, Lists))
end,

% Returns the pid for a name on Node, or fails. A binary is a pid as that node prints it.
Resolve = fun(Node, Name) ->
    Pid = case Name of
        _ when is_pid(Name) -> Name;
        _ when is_binary(Name) -> CallOn(Node, erlang, list_to_pid, [binary_to_list(Name)]);
        _ when is_atom(Name) -> CallOn(Node, erlang, whereis, [Name]);
        {global, Key} -> CallOn(Node, global, whereis_name, [Key]);
        {via, Module, Key} -> CallOn(Node, Module, whereis_name, [Key]);
        {Local, Other} -> CallOn(Other, erlang, whereis, [Local])
    end,
    true = is_pid(Pid),
    Pid
end,

% Returns the bytes of the binaries that a process refers to. The estimate of the garbage collector
% counts a binary once for each reference, and the exact list is as long as the heap allows.
EstimateBinaries = fun(Pid) ->
    % A rate needs a new answer each time. Only a few processes are asked.
    ets:delete(Costly, {Pid, garbage_collection_info}),
    #{garbage_collection_info := Info} = Ask(Pid, [garbage_collection_info]),
    #{bin_vheap_size := Young, bin_old_vheap_size := Old} = maps:from_list(Info),
    (Young + Old) * erlang:system_info(wordsize)
end,
CountBinaries = fun(Pid, Estimate) ->
    case Estimate >= 1000000 andalso map_get(total_heap_size, Ask(Pid, [total_heap_size])) of
        Words when is_integer(Words), Words < 250000 ->
            #{binary := Binaries} = Ask(Pid, [binary]),
            lists:sum(element(2, lists:unzip3(lists:ukeysort(1, Binaries))));
        _ -> Estimate
    end
end,

#{add_to_subset => AddToSubset, ask => Ask, ask_each => AskEach, ask_memory => AskMemory,
  ask_sizes => AskSizes, at_exit => AtExit, by_key => ByKey, call_on => CallOn, collect => Collect,
  column => Column, connecting => Connecting, count_binaries => CountBinaries, each => Each,
  estimate_binaries => EstimateBinaries, existing => Existing, fold_parts => FoldParts,
  forget_answers => ForgetAnswers, forget_costly => ForgetCostly, frames => Frames,
  greatest => Greatest, has_keys => HasKeys, identify => Identify, in_batches => InBatches,
  initial_call => InitialCall, is_probe => IsProbe, is_supervisor => IsSupervisor,
  kind_of => KindOf, local_pids => LocalPids, look_up_each => LookUpEach, millis => Millis,
  name_of => NameOf, resolve => Resolve, select => Select, sizes_of => SizesOf, skip => Skip,
  spawners => Spawners, spread => Spread, subset => Subset, take_skipped => TakeSkipped,
  thin => Thin, 'try' => Try, with_few_links => WithFewLinks, within => Within, yield => Yield}.
