%% Returns what `khepri:get/3` answers for the first of `Paths`, as encoded lists that have at most
%% `Page` bytes together. The first answer alone may have `Largest` bytes. If it has more, the
%% result is its size. One query for each path lets the writes of others pass between them.
%%
%% Interpreted code is slow, so each step takes several paths: as many as are likely to fit.
Fetch = fun
    Fetch(Left, Count, Used) when Count > 0, Left =/= [] ->
        {Now, Later} = lists:split(min(Count, length(Left)), Left),
        Stores = lists:duplicate(length(Now), Store),
        Options = lists:duplicate(length(Now), #{timeout => Timeout}),
        Answers = lists:zipwith3(fun khepri:get/3, Stores, Now, Options),
        case erlang:external_size(Answers) of
            Size when Used =:= 0, Size > Largest -> Size;
            Size when Used > 0, Used + Size > Page -> [];
            Size ->
                Next = min(16 * Count, (Page - Used - Size) * Count div Size),
                [term_to_binary(Answers, [{minor_version, 2}]) | Fetch(Later, Next, Used + Size)]
        end;
    Fetch(_, _, _) -> []
end,
Fetch(Paths, 1, 0).
