% Waits until Worker is done. Kills it if Owner, a process on another node, exits or sends `stop`,
% or after Timeout ms. Then cleans up. This process never waits for Owner.
%
% Counters has the bytes that Owner has not read, and the number of dropped items. Leader is the
% group leader on Owner's node, or `none'. Home is the group leader of this node.
% `{stream, Pid}' hands the output of Pid to a process that runs OutputCode, which is output.erl
% with its variables.
begin
    group_leader(Home, self()),
    process_flag(priority, high),
    % A monitor would dial a node that is gone, which stops a node with a full process table.
    case lists:member(node(Owner), nodes([this, connected])) of
        true -> monitor(process, Owner);
        false -> self() ! stop
    end,
    monitor(process, Worker),
    erlang:send_after(Timeout, self(), stop),
    erlang:send_after(500, self(), report),
    Report = fun(Reported) ->
        Dropped = atomics:get(Counters, 2),
        Options = [nosuspend, noconnect],
        case Dropped > Reported andalso erlang:send(Owner, {items, Dropped, 0, []}, Options) of
            ok -> Dropped;
            _ -> Reported
        end
    end,
    % Only a trace could tell whether Worker has spawned, and a process has only one tracer. So
    % this reads the group leader of each process, with compiled functions. It keeps its
    % priority, or an overloaded node would take minutes, and pauses after each 2 ms of work if
    % other processes are waiting.
    Find = fun
        Find([], _) -> [];
        Find(Pids, Leaders) ->
            Part = lists:sublist(Pids, 2000),
            Keys = lists:duplicate(length(Part), group_leader),
            Answers = lists:zipwith(fun erlang:process_info/2, Part, Keys),
            Found = [Pid || One <- Leaders, Wanted <- [{group_leader, One}],
                            lists:member(Wanted, Answers),
                            {Pid, Answer} <- lists:zip(Part, Answers), Answer =:= Wanted],
            Rest = lists:nthtail(length(Part), Pids),
            Rest =/= [] andalso erlang:statistics(total_run_queue_lengths) > 0 andalso begin
                erlang:send_after(1, self(), continue),
                receive continue -> ok end
            end,
            Found ++ Find(Rest, Leaders)
    end,
    % The third counter has the number of the logger filter of output.erl, or 0.
    FilterId = fun(Number) -> list_to_atom("beamlink_output_" ++ integer_to_list(Number)) end,
    RemoveFilter = fun() ->
        Number = atomics:exchange(Counters, 3, 0),
        % Each change makes logger copy the keys of all persistent terms, which it would keep.
        % A garbage collection could exceed a heap limit, as `+hmax` sets it.
        Number > 0 andalso begin
            logger:remove_primary_filter(FilterId(Number)),
            catch case process_info(whereis(logger), max_heap_size) of
                {_, #{size := 0}} -> garbage_collect(whereis(logger));
                _ -> ok
            end
        end
    end,
    Stream = fun(Pid) ->
        Room = erlang:system_info(process_limit) - erlang:system_info(process_count),
        Shared = #{'Counters' => Counters, 'FilterId' => FilterId, 'Find' => Find,
                   'Guard' => self(), 'Leader' => Leader, 'RemoveFilter' => RemoveFilter},
        {Code, Variables} = OutputCode,
        Arguments = [Code, maps:merge(Variables, Shared), none, none, value],
        get(output) =:= undefined andalso Room >= 8
            andalso put(output, spawn(erl_eval, expr, Arguments)),
        is_pid(get(output)) andalso (get(output) ! {stream, Pid})
    end,
    put(on_exit, fun(_) -> ok end),
    Wait = fun Wait(Reported) ->
        receive
            {read, Bytes} -> atomics:sub(Counters, 1, Bytes), Wait(Reported);
            {stream, Pid} -> catch Stream(Pid), Wait(Reported);
            {on_exit, Fun} -> put(on_exit, Fun), Wait(Reported);
            done -> done;
            stop -> stop;
            {'DOWN', _, _, _, _} -> stop;
            report -> erlang:send_after(500, self(), report), Wait(Report(Reported))
        end
    end,
    Wait(0) =:= stop andalso begin
        Monitor = monitor(process, Worker),
        exit(Worker, kill),
        receive {'DOWN', Monitor, _, _, _} -> ok end
    end,
    Report(0),

    Led = fun() -> Find(processes(), [Leader, get(output)]) end,
    Last = fun Last(Before) -> receive {on_exit, Fun} -> Last(Fun) after 0 -> Before end end,
    catch (Last(get(on_exit)))(Led),

    % Processes that live on would crash at their next output, and their log events would be lost.
    % They may spawn meanwhile.
    Adopt = fun Adopt() ->
        case [catch group_leader(Home, Pid) || Pid <- Led(), Pid =/= Worker] of
            [] -> ok;
            _ -> Adopt()
        end
    end,
    Leader =/= none andalso begin
        Adopt(),
        is_pid(get(output)) andalso begin
            Stopping = monitor(process, get(output)),
            get(output) ! stop,
            erlang:send_after(1000, self(), {'DOWN', Stopping, process, none, timeout}),
            % The code may have killed it.
            receive {'DOWN', Stopping, _, _, Why} -> Why =:= timeout orelse RemoveFilter() end
        end,
        % Log events for Leader pass through logger_proxy, so they are sent once it has answered.
        catch logger_olp:info(logger_proxy)
    end
end.
