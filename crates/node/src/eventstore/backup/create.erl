%% Creates in one transaction those of `Values` that do not exist at their `Paths`. `Patterns` are
%% the same paths, with the conditions for creating them. `Firsts` has the paths of the first event
%% of each stream's run, and of every snapshot.
%%
%% Returns {Created, Raced, Left}. `Raced` says whether a record appeared while it was being
%% created. `Left` has {Index, differs | missing} for each record that the store does not have
%% afterwards, in the order of the indexes.
%%
%% The transactions consist of exported functions, as in `append.erl`. `Store` is the id of the
%% store, and `Timeout` is in milliseconds.
Run = fun(Function, Arguments, Mode) ->
    case khepri:transaction(Store, Function, Arguments, Mode, #{timeout => Timeout}) of
        {ok, Wrapped} when is_list(Wrapped) -> Wrapped;
        Bare when is_list(Bare) -> Bare;
        Error -> error(Error)
    end
end,
%% Returns the records that the store does not have, each with the reason.
Compare = fun(Records) ->
    Found = Run(fun lists:map/2, [fun khepri_tx:get/1, [Path || {{_, Path}, _, _} <- Records]], ro),
    [{case Got of {ok, _} -> differs; {error, {khepri, node_not_found, _}} -> missing end, Record}
     || {Got, {_, _, Value} = Record} <- lists:zip(Found, Records), Got =/= {ok, Value}]
end,
All = lists:zip3(lists:zip(lists:seq(0, length(Paths) - 1), Paths), Patterns, Values),
%% Ask first whether any record exists. Usually none does, and then only compiled code runs for
%% each record. If the first of a stream's events here is absent, so are the later ones, unless the
%% stream has a gap. `Patterns` then refuse the write, because they check the stream's length.
{Skipped, New} =
    case lists:member(true, Run(fun lists:map/2, [fun khepri_tx:exists/1, Firsts], ro)) of
        false -> {[], All};
        true ->
            Unlike = Compare(All),
            %% Skip all of a stream that differs. Its next missing event may have a predecessor
            %% that is equal, but it belongs to another history than the stored one.
            Streams = [Stream || {differs, {{_, [streams, Stream, _]}, _, _}} <- Unlike],
            IsSkipped = fun({Why, {{_, [_, Name | _]}, _, _}}) ->
                Why =:= differs orelse lists:member(Name, Streams)
            end,
            {Differing, Missing} = lists:partition(IsSkipped, Unlike),
            {Differing, [Record || {_, Record} <- Missing]}
    end,
{_, NewPatterns, NewValues} = lists:unzip3(New),
Puts = [fun khepri_tx:put/2, NewPatterns, NewValues],
Results = case New of [] -> []; _ -> Run(fun lists:zipwith/3, Puts, rw) end,
{Failed, Left} =
    case lists:usort([ok | Results]) of
        [ok] -> {[], []};
        _ ->
            Refused = [Record || {Result, Record} <- lists:zip(Results, New), Result =/= ok],
            {Refused, Compare(Refused)}
    end,
{length(New) - length(Failed), length(Left) < length(Failed),
 lists:sort([{Index, Why} || {Why, {{Index, _}, _, _}} <- Skipped ++ Left])}.
