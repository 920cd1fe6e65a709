% ReadSystem() returns what Linux knows about the node, nil elsewhere, or `silent`. account.rs has
% the type.
%
% It is given these variables:
%   CommonFile  what common.erl exports
%   StacksFile  what stacks.erl exports
%   KindsFile   what kinds.erl exports

#{each := Each, select := Select, spread := Spread, 'try' := Try, identify := Identify,
  within := Within} = CommonFile,
#{largest_groups := LargestGroups} = StacksFile,
#{kinds_of := KindsOf} = KindsFile,

% These functions need a dirty I/O scheduler and a free descriptor, but not the file server.
Read = fun(Path) -> {ok, Text} = prim_file:read_file(Path), Text end,
% Returns the first group of Pattern in a file, or fails.
Capture = fun(Path, Pattern) ->
    {match, [Text]} = re:run(Read(Path), Pattern, [multiline, {capture, [1], binary}]),
    Text
end,
Number = fun(Path, Key) -> binary_to_integer(Capture(Path, ["^", Key, "\\s*(\\d+)"])) end,

% Returns the ms of CPU time that the node has had. statistics(runtime) would reset the count "since
% the last call", which other tools may read.
CpuTime = fun() ->
    Ticks = Capture("/proc/self/stat", ".*\\)(?: \\S+){11} (\\d+ \\d+)"),
    10 * lists:sum(lists:map(fun erlang:binary_to_integer/1, binary:split(Ticks, <<" ">>)))
end,

% Since Linux 6.2, the size of the directory is the number of its entries.
CountDescriptors = fun() ->
    Limit = proplists:get_value(max_fds, lists:flatten(erlang:system_info(check_io))),
    {ok, Info} = prim_file:read_file_info("/proc/self/fd"),
    case element(2, Info) > 0 orelse prim_file:list_dir("/proc/self/fd") of
        true -> {element(2, Info), Limit};
        {ok, Names} -> {length(Names), Limit};
        {error, emfile} -> {Limit, Limit}
    end
end,

% Returns the directories of the node's cgroup and of those above it, for cgroups v2 and v1. The
% kernel enforces the limits of all. Within a container, usually only the last one exists.
Cgroups = fun(Controller) ->
    Mounts = [{"/sys/fs/cgroup", "^0::(.*)"},
              {"/sys/fs/cgroup/" ++ Controller, ["[:,]", Controller, "(?:,.*?)?:(.*)"]}],
    [iolist_to_binary([Mount, "/" | [[Name, "/"] || Name <- lists:sublist(Names, Depth)]])
     || {Mount, Pattern} <- Mounts,
        Own <- [Try(fun() -> Capture("/proc/self/cgroup", Pattern) end)], Own =/= nil,
        Names <- [binary:split(Own, <<"/">>, [global, trim_all])],
        Depth <- lists:seq(length(Names), 0, -1)]
end,
% Fun returns {Room, Figures} for a directory, or fails. This returns the figures with least room.
Tightest = fun(Fun, Directories) ->
    case [Found || One <- Directories, {_, _} = Found <- [Try(fun() -> Fun(One) end)]] of
        [] -> nil;
        All -> element(2, lists:min(All))
    end
end,
% The kernel takes its caches back before it kills a process, but not the files of a tmpfs. Only
% cgroups v2 tell the reclaimable slab. far_end.sh of `--via` counts in the same way.
ContainerMemory = fun(Directory) ->
    Value = fun(Name, Key) -> Number(<<Directory/binary, "memory.", Name/binary>>, Key) end,
    {Limit, Usage, Prefix} =
        try {Value(<<"max">>, ""), Value(<<"current">>, ""), ""}
        catch _:_ -> {Value(<<"stat">>, "hierarchical_memory_limit "),
                      Value(<<"usage_in_bytes">>, ""), "total_"}
        end,
    Cache = [Value(<<"stat">>, [Prefix, Key]) || Key <- ["active_file ", "inactive_file "]],
    Slab = try Value(<<"stat">>, "slab_reclaimable ") catch _:_ -> 0 end,
    Used = max(0, Usage - lists:sum([Slab | Cache])),
    {Limit - Used, {Used, Limit}}
end,
MachineMemory = fun() ->
    Sum = fun(Keys) -> 1024 * lists:sum([Number("/proc/meminfo", Key) || Key <- Keys]) end,
    Limit = Sum(["MemTotal:", "SwapTotal:"]),
    {max(0, Limit - Sum(["MemAvailable:", "SwapFree:"])), Limit}
end,
Throttling = fun(Directory) ->
    Stat = <<Directory/binary, "cpu.stat">>,
    {Throttled, Periods} = {Number(Stat, "nr_throttled "), Number(Stat, "nr_periods ")},
    {{-Throttled, -Periods}, {Throttled, Periods}}
end,

% For a socket that listens (state 10), Linux's TCP_INFO has the number of connections that wait to
% be accepted. Listeners are opened early, so only the 1,000 oldest ports are read.
Unaccepted = fun(Socket) ->
    case prim_inet:getopts(Socket, [{raw, 6, 11, 28}]) of
        {ok, [{raw, _, _, <<10, _:23/binary, Count:32/native>>}]} -> Count;
        _ -> 0
    end
end,
ReadBacklogs = fun() ->
    Oldest = lists:sublist(lists:sort(erlang:ports()), 1000),
    [Names, Inputs] = [Each(fun erlang:port_info/2, Oldest, Key) || Key <- [name, input]],
    Unused = Select(lists:zip3(Oldest, Names, Inputs),
                    ets:fun2ms(fun({Socket, {_, "tcp_inet"}, {_, 0}}) -> Socket end)),
    Waiting = [{Socket, Count} || Socket <- Unused, Count <- [Unaccepted(Socket)], Count > 0],
    % A burst of connections is accepted meanwhile.
    Waiting =/= [] andalso timer:sleep(100),
    [#{port => Port, count => Count, owner => Identify(Owner)}
     || {Socket, First} <- Waiting, Count <- [min(First, Unaccepted(Socket))], Count > 0,
        {ok, {_, Port}} <- [prim_inet:sockname(Socket)], is_integer(Port),
        {_, Owner} <- [erlang:port_info(Socket, connected)]]
end,

ReadSystem = fun() ->
    Within(2000, [], fun() ->
        #{descriptors => CountDescriptors(),
          cpu_time => Try(CpuTime),
          backlogs => ReadBacklogs(),
          resident => Try(fun() -> 1024 * Number("/proc/self/status", "VmRSS:") end),
          container_memory => Tightest(ContainerMemory, Cgroups("memory")),
          machine_memory => Try(MachineMemory),
          throttling => Tightest(Throttling, Cgroups("cpu"))}
    end)
end,

% Returns the kinds of process that own most ports.
PortOwners = fun() ->
    All = erlang:ports(),
    Some = Spread(200, All),
    Owners = Select(Each(fun erlang:port_info/2, Some, connected),
                    ets:fun2ms(fun({_, Pid}) -> Pid end)),
    LargestGroups(KindsOf(Owners), length(All) / max(1, length(Some)))
end,

#{port_owners => PortOwners, read_system => ReadSystem}.
