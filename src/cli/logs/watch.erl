% Sends {Level, Microseconds, Pid, Metadata, Text} for each log event of the Wanted levels.
% TextCode is logger/text.erl of the library.
%
% All commands that watch this node share one primary filter, so a log call costs the same however
% many watch. It sends each event to the hub, which passes it on to those that keep up. A handler
% would not do: logger spawns to change one, which stops a node at its process limit, and it keeps
% a dead one if two are removed at once.

% This runs in the process that logs. Each variable and each call would cost it 40 reductions.
Filter = fun(Event, _) ->
    catch case erlang:external_size(Event) < 262144 of
        true -> beamlink_logs_v1 ! Event;
        false -> (ets:lookup_element(beamlink_logs_v1, shorten, 2))(Event)
    end,
    ignore
end,
Text = fun(Event) -> erl_eval:expr(TextCode, #{'Event' => Event}, none, none, value) end,
% Other values could be of any size, or have fields that Inspect hides.
Metadata = fun(Meta) ->
    Standard = [ansi_color, application, domain, erl_level, error_logger, file, gl, line,
                logger_formatter, mfa, pid, report_cb, time],
    [Pair || {_, Value} = Pair <- maps:to_list(maps:without(Standard, Meta)),
             is_atom(Value) orelse is_number(Value) orelse is_binary(Value),
             erlang:external_size(Pair) < 300]
end,
% The process that logs formats an event which is too large to copy, as it does for any handler.
Shorten = fun(#{meta := Meta} = Event) ->
    Kept = maps:merge(maps:with([time, pid], Meta), maps:from_list(Metadata(Meta))),
    beamlink_logs_v1 ! Event#{msg := {string, Text(Event)}, meta := Kept}
end,

% add_primary_filter/2 would put ours before the node's own filters, which may hide secrets.
% Inside the logger process, no other change can come between reading and writing.
SetFilters = fun(Ours) ->
    Caller = self(),
    Change = fun(State) ->
        {ok, #{filters := Filters} = Config} = logger_config:get(logger, primary),
        Changed = lists:keydelete(beamlink_logs, 1, Filters) ++ Ours,
        lists:member(whereis(beamlink_logs_v1), [Caller, undefined]) andalso Changed =/= Filters
            andalso logger_config:set(logger, primary, Config#{filters := Changed}),
        State
    end,
    sys:replace_state(logger, Change, infinity)
end,
Update = fun
    ({watch, Pid, Watcher}, Watchers) -> Watchers#{monitor(process, Pid) => Watcher};
    ({'DOWN', Monitor, _, _, _}, Watchers) -> maps:remove(Monitor, Watchers);
    (_, Watchers) -> Watchers
end,
Serve = fun
    Serve(Watchers) when map_size(Watchers) =:= 0 ->
        ok;
    Serve(Before) ->
        {Events, Others} = lists:partition(fun erlang:is_map/1, ReceiveAll()),
        Watchers = lists:foldl(Update, Before, Others),
        [Pass(Selected) || {Selection, Pass} <- maps:values(Watchers),
                           [_ | _] = Selected <- [ets:match_spec_run(Events, Selection)]],
        Serve(Watchers)
end,
Hub = fun(First) ->
    process_flag(priority, high),
    % The table of the hub before this one is deleted before its name is free.
    ets:insert(ets:new(beamlink_logs_v1, [named_table]), {shorten, Shorten}),
    SetFilters([{beamlink_logs, {Filter, []}}]),
    Serve(Update(First, #{})),
    SetFilters([]),
    ets:delete(beamlink_logs_v1)
end,

Entry = fun(#{level := Level, meta := Meta, msg := {Kind, Message}} = Event) ->
    Short = Kind =:= string andalso unicode:characters_to_binary(Message),
    {Level, maps:get(time, Meta, none), maps:get(pid, Meta, none), Metadata(Meta),
     if byte_size(Short) =< 8192 -> Short; true -> Text(Event) end}
end,
Entries = fun(Event) ->
    try [Entry(Event) || logger_filters:progress(Event, stop) =/= stop]
    catch _:_ -> Dropped(1), []
    end
end,
Window = atomics:new(2, []),
Spec = [{#{level => Level}, [], ['$_']} || Level <- Wanted],
Request = {watch, self(), {ets:match_spec_compile(Spec), Sender(self(), Window)}},
Join = fun() ->
    case whereis(beamlink_logs_v1) of
        undefined ->
            Start = fun() ->
                (catch register(beamlink_logs_v1, self())) =:= true andalso
                    try Hub(Request) catch _:Failure -> exit(Failure) end
            end,
            spawn_monitor(Start);
        Running ->
            Running ! Request,
            monitor(process, Running)
    end
end,
Loop = fun Loop(Counted) ->
    Idle = atomics:get(Window, 2),
    receive
        {items, Count, Size, Events} ->
            Dropped(max(Count - Counted, 0)),
            Send(lists:flatmap(Entries, Events)),
            atomics:sub(Window, 1, Size),
            Loop(max(Count, Counted));
        % The hub exits after its last watcher, so it may have been leaving when we arrived.
        {'DOWN', _, _, _, Reason} when Reason =:= normal; Reason =:= noproc ->
            Join(),
            Loop(Counted);
        {'DOWN', _, _, _, Reason} ->
            exit(Reason)
    after 300 ->
        Dropped(Idle - Counted),
        Loop(Idle)
    end
end,
% A hub that was killed has left its filter.
OnExit(fun(_) -> SetFilters([]) end),
Join(),
process_flag(priority, low),
Loop(0).
