% Waits for the end of Leader, the group leader of Worker on another node, and then ends Worker if it still runs.
% Processes that Worker has started live on. Their group leader becomes that of this node, or their log events would be lost.
[begin
    Home = case whereis(user) of
        undefined -> whereis(init);
        User -> User
    end,
    group_leader(Home, self()),
    Monitor = monitor(process, Leader),
    Started = receive
        {'DOWN', Monitor, process, _, _} -> false;
        _ ->
            catch erlang:trace(Worker, false, [procs]),
            receive {'DOWN', Monitor, process, _, _} -> true end
    end,
    exit(Worker, kill),
    case Started of
        true ->
            process_flag(priority, low),
            Processes = processes(),
            Keys = lists:duplicate(length(Processes), group_leader),
            Leaders = lists:zipwith(fun erlang:process_info/2, Processes, Keys),
            [group_leader(Home, Process)
                || {Process, {group_leader, Its}} <- lists:zip(Processes, Leaders), Its =:= Leader];
        false -> ok
    end
end || _ <- [once]].
