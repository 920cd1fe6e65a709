%% Returns how many of the first `Events` are stored. Each is `{Path, Fields}`, and counts if the
%% record at `Path` has these fields.
%%
%% `Store` is the id of the store, and `Timeout` is in milliseconds.
IsStored = fun({Path, Fields}) ->
    case khepri:get(Store, Path, #{timeout => Timeout}) of
        {ok, Record} -> is_map(Record) andalso maps:with(maps:keys(Fields), Record) =:= Fields;
        Error -> exit(Error)
    end
end,
length(lists:takewhile(IsStored, Events)).
