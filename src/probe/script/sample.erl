% TakeSample(Suspensions) returns what sample.rs describes, and ReadGauges the Reading of
% measurements.rs.
%
% It is given these variables:
%   CommonFile    what common.erl exports
%   StacksFile    what stacks.erl exports
%   VitalsFile    what vitals.erl exports
%   KindsFile     what kinds.erl exports
%   SystemFile    what system.erl exports
%   FailuresFile  what failures.erl exports
%   WaitsFile     what waits.erl exports
%   QueuesFile    what queues.erl exports
%   Most          how many processes and tables a sample has for each order
%   Guard         the pid of the job's guard
%   Owner         the pid of the client
%   Send          sends a list of terms to the client

#{ask := Ask, ask_each := AskEach, by_key := ByKey, collect := Collect, column := Column,
  count_binaries := CountBinaries, each := Each, estimate_binaries := EstimateBinaries,
  fold_parts := FoldParts, greatest := Greatest, identify := Identify, initial_call := InitialCall,
  connecting := Connecting, name_of := NameOf, select := Select, subset := Subset,
  existing := Existing, take_skipped := TakeSkipped, thin := Thin, 'try' := Try, within := Within,
  ask_memory := AskMemory, sizes_of := SizesOf, look_up_each := LookUpEach,
  yield := Yield} = CommonFile,
#{largest_groups := LargestGroups} = StacksFile,
#{are_delayed := AreDelayed, read_schedulers := ReadSchedulers,
  read_vitals := ReadVitals} = VitalsFile,
#{sum_kinds := SumKinds} = KindsFile,
#{port_owners := PortOwners, read_system := ReadSystem} = SystemFile,
#{start_counting := StartCounting, take_failures := TakeFailures} = FailuresFile,
#{queue_kinds := QueueKinds} = WaitsFile,
#{find_waiting := FindWaiting, read_queues := ReadQueues} = QueuesFile,

% {Pid, Reductions, the number of the sample, the reductions in the previous sample or `new`}
Known = ets:new(beamlink_probe, [private]),
WordSize = erlang:system_info(wordsize),

% Turns the answer of garbage_collection_info into {words of heap, words of binaries}. The keys of
% that list may change with the release, so the pattern is built from the node's own answer.
ReadSizes = (fun() ->
    [Young, Old, Fragments, YoungBinaries, OldBinaries] = ['$1', '$2', '$3', '$4', '$5'],
    Wanted = #{heap_block_size => Young, old_heap_block_size => Old, mbuf_size => Fragments,
               bin_vheap_size => YoungBinaries, bin_old_vheap_size => OldBinaries},
    {_, Example} = process_info(self(), garbage_collection_info),
    Pattern = [{Key, maps:get(Key, Wanted, '_')} || {Key, _} <- Example],
    Sizes = {{'+', Young, {'+', Old, Fragments}}, {'+', YoungBinaries, OldBinaries}},
    ets:match_spec_compile([{[{'_', Pattern} | '_'], [], [{Sizes}]}, {'_', [], [gone]}])
end)(),
% Adds the processes of Part to Known. Returns {Pid, words of heap, new reductions, messages, words
% of binaries, whether it is suspended} for each. Unlike `memory`, these items wake no process.
MeasurePart = fun(Part, Number) ->
    Items = [garbage_collection_info, reductions, message_queue_len, status],
    {Pids, Infos} = SizesOf(Part, Items),
    Answers = lists:zip3(Pids, LookUpEach(Known, Pids), Infos),
    ets:insert(Known, Select(Answers, ets:fun2ms(fun
        ({Pid, [{_, Before, _, _}], [_, {_, Now} | _]}) -> {Pid, Now, Number, Before};
        ({Pid, [], [_, {_, Now} | _]}) -> {Pid, Now, Number, new}
    end))),
    Select(lists:zip(Answers, ets:match_spec_run(Infos, ReadSizes)), ets:fun2ms(fun
        ({{Pid, [{_, Before, _, _}], [_, {_, Now}, {_, Messages}, {_, Status}]}, {Heap, Binary}}) ->
            {Pid, Heap, Now - Before, Messages, Binary, Status =:= suspended};
        ({{Pid, [], [_, {_, Now}, {_, Messages}, {_, Status}]}, {Heap, Binary}}) ->
            {Pid, Heap, Now, Messages, Binary, Status =:= suspended}
    end))
end,

% Adds Rows to Top, the Most rows that are the greatest at Position, and greater than Zero there.
KeepGreatest = fun(Rows, {Position, Zero, Top}) ->
    Least = if length(Top) < Most -> Zero; true -> element(Position, lists:last(Top)) end,
    Great = Select(Rows, ets:fun2ms(fun(Row) when element(Position, Row) > Least -> Row end)),
    {Position, Zero, if Great =:= [] -> Top; true -> Greatest(Most, Position, Great ++ Top) end}
end,
% Returns the rows of the processes that are among the Most greatest in some column, those of one
% process in Step, and the words of all heaps and of the binaries that they refer to.
Scan = fun(Pids, Number, Step) ->
    Add = fun(Part, {Tops, Picked, Words, Binaries}) ->
        Rows = MeasurePart(Part, Number),
        {[KeepGreatest(Rows, Top) || Top <- Tops], Thin(Column(1, Rows), Rows, Step) ++ Picked,
         Words + lists:sum(Column(2, Rows)), Binaries + lists:sum(Column(5, Rows))}
    end,
    Empty = [{2, 0, []}, {3, 0, []}, {4, 0, []}, {5, 0, []}, {6, false, []}],
    {AllTops, AllPicked, AllWords, AllBinaries} = FoldParts(Add, {Empty, [], 0, 0}, Pids),
    ets:select_delete(Known, ets:fun2ms(fun({_, _, Seen, _}) -> Seen < Number end)),
    {lists:append(Column(3, AllTops)), AllPicked, AllWords, AllBinaries}
end,
% Monitors, links and messages can lie outside of the heap. Only `memory` counts them, and it wakes
% each process. Returns the five largest processes.
ScanMemory = fun(Pids) ->
    Spec = ets:fun2ms(fun({_, Bytes} = Row) when Bytes > 1000000 -> Row end),
    Add = fun(Part, Top) -> Greatest(5, 2, Select(AskMemory(Part), Spec) ++ Top) end,
    Column(1, FoldParts(Add, [], Pids))
end,
% Returns {Pid, Bytes} of the process that refers to most binaries.
FindHolder = fun() ->
    Spec = ets:fun2ms(fun({Pid, {_, Words}}) -> {Pid, Words * WordSize} end),
    Add = fun(Part, Top) ->
        {Pids, Infos} = SizesOf(Part, [garbage_collection_info]),
        Greatest(1, 2, Select(lists:zip(Pids, ets:match_spec_run(Infos, ReadSizes)), Spec) ++ Top)
    end,
    hd(FoldParts(Add, [], processes()))
end,
% The leading processes stand for themselves, and each picked one for Step of the others. Besides
% its heap, a process takes about 800 bytes.
ReadKinds = fun(Leading, Picked, Step) ->
    Own = [{Pid, 1, Bytes, Binaries, Reductions, Messages}
           || #{pid := Pid, memory := Bytes, binaries := Binaries, reductions := Reductions,
                message_queue_len := Messages} <- Leading],
    IsLeading = maps:from_keys(Column(1, Own), true),
    SumKinds(Own ++ Select(Picked, ets:fun2ms(
        fun({Pid, Heap, Reductions, Messages, Binary, _}) when not is_map_key(Pid, IsLeading) ->
            {Pid, Step, 800 + Heap * WordSize, Binary * WordSize, Reductions, Messages}
        end)))
end,
DescribeProcess = fun({Pid, _, Reductions, _, Words, _}, Waited) ->
    Bytes = Existing(proplists:get_value(Pid, AskMemory([Pid]))),
    Info = Ask(Pid, [current_function, message_queue_len, status]),
    Info#{pid => Pid, name => NameOf(Pid), memory => Bytes, reductions => Reductions,
          binaries => CountBinaries(Pid, Words * WordSize),
          waited_for => maps:get(Pid, Waited, undefined)}
end,

% {Table, Objects, the number of the sample}
KnownTables = ets:new(beamlink_probe, [private]),
% Returns {Words, Objects, new objects, Table} of the greatest tables by each of these Positions.
% Remember is given all rows, a part at a time.
ScanTables = fun(Positions, Remember) ->
    Spec = ets:fun2ms(fun
        ({_, _, {beamlink_probe, _, _}}) -> {0, 0, 0, none};
        ({Words, Size, {_, Table, [{_, Before, _}]}}) when is_integer(Words + Size) ->
            {Words, Size, Size - Before, Table};
        ({Words, Size, {_, Table, []}}) when is_integer(Words + Size) -> {Words, Size, 0, Table}
    end),
    Add = fun(Part, Tops) ->
        [Memory, Sizes, Names] = [Each(fun ets:info/2, Part, Key) || Key <- [memory, size, name]],
        Tables = lists:zip3(Names, Part, LookUpEach(KnownTables, Part)),
        Rows = Select(lists:zip3(Memory, Sizes, Tables), Spec),
        Remember(Rows),
        [KeepGreatest(Rows, Top) || Top <- Tops]
    end,
    Tops = FoldParts(Add, [{Position, 0, []} || Position <- Positions], ets:all()),
    lists:usort(lists:append(Column(3, Tops)))
end,
GrowingTables = fun() -> Column(4, ScanTables([3], fun(_) -> ok end)) end,
% Estimates the bytes of the binaries that a table keeps alive, from ten objects. A process that
% has copied them lists each whole binary, also if an object has only a slice of it.
EstimatePinned = fun(Table, Size) ->
    Copy = fun() ->
        {Objects, _} = ets:select(Table, [{'_', [], ['$_']}], 10),
        {process_info(self(), binary), length(Objects)}
    end,
    {{binary, Binaries}, Copied} = Within(1000, [{min_heap_size, 30000}], Copy),
    Shares = [length(Same) * Bytes / max(1, References - length(Same))
              || {_, [{Bytes, References} | _] = Same}
                     <- ByKey([{Id, {Whole, Count}} || {Id, Whole, Count} <- Binaries])],
    round(lists:sum(Shares) * Size / Copied)
end,
% AllBinaries is the bytes of all binaries of the node.
GreatestTables = fun(AllBinaries, Number) ->
    Entry = ets:fun2ms(fun({_, Size, _, Table}) -> {Table, Size, Number} end),
    Rows = ScanTables([1, 2, 3], fun(Part) -> ets:insert(KnownTables, Select(Part, Entry)) end),
    ets:select_delete(KnownTables, ets:fun2ms(fun({_, _, Seen}) -> Seen < Number end)),
    Collect(fun({Words, Size, _, Table}) ->
        [Holder, Type] = [Existing(ets:info(Table, Key)) || Key <- [owner, type]],
        Pinned = if
            AllBinaries < 20000000; Size =:= 0 -> 0;
            Words > 2000 * Size + 1000 -> nil;
            % ets:select/3 copies all objects of a key without yielding, whatever its limit.
            Words > 250000, Type =/= set, Type =/= ordered_set -> nil;
            true -> Try(fun() -> min(AllBinaries, EstimatePinned(Table, Size)) end)
        end,
        #{id => Table, name => ets:info(Table, name), owner => Identify(Holder),
          owner_call => InitialCall(Holder), objects => Size, memory => Words * WordSize,
          binaries => Pinned}
    end, Rows)
end,

% Over TLS the controller of a connection is a process. Another child of its supervisor owns the
% socket.
LinksOf = fun(From) ->
    [To || Pid <- From, is_pid(Pid), node(Pid) =:= node(),
           {_, All} <- [process_info(Pid, links)], To <- All]
end,
SocketOf = fun
    (Port) when is_port(Port) -> Port;
    (Pid) ->
        {parent, Supervisor} = process_info(Pid, parent),
        {parent, Above} = process_info(Supervisor, parent),
        [Port] = lists:filter(fun erlang:is_port/1, LinksOf(LinksOf([Supervisor]) -- [Above])),
        Port
end,
DescribePeer = fun(Node, Controller, Suspensions) ->
    Traffic = Try(fun() ->
        {ok, Counts} = inet:getstat(SocketOf(Controller), [recv_oct, send_oct, send_pend]),
        maps:from_list(Counts)
    end),
    % Only the table of net_kernel has the handle that tells the size of the distribution buffer.
    Buffered = Try(fun() ->
        {ok, _, _, Size} = erlang:dist_get_stat(ets:lookup_element(sys_dist, Node, 3)),
        Size + 0
    end),
    #{node => Node, controller => Controller, socket => Traffic, buffered => Buffered,
      suspensions => Suspensions}
end,

% Returns for FoldParts the processes that have made more than Least reductions since the previous
% sample. A question that wakes a process costs it one.
Active = fun(Least) ->
    {Known, ets:fun2ms(fun({Pid, Now, _, Before}) when Before =:= new; Now - Before > Least -> Pid
                       end)}
end,
% Returns the functions in which most of Pids run or wait for a scheduler. A process that waits for
% a dirty scheduler may name erlang:apply/2 instead of its NIF. The caller of the NIF says more.
FindRunning = fun(Pids) ->
    Spec = ets:fun2ms(
        fun({_, {_, Status}} = Row) when Status =:= running; Status =:= runnable -> Row end),
    {Ready, Step} = Subset(200, fun(Part) -> Select(AskEach(Part, status), Spec) end, [Pids]),
    Name = fun
        ({erlang, apply, 2}, [{Module, Function, Arity, _} | _]) -> {Module, Function, Arity};
        (Current, _) -> Current
    end,
    Answers = AskEach(maps:keys(Ready), [current_function, current_stacktrace]),
    Pairs = [{Name(Current, Stack), Pid} || {Pid, [{_, Current}, {_, Stack}]} <- Answers],
    LargestGroups(Pairs, Step)
end,

% Counts is how often each controller has suspended a process, and Waited for which one each
% process has waited.
put(samples, 0),
put(waiting, {#{}, 1}),
TakeSample = fun({Counts, Waited}) ->
    Number = put(samples, get(samples) + 1),
    % The node resets both when this process exits. It has one system monitor, which stays with its
    % owner, also if that owner comes after us.
    Number =:= 0 andalso begin
        erlang:system_flag(scheduler_wall_time, true),
        erlang:system_monitor() =:= undefined
            andalso erlang:system_monitor(self(), [busy_dist_port]),
        StartCounting()
    end,
    % The scan must not count as the node's load, so the load is read before it.
    #{memory := Memory, run_queues := RunQueues} = Vitals =
        ReadVitals(ets:info(Known, memory) * WordSize),
    % A starved node may never finish the sample.
    Number =:= 0 andalso Send([{totals, Vitals}]),
    {Schedulers, Failures} = {ReadSchedulers(), TakeFailures()},
    #{processes := AllProcesses, binary := AllBinaries} =
        if Memory =:= nil -> #{processes => 0, binary => 0}; true -> Memory end,
    Dirty = lists:sum(lists:sublist(lists:reverse(RunQueues), 2)),
    Pids = processes() -- [self(), Guard, get(watcher)],
    Step = 1 + length(Pids) div 4000,
    {Leading, Picked, Words, BinaryWords} = Scan(Pids, Number, Step),
    Heaps = Words * WordSize + 800 * length(Pids),
    Largest = if AllProcesses - 2 * Heaps > 100000000 -> ScanMemory(Pids); true -> [] end,
    Others = [{Pid, 0, 0, 0, 0, false} || Pid <- maps:keys(Waited) ++ Largest],
    Processes = Collect(fun(Row) -> DescribeProcess(Row, Waited) end,
                        lists:ukeysort(1, Leading ++ Others)),
    % A process that has not run still waits where it did, so idle processes are woken only once.
    Waiting = FindWaiting(case get(waiting) of
        {Earlier, 1} -> [Active(2), maps:keys(Earlier)];
        _ -> [Pids]
    end),
    put(waiting, Waiting),
    Sample = (ReadQueues(Waiting))#{
        vitals => Vitals,
        schedulers => Schedulers,
        failures => Failures,
        system => ReadSystem(),
        % The process of spikes.erl may have it in our place, and then passes suspensions on.
        has_monitor => case erlang:system_monitor() of
            {Monitor, _} -> Monitor =:= self() orelse Monitor =:= get(watcher);
            undefined -> false
        end,
        processes => Processes,
        kinds => ReadKinds(Processes, Picked, Step),
        step => Step,
        heaps => Heaps,
        binaries_of_heaps => BinaryWords * WordSize,
        persistent_terms => map_get(memory, persistent_term:info()),
        running => if Dirty > 0 -> FindRunning(Pids); true -> [] end,
        port_owners => case erlang:system_info(port_count) of
            Ports when Ports > 50 -> PortOwners();
            _ -> []
        end,
        tables => GreatestTables(AllBinaries, Number),
        peers => [DescribePeer(Node, Controller, maps:get(Controller, Counts, 0))
                  || {Node, Controller} <- erlang:system_info(dist_ctrl), Node =/= node(Owner)],
        connecting => Connecting(),
        unconnected => lists:sublist(nodes(known) -- nodes([this, connected]), 1000),
        schedulers_after => ReadSchedulers()
    },
    Sample#{skipped => TakeSkipped()}
end,
% Returns up to 20,000 of the processes that were waiting in the last sample.
LastWaiting = fun() -> maps:keys(element(1, get(waiting))) end,

ReadGauges = fun(Pids, Tables, Callers) ->
    #{run_queues := RunQueues} = Vitals = ReadVitals(0),
    Process = fun(Pid) ->
        [{_, Status}, {_, Messages}, {_, Reductions}] =
            process_info(Pid, [status, message_queue_len, reductions]),
        #{messages => Messages, reductions => Reductions, binaries => EstimateBinaries(Pid),
          is_ready => Status =:= runnable orelse Status =:= running}
    end,
    Table = fun(Id) -> {ets:info(Id, size) + 0, ets:info(Id, memory) * WordSize} end,
    Read = fun(Fun, Ids) -> [Try(fun() -> Yield(), Fun(Id) end) || Id <- Ids] end,
    Caller = fun(Pid) ->
        [{_, Function}, {_, Reductions}] = process_info(Pid, [current_function, reductions]),
        true = is_map_key(Function, QueueKinds),
        Reductions
    end,
    Figures = #{vitals => Vitals, processes => Read(Process, Pids), tables => Read(Table, Tables),
                callers => Read(Caller, Callers)},
    [DirtyIo, DirtyCpu | Normal] = lists:reverse(RunQueues),
    Lengths = [{normal, lists:sum(Normal)}, {dirty_cpu, DirtyCpu}, {dirty_io, DirtyIo}],
    Pools = [Pool || {Pool, Length} <- Lengths, Length > 0],
    Delays = Try(fun() -> lists:zip(Pools, AreDelayed(Pools, 100)) end),
    Figures#{delayed => [Pool || is_list(Delays), {Pool, true} <- Delays]}
end,

#{active => Active, find_holder => FindHolder, growing_tables => GrowingTables, known => Known,
  last_waiting => LastWaiting, read_gauges => ReadGauges, take_sample => TakeSample}.
