% Returns the version of ExESDB, or nil on a gateway; the store of each gateway worker that Swarm
% has registered on this node; the directory of the stores with its free KiB, or nil; the stores
% whose first attempt to join the other nodes may still be due; those whose StoreCluster is
% suspended; and those for which a rescue has left its note here. StoreIds has all stores that run.
Try = fun(Call) -> try Call() catch _:_ -> [] end end,
%% disksup runs `df', which can hang. It has this function from OTP 26 on.
Disk = fun() ->
    true = is_pid(whereis(disksup)) andalso erlang:module_loaded(ra_system),
    #{data_dir := Directory} = ra_system:fetch(khepri),
    [{_, Total, Free, _}] = erpc:call(node(), disksup, get_disk_info, [Directory], 500),
    [{unicode:characters_to_binary(Directory), Free} || Total > 0]
end,
Module = 'Elixir.ExESDB.StoreCluster',
StoreCluster = fun(Store) ->
    try 'Elixir.ExESDB.StoreNaming':genserver_name(Module, Store) catch _:_ -> Module end
end,
%% StoreCluster notes a leader after that attempt, and is busy during it. A node that comes or goes
%% makes it note the leader and the members earlier. Then only its timer tells, which starts after
%% a boot of at most 20 s.
IsJoinDue = fun(Store) ->
    Started = erlang:monotonic_time() - erlang:system_info(start_time),
    Uptime = erlang:convert_time_unit(Started, native, millisecond),
    try maps:from_list(sys:get_state(StoreCluster(Store), 300)) of
        #{current_leader := _, previous_members := _, timeout := Timer} -> Uptime < Timer + 20000;
        State -> not is_map_key(current_leader, State)
    catch
        % The application may have a khepri store of its own.
        exit:{noproc, _} -> false;
        _:_ -> true
    end
end,
%% A process that sends over a busy connection has that status, too, but no process suspends it.
IsSuspended = fun(Store) ->
    Held = whereis(StoreCluster(Store)),
    Suspends = fun(Pid) ->
        case process_info(Pid, suspending) of
            {suspending, All} -> lists:keymember(Held, 1, All);
            undefined -> false
        end
    end,
    Try(fun() -> process_info(Held, status) end) =:= {status, suspended}
        andalso lists:any(Suspends, processes())
end,
Workers = [Store || {{gateway_worker, Store, Node, _}, _} <- Try(fun 'Elixir.Swarm':registered/0),
                    Node =:= node()],
{case application:get_key(ex_esdb, vsn) of {ok, Version} -> list_to_binary(Version); _ -> nil end,
 Workers,
 hd(Try(Disk) ++ [nil]),
 [Store || erlang:module_loaded(Module), Store <- StoreIds, IsJoinDue(Store)],
 [Store || erlang:module_loaded(Module), Store <- StoreIds, IsSuspended(Store)],
 [Store || Store <- lists:usort(StoreIds ++ Workers),
           persistent_term:get({beamlink_rescue, Store}, false)]}.
