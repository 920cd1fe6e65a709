% The code of watch.erl that runs in other processes than its own. This file is compiled, because
% evaluated code would enlarge their heaps. Hub is the name of a hub and of its table.

% These parts are compiled for speed. A process that logs runs them only for a large or huge event.
ReadHandler = (fun() -> script:include("handler.hrl") end)(),
View = fun(TextCode, Owner, Hub) when is_binary(TextCode), is_atom(Owner), is_atom(Hub) ->
    script:include("view.hrl")
end,

Fits = script:include("../../probe/script/fits.hrl"),

% An event with more elements than the window has bytes is not measured. It counts as 16 KiB, and
% the process that logs formats it, as in AdmitLarge.
%
% A heap limit must have 100 words for each element. Smaller limits are ruled out first, because a
% second count would double the garbage, and a missed event must not fill the window.
AdmitHuge = fun(#{level := Level} = Event, Hub) ->
    {_, #{size := Limit}} = process_info(self(), max_heap_size),
    case (Limit =:= 0 orelse Limit > 100 * 262144)
         andalso ets:update_counter(Hub, bytes, 16384) < 262144
         andalso (Limit =:= 0 orelse Fits(Event, Limit div 100, all_maps)) of
        true -> Hub ! (ets:lookup_element(Hub, format, 2))(Event, true);
        false -> ets:update_counter(Hub, Level, 1)
    end
end,
% A large event counts as 16 KiB, because it is shortened. If its copy would be large too, the
% process that logs formats it, as it does for any handler. That evaluates code, so a process only
% counts the event if its heap limit is less than 100 times as large.
AdmitLarge = fun(#{level := Level} = Event, Hub) ->
    Refund = {2, 16384 - erlang:external_size(Event), 0, 0},
    HasRoom = ets:update_counter(Hub, bytes, Refund) < 262144,
    case {HasRoom andalso erts_debug:flat_size(Event), process_info(self(), max_heap_size)} of
        {Words, _} when HasRoom, Words < 65536 -> Hub ! Event;
        {Words, {_, #{size := Limit}}} when HasRoom, Limit =:= 0 orelse Limit > 100 * Words ->
            Hub ! (ets:lookup_element(Hub, format, 2))(Event, false);
        _ -> ets:update_counter(Hub, Level, 1)
    end
end,
% To measure nested metadata takes heap, and `logs' does not show it. So it is dropped while the hub
% says that no formatter needs it. Three keys stay, by which messages are formatted.
DropNested = fun(#{meta := Meta} = Event, Hub) ->
    case map_size(Meta) =< 1000 andalso ets:member(Hub, drops_nested)
         andalso [Key || Key <- maps:keys(Meta),
                         is_map(map_get(Key, Meta)) orelse is_list(map_get(Key, Meta))
                             orelse is_tuple(map_get(Key, Meta))
                             orelse is_function(map_get(Key, Meta)),
                         Key =/= domain, Key =/= error_logger, Key =/= report_cb] of
        [_ | _] = Nested -> Event#{meta := maps:without(Nested, Meta), is_partial => true};
        _ -> Event
    end
end,
% This runs in the process that logs. It admits 256 KiB until the hub has emptied its mailbox, and
% counts further events by level.
Admit = fun(#{level := Level, msg := Message, meta := Meta} = Event, Hub) ->
    case Fits([Message | Meta], 262144, all_maps) andalso erlang:external_size(Event) of
        false -> AdmitHuge(Event, Hub);
        Size ->
            case ets:update_counter(Hub, bytes, Size) < 262144 of
                true -> Hub ! Event;
                false when Size < 65536 -> ets:update_counter(Hub, Level, 1);
                false -> AdmitLarge(Event, Hub)
            end
    end
end,
% The filter answers `ignore', because returning the event would override `filter_default'. It does
% nothing once its hub has exited, because the application may restore a configuration that has it.
Filter = fun(Event, {Hub, Pid}) ->
    whereis(Hub) =:= Pid andalso (catch Admit(DropNested(Event, Hub), Hub)),
    ignore
end,

ChangeFilters = script:include("../../../crates/node/src/otp/logger/change_filters.hrl"),
% Returns a fun for sys:replace_state/2 of the logger process. It adds our filters only while there
% is a hub, and removes them only if there is none. The functions of logger would put them before
% the node's own filters, which may hide secrets.
SetFilters = fun(Owner, Hub, Ours, Leaving) ->
    fun(State) ->
        whereis(Hub) =:= Leaving andalso unregister(Hub),
        Change = fun(Filters) -> lists:keydelete(beamlink_logs, 1, Filters) ++ Ours end,
        is_pid(whereis(Hub)) =:= (Ours =/= []) andalso ChangeFilters(Owner, Change),
        State
    end
end,

#{filter => Filter, fits => Fits, read_handler => ReadHandler, set_filters => SetFilters,
  view => View}.
