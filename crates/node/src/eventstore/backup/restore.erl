% Creates Records in their order, and skips those that exist with the same value. Each is
% {Path, Pattern, Value}, where Pattern is Path with the condition under which it may be created.
% Returns {Outcome, Done, Created, Raced}. Outcome is ok, or says why the next record was not
% stored: differs if it exists with another value, refused if its condition does not hold. Raced
% says whether a record appeared while it was being created.
%
% `Store` is the id of the store, and `Timeout` is in milliseconds. Unless `Writes` is true, a
% missing record only counts as created.
Options = #{timeout => Timeout},
Compare = fun(Path, Value) ->
    case khepri:get(Store, Path, Options) of
        {ok, Value} -> same;
        {ok, _} -> differs;
        {error, {khepri, node_not_found, _}} -> missing;
        Error -> error(Error)
    end
end,
Create = fun(Path, Pattern, Value) ->
    case Writes andalso khepri:create(Store, Pattern, Value, Options) of
        false -> created;
        ok -> created;
        % Another import was faster, or khepri has repeated the command after a change of leader.
        {error, {khepri, _, _}} -> case Compare(Path, Value) of same -> raced; Found -> Found end;
        Error -> error(Error)
    end
end,
Restore = fun
    Restore([], Done, Created, Raced) -> {ok, Done, Created, Raced};
    Restore([{Path, Pattern, Value} | Rest], Done, Created, Raced) ->
        Found = Compare(Path, Value),
        case if Found =:= missing -> Create(Path, Pattern, Value); true -> Found end of
            created -> Restore(Rest, Done + 1, Created + 1, Raced);
            same -> Restore(Rest, Done + 1, Created, Raced);
            raced -> Restore(Rest, Done + 1, Created, true);
            differs -> {differs, Done, Created, Raced};
            missing -> {refused, Done, Created, Raced}
        end
end,
Restore(Records, 0, 0, false).
