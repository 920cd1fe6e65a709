% Sends `ready`, and then an entry of view.hrl for each log event of the Wanted levels.
% Returns a warning if it must be started again. Unless IsUnfiltered is true, the node's handler
% decides what it shows. CallbacksFile is what callbacks.erl exports, and TextCode is
% logger/text.erl of the library.
%
% All commands that watch this node share one filter, so a log call costs the same however many
% watch. It sends each event to the hub, which passes it on to those that keep up. A handler would
% not do: logger spawns to change one, which stops a node at its process limit, and it keeps a dead
% one if two are removed at once.
%
% The filter's owner is `primary' or a handler (see handler.hrl). Each owner has a hub of its own,
% because the commands with --unfiltered need a primary filter in any case.
%
% It is a job, so it gets Send, Sender, Receive, Dropped and OnExit (see beamlink::otp::job).

#{filter := Filter, read_handler := ReadHandler, set_filters := SetFilters} = CallbacksFile,
ReadOwner = fun() -> if IsUnfiltered -> primary; true -> element(1, ReadHandler()) end end,
FilterOwner = ReadOwner(),
Hub = case FilterOwner of
    primary -> beamlink_logs_v1;
    _ -> list_to_atom("beamlink_logs_v1_" ++ atom_to_list(FilterOwner))
end,
#{check_layout := CheckLayout, entries := Entries, shorten := Format} =
    (map_get(view, CallbacksFile))(term_to_binary(TextCode), FilterOwner, Hub),

% Large events are formatted first, so that they fill nobody's window. That runs the node's own
% code, which may block, so another process does it. If that fails, they are passed on as they are.
Shorten = fun(Events) ->
    One = fun(Event) ->
        try
            true = erlang:external_size(Event) >= 65536 andalso not is_map_key(shown, Event),
            Format(Event, false)
        catch _:_ -> Event
        end
    end,
    Room = erlang:system_info(process_limit) - erlang:system_info(process_count),
    case Room >= 8 andalso spawn_monitor(fun() -> exit({short, lists:map(One, Events)}) end) of
        false -> Events;
        {Pid, Monitor} ->
            Timer = erlang:send_after(2000, self(), {'DOWN', Monitor, process, Pid, timeout}),
            Result = receive {'DOWN', Monitor, _, _, Reason} -> Reason end,
            erlang:cancel_timer(Timer),
            exit(Pid, kill),
            case Result of {short, Short} -> Short; _ -> Events end
    end
end,

SetFilter = fun(Ours, Leaving) ->
    sys:replace_state(logger, SetFilters(FilterOwner, Hub, Ours, Leaving), infinity)
end,

Levels = [debug, info, notice, warning, error, critical, alert, emergency],
Update = fun
    ({watch, Pid, Watcher}, Watchers) -> Pid ! welcome, Watchers#{monitor(process, Pid) => Watcher};
    ({'DOWN', Monitor, _, _, _}, Watchers) -> maps:remove(Monitor, Watchers);
    (_, Watchers) -> Watchers
end,
Counted = [{{Level, '$1'}, [{'>', '$1', 0}], ['$_']} || Level <- Levels],
Serve = fun
    Serve(Watchers) when map_size(Watchers) =:= 0 ->
        ok;
    Serve(Before) ->
        garbage_collect(),
        timer:sleep(1),
        {Admitted, Others} = lists:partition(fun erlang:is_map/1, Receive(1000000)),
        Events = case erlang:external_size(Admitted) < 262144 of
            true -> Admitted;
            false -> Shorten(Admitted)
        end,
        lists:member(check, Others) andalso CheckLayout(),
        Watchers = lists:foldl(Update, Before, Others),
        [Pass(Selected) || {_, Selection, Pass, _} <- maps:values(Watchers),
                           [_ | _] = Selected <- [ets:match_spec_run(Events, Selection)]],
        % Dropped events are reported after those that were admitted before them.
        {_, Waiting} = process_info(self(), message_queue_len),
        (Waiting =:= 0 orelse ets:lookup_element(Hub, bytes, 2) < 262144) andalso begin
            ets:insert(Hub, {bytes, 0}),
            [atomics:add(Counters, 2, Count)
             || {Level, Count} <- ets:select(Hub, Counted),
                _ <- [ets:update_counter(Hub, Level, -Count)],
                {Shown, _, _, Counters} <- maps:values(Watchers), lists:member(Level, Shown)]
        end,
        Serve(Watchers)
end,
RunHub = fun(First) ->
    process_flag(priority, high),
    ets:new(Hub, [named_table, public, {write_concurrency, true}]),
    Shared = [{filter, {beamlink_logs, {Filter, {Hub, self()}}}}, {format, Format}],
    ets:insert(Hub, Shared ++ [{Key, 0} || Key <- [bytes | Levels]]),
    CheckLayout(),
    Serve(Update(First, #{})),
    ets:delete(Hub),
    SetFilter([], self())
end,

Window = atomics:new(2, []),
Spec = [{#{level => Level}, [], ['$_']} || Level <- Wanted],
Request = {watch, self(), {Wanted, ets:match_spec_compile(Spec), Sender(self(), Window), Window}},
Join = fun Join() ->
    case whereis(Hub) of
        undefined ->
            spawn_monitor(fun() ->
                (catch register(Hub, self())) =:= true andalso
                    try RunHub(Request) catch _:Failure -> exit(Failure) end
            end);
        Running ->
            Running ! Request,
            monitor(process, Running)
    end,
    % The hub exits after its last watcher, so it may be leaving when we arrive.
    receive
        welcome -> ok;
        {'DOWN', _, _, _, Reason} when Reason =:= normal; Reason =:= noproc -> Join();
        {'DOWN', _, _, _, Reason} -> exit(Reason)
    end
end,
% Refuse to run beside a version before 0.4.0, whose table has this key. It calls the filters of the
% handler, and so also ours.
(catch ets:member(beamlink_logs_v1, shorten)) =:= true
    andalso exit(<<"an older version of beamlink logs is running on this node: stop it first">>),
% A hub that was killed has left its filter.
OnExit(fun(_) -> SetFilter([], none) end),
Join(),
{_, {_, Argument}} = OurFilter = ets:lookup_element(Hub, filter, 2),

% Throws a warning unless our filter is the last one, and in the right place. Otherwise it sees what
% another filter should hide. Logger.add_translator/1, for example, moves Elixir's behind ours.
CheckFilter = fun() ->
    RightOwner = ReadOwner(),
    % Check the ids, too, because a handler loses its id before its configuration is deleted.
    HasHandler = lists:member(FilterOwner, logger:get_handler_ids()),
    Filters = case {FilterOwner, HasHandler andalso logger:get_handler_config(FilterOwner)} of
        {primary, _} -> map_get(filters, logger:get_primary_config());
        {_, {ok, Config}} -> map_get(filters, Config);
        _ ->
            throw(["the node has removed its handler ", atom_to_binary(FilterOwner),
                   ", so events may be missing, and secrets may no longer be hidden"])
    end,
    case {lists:last([none | Filters]), RightOwner, lists:keymember(beamlink_logs, 1, Filters)} of
        {{beamlink_logs, {_, Argument}}, FilterOwner, _} -> ok;
        {_, _, true} -> throw("the node has changed its logger filters, so events may be missing");
        {_, _, false} -> throw("the node has removed our logger filter, so events may be missing")
    end
end,
Loop = fun Loop(Reported) ->
    receive
        {items, Count, Size, Events} ->
            CheckFilter(),
            {Missed, Shown} = lists:partition(fun erlang:is_atom/1, Entries(Events, IsUnfiltered)),
            Dropped(max(Count - Reported, 0) + length(Missed)),
            Send(Shown),
            atomics:sub(Window, 1, Size),
            Loop(max(Count, Reported));
        % This message follows all events that were passed on before Count was read.
        {dropped, Count} ->
            Dropped(max(Count - Reported, 0)),
            Loop(max(Count, Reported));
        check ->
            erlang:send_after(300, self(), check),
            catch Hub ! check,
            self() ! {dropped, atomics:get(Window, 2)},
            CheckFilter(),
            Loop(Reported);
        {'DOWN', _, _, _, Reason} ->
            exit(Reason)
    end
end,
SetFilter([OurFilter], none),
Send([ready]),
process_flag(priority, low),
self() ! check,
try Loop(0) catch throw:Warning -> Warning end.
