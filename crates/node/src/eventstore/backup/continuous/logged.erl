%% Returns what the Raft entries `First` to `Last` of `Store` have written: {Stream, Version} for an
%% event, and `unknown` for each entry that may have changed events or snapshots in another way. It
%% returns only `unknown` for more than `Most` writes. ExESDB pushes nothing until its leader has
%% changed once, and a listing blocks the leader.
%%
%% It only reads the tables in which ra 2 and 3 keep their newest entries, and sends no message.
%% With another layout of these tables, it fails or returns `unknown`.
#{names := #{open_mem_tbls := Open}} = ra_system:fetch(khepri),
Tables = [Table || {_, Table} <- ets:lookup(Open, ra_directory:uid_of(khepri, Store))],
Put = fun khepri_tx:put/2,
%% Returns the paths to which a command writes. The names with `_v` are those of khepri 0.19 and
%% later. The transactions are beamlink's own.
Paths = fun
    ({put, Path, _, _}) -> [Path];
    ({ack_triggered, _}) -> [];
    ({put_v, {put_v1, Path, _, _, _}, _}) -> [Path];
    ({ack_triggered_v, _, _}) -> [];
    ({dedup, _, _, {tx, _, [Function, Many, _]}}) when Function =:= Put -> Many;
    ({dedup_ack, _}) -> [];
    ({tx_v, {tx_v1, _, [Function, Many, _]}, _}) when Function =:= Put -> Many;
    ({dedup_ack_v, _, _}) -> [];
    (_) -> [[]]
end,
All = lists:flatmap(fun(Index) ->
    case lists:append([ets:lookup(Table, Index) || Table <- Tables]) of
        [{_, _, {'$usr', _, Command, _}}] -> Paths(Command);
        _ -> [[]]
    end
end, lists:seq(First, Last)),
Name = fun({if_all, [Part | _]}) -> Part; (Part) -> Part end,
%% A path may lead through other events, and back up with `$^`, so only its end counts.
Written = fun
    ([streams | _] = Path) ->
        case lists:reverse(Path) of
            [Key, Stream, streams | _] -> [{Name(Stream), binary_to_integer(Name(Key))}];
            [Key, $^, _, Stream, streams | _] -> [{Name(Stream), binary_to_integer(Name(Key))}];
            _ -> [unknown]
        end;
    ([Root | _]) when is_atom(Root), Root =/= snapshots -> [];
    (_) -> [unknown]
end,
case length(All) =< Most of
    true -> lists:flatmap(Written, All);
    false -> [unknown]
end.
