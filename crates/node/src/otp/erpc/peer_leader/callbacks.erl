% The code of filter.erl that runs in other processes than its own. This file is compiled, because
% evaluated code would enlarge their heaps.

% This runs in each process that logs. The logger sends an event to the node of its group leader,
% and the filter keeps that up while Output stands in for Leader.
Filter = fun
    (#{meta := #{gl := Output} = Old, level := Level, msg := Msg} = Event, {Output, Leader}) ->
        Meta = Old#{gl := Leader},
        % Tell Leader which node can format the event, because it may be unable to reach the one
        % that has logged.
        Sent = Meta#{beamlink_via => node()},
        Request = case Msg of
            {string, Said} -> {log, Level, Said, Sent};
            {report, Said} -> {log, Level, Said, Sent};
            {Format, Arguments} -> {log, Level, Format, Arguments, Sent}
        end,
        % logger_proxy serves the whole node, so it must not wait for Leader.
        Options = [noconnect | [nosuspend || self() =:= whereis(logger_proxy)]],
        erlang:send({logger_proxy, node(Leader)}, Request, Options),
        Event#{meta := Meta};
    (_, _) -> ignore
end,

ChangeFilters = script:include("../../logger/change_filters.hrl"),
% Returns a fun for sys:replace_state/2 of the logger process.
InLogger = fun(Change) -> fun(State) -> ChangeFilters(primary, Change), State end end,
% Takes the lowest free number, so that the node keeps few atoms.
FreeId = fun FreeId(Number, Filters) ->
    Id = list_to_atom("beamlink_output_" ++ integer_to_list(Number)),
    case lists:keymember(Id, 1, Filters) of true -> FreeId(Number + 1, Filters); false -> Id end
end,

Add = fun(Pids) -> InLogger(fun(Old) -> [{FreeId(1, Old), {Filter, Pids}} | Old] end) end,
Remove = fun(Pids) -> InLogger(fun(Old) -> lists:keydelete({Filter, Pids}, 2, Old) end) end,

#{add => Add, remove => Remove}.
