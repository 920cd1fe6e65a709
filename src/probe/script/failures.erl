% Counts crashes and other error events with a primary filter of the logger. account.rs has the
% type. No message and no exit reason leaves the process that logs, only names and pids.
%
% It is given these variables:
%   CommonFile     what common.erl exports
%   CallbacksFile  what callbacks.erl exports

#{at_exit := AtExit, name_of := NameOf, 'try' := Try} = CommonFile,
#{set_filter := SetFilter} = CallbacksFile,

% {events, Count}, {ready}, and {What Describe of callbacks.erl returns, Count}
Counts = ets:new(beamlink_probe, [public]),

LocalName = fun
    (Pid) when is_pid(Pid), node(Pid) =:= node() -> Try(fun() -> NameOf(Pid) end);
    (_) -> nil
end,
StartCounting = fun() ->
    ets:insert(Counts, {events, 0}),
    Remove = SetFilter(Counts, none),
    AtExit(filter, fun() -> sys:replace_state(logger, Remove, 1000) end),
    catch logger ! {system, {self(), ignored}, {replace_state, SetFilter(Counts, self())}}
end,

% Returns the events since the previous call, `silent` if the logger has not added the filter, or
% `nil` if it drops errors before any filter.
TakeFailures = fun() ->
    Rows = ets:select(Counts, ets:fun2ms(fun({Key, _} = Row) when is_tuple(Key) -> Row end)),
    [ets:delete(Counts, Key) || {Key, _} <- Rows],
    [Events, _] = ets:update_counter(Counts, events, [{2, 0}, {2, 0, -1, 0}]),
    Weight = max(100, Events) / 100,
    IsQuiet = logger:compare_levels(map_get(level, logger:get_primary_config()), error) =:= gt,
    case ets:member(Counts, ready) of
        _ when IsQuiet -> nil;
        true -> [#{kind => Kind, report => Report, reason => Reason, function => Function,
                   callee => Callee, callee_name => LocalName(Callee), count => Count * Weight}
                 || {{Kind, Report, Reason, Function, Callee}, Count} <- Rows, Report =/= repeated];
        false -> silent
    end
end,

#{start_counting => StartCounting, take_failures => TakeFailures}.
