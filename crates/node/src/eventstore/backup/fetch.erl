% Returns [Value] for each of Paths, or [] if it does not exist. It stops early when the values
% have 1 MiB. One query for each value lets the writes of others pass between them.
Fetch = fun
    Fetch([Path | Rest], Room) when Room > 0 ->
        case khepri:get(Store, Path, #{timeout => Timeout}) of
            {ok, Value} -> [[Value] | Fetch(Rest, Room - erlang:external_size(Value))];
            {error, {khepri, node_not_found, _}} -> [[] | Fetch(Rest, Room)];
            Error -> error(Error)
        end;
    Fetch(_, _) -> []
end,
Fetch(Paths, 1048576).
