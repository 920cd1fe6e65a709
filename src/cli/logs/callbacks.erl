% The code of watch.erl that runs in other processes than its own. This file is compiled, because
% evaluated code would enlarge their heaps. The table and the hub are named beamlink_logs_v1.

% This part is compiled for speed. A process that logs runs it only for a large or huge event.
View = fun(TextCode) when is_binary(TextCode) -> script:include("view.hrl") end,

Fits = script:include("../../probe/script/fits.hrl"),

% An event with more elements than the window has bytes is not measured. It counts as 16 KiB, and
% the process that logs formats it, as in AdmitLarge. The hub of an older version would measure it.
%
% A heap limit must have 100 words for each element. Smaller limits are ruled out first, because a
% second count would double the garbage, and a missed event must not fill the window.
AdmitHuge = fun(#{level := Level} = Event) ->
    {_, #{size := Limit}} = process_info(self(), max_heap_size),
    case (Limit =:= 0 orelse Limit > 100 * 262144)
         andalso ets:update_counter(beamlink_logs_v1, bytes, 16384) < 262144
         andalso (Limit =:= 0 orelse Fits(Event, Limit div 100, all_maps))
         andalso ets:lookup(beamlink_logs_v1, format_huge) of
        [{_, Format}] -> beamlink_logs_v1 ! Format(Event);
        _ -> ets:update_counter(beamlink_logs_v1, Level, 1)
    end
end,
% To measure nested metadata takes heap, and `logs' does not show it. So it is dropped while the hub
% says that no filter or formatter needs it. Three keys stay, by which messages are formatted.
DropNested = fun(#{meta := Meta} = Event) ->
    case map_size(Meta) =< 1000 andalso ets:member(beamlink_logs_v1, drops_nested)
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
% counts further events by level. The hub may be that of another version, so its table says what
% becomes of a large event.
Admit = fun(#{level := Level, msg := Message, meta := Meta} = Event) ->
    case Fits([Message | Meta], 262144, all_maps) andalso erlang:external_size(Event) of
        false -> AdmitHuge(Event);
        Size ->
            case ets:update_counter(beamlink_logs_v1, bytes, Size) < 262144 of
                true -> beamlink_logs_v1 ! Event;
                false when Size < 65536 -> ets:update_counter(beamlink_logs_v1, Level, 1);
                false -> (ets:lookup_element(beamlink_logs_v1, shorten, 2))(Event)
            end
    end
end,
Filter = fun(Event, _) -> catch Admit(DropNested(Event)), ignore end,
% A large event counts as 16 KiB, because it is shortened. If its copy would be large too, the
% process that logs formats it, as it does for any handler. That evaluates code, so a process only
% counts the event if its heap limit is less than 100 times as large.
AdmitLarge = fun(#{level := Level} = Event) ->
    Refund = {2, 16384 - erlang:external_size(Event), 0, 0},
    HasRoom = ets:update_counter(beamlink_logs_v1, bytes, Refund) < 262144,
    case {HasRoom andalso erts_debug:flat_size(Event), process_info(self(), max_heap_size)} of
        {Words, _} when HasRoom, Words < 65536 -> beamlink_logs_v1 ! Event;
        {Words, {_, #{size := Limit}}} when HasRoom, Limit =:= 0 orelse Limit > 100 * Words ->
            beamlink_logs_v1 ! (ets:lookup_element(beamlink_logs_v1, format, 2))(Event);
        _ -> ets:update_counter(beamlink_logs_v1, Level, 1)
    end
end,

ChangeFilters = script:include("../../../crates/node/src/otp/logger/change_filters.hrl"),
% Returns a fun for sys:replace_state/2 of the logger process. Ours are added only while there is a
% hub, and removed only if there is none. add_primary_filter/2 would put them before the node's own
% filters, which may hide secrets.
SetFilters = fun(Ours, Leaving) ->
    fun(State) ->
        whereis(beamlink_logs_v1) =:= Leaving andalso unregister(beamlink_logs_v1),
        Change = fun(Filters) -> lists:keydelete(beamlink_logs, 1, Filters) ++ Ours end,
        is_pid(whereis(beamlink_logs_v1)) =:= (Ours =/= []) andalso ChangeFilters(primary, Change),
        State
    end
end,

#{admit_large => AdmitLarge, change_filters => SetFilters, filter => Filter, fits => Fits,
  view => View}.
