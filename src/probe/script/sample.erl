% TakeSample(Suspensions) returns what sample.rs describes, and ReadGauges(Pids, Tables) a part of
% that for a few processes and tables.
%
% It is given these variables:
%   Common  what common.erl exports
%   Most    how many processes and tables a sample has for each order
%   Guard   the pid of the job's guard
%   Owner   the pid of the client

#{ask := Ask, collect := Collect, count_binaries := CountBinaries, each := Each,
  estimate_binaries := EstimateBinaries, fold_parts := FoldParts, greatest := Greatest,
  identify := Identify, initial_call := InitialCall, name_of := NameOf, select := Select,
  'try' := Try, yield := Yield} = Common,

% {Pid, Reductions, the number of the sample, the reductions in the previous sample or `new`}
Known = ets:new(beamlink_probe, [private]),
WordSize = erlang:system_info(wordsize),

% Adds the processes of Part to Known. Returns {Pid, words of heap, new reductions, messages, words
% of binaries, whether it is suspended} for each. Unlike `memory`, these items wake no process.
MeasurePart = (fun() ->
    Sizes = #{heap_block_size => '$2', old_heap_block_size => '$9', mbuf_size => '$10',
              bin_vheap_size => '$6', bin_old_vheap_size => '$7'},
    Heap = [{Key, maps:get(Key, Sizes, '_')}
            || {Key, _} <- element(2, process_info(self(), garbage_collection_info))],
    Pattern = [{reductions, '$3'}, {message_queue_len, '$4'}, {status, '$5'},
               {garbage_collection_info, Heap}],
    {Wanted, _} = lists:unzip(Pattern),
    Clause = fun(Earlier, New) ->
        Row = {'$1', {'+', '$2', {'+', '$9', '$10'}}, New, '$4', {'+', '$6', '$7'},
               {'=:=', '$5', suspended}},
        {{'$1', Earlier, Pattern}, [], [{Row}]}
    end,
    Rows = ets:match_spec_compile([Clause([{'_', '$8', '_', '_'}], {'-', '$3', '$8'}),
                                   Clause([], '$3')]),
    fun(Part, Number) ->
        Entries = [{{'$1', Found, [{'_', '$3'} | '_']}, [], [{{'$1', '$3', Number, Before}}]}
                   || {Found, Before} <- [{[{'_', '$2', '_', '_'}], '$2'}, {[], new}]],
        Earlier = lists:zipwith(fun ets:lookup/2, lists:duplicate(length(Part), Known), Part),
        Answers = lists:zip3(Part, Earlier, Each(fun erlang:process_info/2, Part, Wanted)),
        ets:insert(Known, Select(Answers, Entries)),
        ets:match_spec_run(Answers, Rows)
    end
end)(),

% Returns the rows of the processes that are among the Most greatest in some column.
Scan = fun(Pids, Number) ->
    Add = fun(Part, Tops) ->
        Above = fun({Position, Zero, Top}) ->
            Least = if length(Top) < Most -> Zero; true -> element(Position, lists:last(Top)) end,
            {'>', {element, Position, '$1'}, Least}
        end,
        IsGreat = list_to_tuple(['orelse' | lists:map(Above, Tops)]),
        Great = Select(MeasurePart(Part, Number), [{'$1', [IsGreat], ['$1']}]),
        [{Position, Zero, Greatest(Most, Position, Select(Great, Spec) ++ Top)}
         || {Position, Zero, Top} = Column <- Tops, Spec <- [[{'$1', [Above(Column)], ['$1']}]]]
    end,
    Empty = [{2, 0, []}, {3, 0, []}, {4, 0, []}, {5, 0, []}, {6, false, []}],
    Rows = lists:append([Top || {_, _, Top} <- FoldParts(Add, Empty, Pids)]),
    ets:select_delete(Known, [{{'_', '_', '$1', '_'}, [{'<', '$1', Number}], [true]}]),
    Rows
end,
DescribeProcess = fun({Pid, _, Reductions, _, Words, _}, Waited) ->
    Info = Ask(Pid, [current_function, memory, message_queue_len, status]),
    Info#{pid => Pid, name => NameOf(Pid), reductions => Reductions,
          binaries => CountBinaries(Pid, Words * WordSize),
          waited_for => maps:get(Pid, Waited, undefined)}
end,

% {Table, Objects} as of the last sample
KnownTables = ets:new(beamlink_probe, [private]),
% Returns {Words, Objects, new objects, Table} of the greatest tables by each of these Positions.
ScanTables = fun(Positions) ->
    Add = fun(Part, {Sizes, Tops}) ->
        [Memory, Size, Names] = [Each(fun ets:info/2, Part, Key) || Key <- [memory, size, name]],
        Earlier = lists:zipwith(fun ets:lookup/2, lists:duplicate(length(Part), KnownTables), Part),
        IsWanted = [{is_integer, '$1'}, {is_integer, '$2'}, {'=/=', '$3', beamlink_probe}],
        Rows = Select(lists:zip3(Memory, Size, lists:zip3(Names, Part, Earlier)),
                      [{{'$1', '$2', {'$3', '$4', Found}}, IsWanted, [{{'$1', '$2', New, '$4'}}]}
                       || {Found, New} <- [{[{'_', '$5'}], {'-', '$2', '$5'}}, {[], 0}]]),
        Above = fun(Position) -> [{'$1', [{'>', {element, Position, '$1'}, 0}], ['$1']}] end,
        {lists:zip(Part, Size) ++ Sizes,
         [{Position, Greatest(Most, Position, Select(Rows, Above(Position)) ++ Top)}
          || {Position, Top} <- Tops]}
    end,
    {Sizes, Tops} = FoldParts(Add, {[], [{Position, []} || Position <- Positions]}, ets:all()),
    {Sizes, lists:usort(lists:append([Top || {_, Top} <- Tops]))}
end,
GrowingTables = fun() -> [Table || {_, _, _, Table} <- element(2, ScanTables([3]))] end,
GreatestTables = fun() ->
    {Sizes, Rows} = ScanTables([1, 2, 3]),
    ets:delete_all_objects(KnownTables),
    ets:insert(KnownTables, Sizes),
    Collect(fun({Words, Size, _, Table}) ->
        Holder = ets:info(Table, owner),
        #{id => Table, name => ets:info(Table, name), owner => Identify(Holder),
          owner_call => InitialCall(Holder), objects => Size, memory => Words * WordSize}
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

ReadSchedulers = fun() ->
    Online = erlang:system_info(schedulers_online),
    Try(fun() -> lists:sublist(lists:sort(erlang:statistics(scheduler_wall_time)), Online) end)
end,
ReadMemory = fun() ->
    {{memory, Own}, Table} = {process_info(self(), memory), ets:info(Known, memory) * WordSize},
    #{total := Total, processes := Processes, ets := Ets} = All =
        maps:from_list(erlang:memory([total, processes, binary, ets, code, atom])),
    All#{total := Total - Own - Table, processes := Processes - Own, ets := max(0, Ets - Table)}
end,
ReadUptime = fun() ->
    Native = erlang:monotonic_time() - erlang:system_info(start_time),
    erlang:convert_time_unit(Native, native, microsecond)
end,
ReadCounts = fun() ->
    Pairs = [{process_count, process_limit}, {port_count, port_limit}, {atom_count, atom_limit}],
    list_to_tuple([{erlang:system_info(Count), erlang:system_info(Limit)}
                   || {Count, Limit} <- Pairs])
end,

% Counts is how often each controller has suspended a process, and Waited for which one each
% process has waited.
put(samples, 0),
TakeSample = fun({Counts, Waited}) ->
    Number = put(samples, get(samples) + 1),
    % The node resets both when this process exits. It has one system monitor, which stays with its
    % owner, also if that owner comes after us.
    Number =:= 0 andalso begin
        erlang:system_flag(scheduler_wall_time, true),
        erlang:system_monitor() =:= undefined
            andalso erlang:system_monitor(self(), [busy_dist_port])
    end,
    % The scan must not count as the node's load, so the load is read before it.
    Before = #{uptime => ReadUptime(), schedulers => ReadSchedulers(), memory => Try(ReadMemory),
               run_queues => erlang:statistics(run_queue_lengths_all)},
    Leading = Scan(processes() -- [self(), Guard], Number),
    Rows = lists:ukeysort(1, Leading ++ [{Pid, 0, 0, 0, 0, true} || Pid <- maps:keys(Waited)]),
    Before#{
        otp => list_to_binary(erlang:system_info(otp_release)),
        counts => ReadCounts(),
        has_monitor => Try(fun() -> element(1, erlang:system_monitor()) end) =:= self(),
        processes => Collect(fun(Row) -> DescribeProcess(Row, Waited) end, Rows),
        tables => GreatestTables(),
        peers => [DescribePeer(Node, Controller, maps:get(Controller, Counts, 0))
                  || {Node, Controller} <- erlang:system_info(dist_ctrl), Node =/= node(Owner)],
        schedulers_after => ReadSchedulers()
    }
end,

ReadGauges = fun(Pids, Tables) ->
    Process = fun(Pid) ->
        {_, Messages} = process_info(Pid, message_queue_len),
        {Messages, EstimateBinaries(Pid)}
    end,
    Table = fun(Id) -> {ets:info(Id, size) + 0, ets:info(Id, memory) * WordSize} end,
    Read = fun(Fun, Ids) -> [Try(fun() -> Yield(), Fun(Id) end) || Id <- Ids] end,
    #{uptime => ReadUptime(), counts => ReadCounts(), processes => Read(Process, Pids),
      tables => Read(Table, Tables), binaries => Try(fun() -> erlang:memory(binary) end)}
end,

#{growing_tables => GrowingTables, known => Known, read_gauges => ReadGauges,
  take_sample => TakeSample}.
