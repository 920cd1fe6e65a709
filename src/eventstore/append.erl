%% Appends `Events`, a list of `{Version, Key, NewEvent}`, if `Stream` has exactly `Length` events.
%% Returns `{stored, NumberOfMembers}`, `wrong_version` or an error.
%%
%% The check and all writes are one Ra command, so they are atomic, and no event is overwritten.
%% The transaction consists of exported functions: khepri would compile any other fun, and would
%% put its code into the log of each member.
Records =
    [begin
         Now = 'Elixir.DateTime':utc_now(),
         Micros = 'Elixir.DateTime':to_unix(Now, microsecond),
         {Key, 'Elixir.ExESDB.StreamsHelper':to_event_record(Event, Stream, Version, Now, Micros)}
     end
     || {Version, Key, Event} <- Events],
Missing = {if_node_exists, false},
HasLength = {if_any, [{if_child_list_length, Length} | [Missing || Length =:= 0]]},
%% A failed put does not abort the transaction. So the path of each further event leads through the
%% event before it, which must be the one of this request, and back up to the stream (`$^`).
Parents =
    [[streams, {if_all, [Stream, HasLength]}]
     | [[streams, Stream, {if_all, [Key, {if_data_matches, Own, [], undefined}]}, $^]
        || {Key, Record} <- lists:droplast(Records),
           Own <- [maps:with([event_id, created_epoch], Record)]]],
{Keys, Data} = lists:unzip(Records),
Paths = [Parent ++ [{if_all, [Key, Missing]}] || {Parent, Key} <- lists:zip(Parents, Keys)],
Options = #{timeout => Timeout},
Results =
    case {Paths, Data} of
        {[Path], [One]} ->
            %% A transaction would cost a second command, by which khepri finds duplicates.
            [khepri:put(Store, Path, One, Options)];
        _ ->
            Puts = [fun khepri_tx:put/2, Paths, Data],
            case khepri:transaction(Store, fun lists:zipwith/3, Puts, rw, Options) of
                {ok, All} -> All;
                Error -> [Error]
            end
    end,
case [Result || Result <- Results, Result =/= ok] of
    [] -> {stored, length(ra_leaderboard:lookup_members(Store))};
    [{error, {khepri, _, #{node_path := [streams, Stream]}}} | _] -> wrong_version;
    [Failed | _] -> Failed
end.
