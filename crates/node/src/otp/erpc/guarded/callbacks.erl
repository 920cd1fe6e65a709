% Returns the logger filter of output.erl, which runs in each process that logs. This file is
% compiled, because evaluated code would enlarge their heaps.
%
% The logger sends an event to the node of its group leader. The filter keeps that up while Relay
% stands in for Leader.
fun
    (#{meta := #{gl := Relay} = Old, level := Level, msg := Msg} = Event, {Relay, Leader}) ->
        Meta = Old#{gl := Leader},
        Request = case Msg of
            {string, Said} -> {log, Level, Said, Meta};
            {report, Said} -> {log, Level, Said, Meta};
            {Format, Arguments} -> {log, Level, Format, Arguments, Meta}
        end,
        erlang:send({logger_proxy, node(Leader)}, Request, [noconnect]),
        Event#{meta := Meta};
    (_, _) -> ignore
end.
