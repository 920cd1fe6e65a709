% Creates Records in their order, and skips those that exist with the same value. Each is
% {Path, Pattern, Value}, where Pattern is Path with the condition under which it may be created.
% Returns {Outcome, Done, Created}. Outcome is ok, or says why the next record was not stored:
% differs if it exists with another value, refused if its condition does not hold.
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
    case khepri:create(Store, Pattern, Value, Options) of
        ok -> created;
        % Another import may have been faster.
        {error, {khepri, _, _}} -> Compare(Path, Value);
        Error -> error(Error)
    end
end,
Restore = fun
    Restore([], Done, Created) -> {ok, Done, Created};
    Restore([{Path, Pattern, Value} | Rest], Done, Created) ->
        Found = Compare(Path, Value),
        case if Found =:= missing -> Create(Path, Pattern, Value); true -> Found end of
            created -> Restore(Rest, Done + 1, Created + 1);
            same -> Restore(Rest, Done + 1, Created);
            differs -> {differs, Done, Created};
            missing -> {refused, Done, Created}
        end
end,
Restore(Records, 0, 0).
