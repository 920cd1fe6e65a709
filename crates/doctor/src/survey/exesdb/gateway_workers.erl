% Returns the version of ExESDB, or nil on a gateway; the store of each gateway worker that Swarm has
% registered on this node; and the disk of the stores if none of them runs, or else nil.
Try = fun(Call) -> try Call() catch _:_ -> [] end end,
%% disksup runs `df', which can hang, and has this function from OTP 26 on.
FreeKib = fun(Directory) ->
    Info = fun() -> erpc:call(node(), disksup, get_disk_info, [Directory], 500) end,
    case is_pid(whereis(disksup)) andalso Try(Info) of
        [{_, Total, Free, _}] when Total > 0 -> Free;
        _ -> nil
    end
end,
{case application:get_key(ex_esdb, vsn) of {ok, Version} -> list_to_binary(Version); _ -> nil end,
 [Store || {{gateway_worker, Store, Node, _}, _} <- Try(fun 'Elixir.Swarm':registered/0),
           Node =:= node()],
 case Try(fun() -> [] = khepri_cluster:get_store_ids(), ra_system:fetch(khepri) end) of
     #{data_dir := Directory} ->
         #{directory => unicode:characters_to_binary(Directory), free_kib => FreeKib(Directory)};
     _ ->
         nil
 end}.
