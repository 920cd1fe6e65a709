%% Returns what `khepri:get/3` answers for the first of `Paths`, as encoded lists that have at most
%% `Page` bytes together. The first answer alone may have `Largest` bytes. If it has more, the
%% result is its size. One query for each path lets the writes of others pass between them.
%%
%% Interpreted code is slow, so each step takes several paths: as many as are likely to fit.
%%
%% `Store` is the id of the store, and `Timeout` is in milliseconds.
Fetch = fun
    Fetch(Left, Count, Used) when Count > 0, Left =/= [] ->
        {Now, Later} = lists:split(min(Count, length(Left)), Left),
        Stores = lists:duplicate(length(Now), Store),
        Options = lists:duplicate(length(Now), #{timeout => Timeout}),
        Answers = lists:zipwith3(fun khepri:get/3, Stores, Now, Options),
        %% Unlike term_to_binary, this copies no large binary of answers that will not be sent.
        Encoded = erlang:term_to_iovec(Answers, [{minor_version, 2}]),
        case iolist_size(Encoded) of
            Size when Used =:= 0, Size > Largest -> Size;
            Size when Used > 0, Used + Size > Page -> [];
            Size ->
                Next = min(16 * Count, (Page - Used - Size) * Count div Size),
                [iolist_to_binary(Encoded) | Fetch(Later, Next, Used + Size)]
        end;
    Fetch(_, _, _) -> []
end,
%% A larger heap saves the garbage collections that would copy the answers again and again.
process_flag(min_heap_size, 500 * min(length(Paths), 200)),
Fetch(Paths, 1, 0).
