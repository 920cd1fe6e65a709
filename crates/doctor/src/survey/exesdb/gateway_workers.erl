% Returns the version of ExESDB, or nil on a gateway; the store of each gateway worker that Swarm
% has registered on this node; and the directory of the stores with its free KiB, or nil.
Try = fun(Call) -> try Call() catch _:_ -> [] end end,
%% disksup runs `df', which can hang. It has this function from OTP 26 on.
Disk = fun() ->
    true = is_pid(whereis(disksup)) andalso erlang:module_loaded(ra_system),
    #{data_dir := Directory} = ra_system:fetch(khepri),
    [{_, Total, Free, _}] = erpc:call(node(), disksup, get_disk_info, [Directory], 500),
    [{unicode:characters_to_binary(Directory), Free} || Total > 0]
end,
{case application:get_key(ex_esdb, vsn) of {ok, Version} -> list_to_binary(Version); _ -> nil end,
 [Store || {{gateway_worker, Store, Node, _}, _} <- Try(fun 'Elixir.Swarm':registered/0),
           Node =:= node()],
 hd(Try(Disk) ++ [nil])}.
