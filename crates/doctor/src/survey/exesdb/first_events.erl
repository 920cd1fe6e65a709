%% Returns whether this node's replica of `Store` has one of the events `Known`, and the first
%% events of up to `Wanted` further streams. An event is `{Stream, Id, Time}`. It asks no other
%% node, and fails if the replica does not answer.
Options = #{timeout => 500},
First = fun(Stream) ->
    case khepri:get(Store, [streams, Stream, <<"000000">>], Options) of
        {ok, #{event_id := Id, created_epoch := Time}} -> {Id, Time};
        {ok, _} -> none;
        {error, {khepri, node_not_found, _}} -> none
    end
end,
%% Returns the Nth name under which a restore or an import may have stored a stream's first event.
Copy = fun
    (Stream, 0) -> Stream;
    (Stream, N) when is_atom(Stream) -> <<(atom_to_binary(Stream))/binary, ".conflict-",
                                          (integer_to_binary(N))/binary>>;
    (Stream, N) -> <<Stream/binary, ".conflict-", (integer_to_binary(N))/binary>>
end,
%% The numbers of conflict streams can have gaps, so give up only after eight free names in a row.
%% Listing the streams instead would keep a large store busy at each poll.
IsStored = fun IsStored({Stream, Id, Time} = Event, N, Free) ->
    case First(Copy(Stream, N)) of
        {Id, Time} -> true;
        none -> Free < 7 andalso IsStored(Event, N + 1, Free + 1);
        _ -> IsStored(Event, N + 1, 0)
    end
end,
HasOne = lists:any(fun(Event) -> IsStored(Event, 0, 0) end, Known),
%% A replica that has lost the known events offers no new ones, because they would hide the loss.
Streams = case Wanted > 0 andalso (HasOne orelse Known =:= []) of
    true ->
        {ok, Found} = khepri_adv:get_many(Store, [streams],
                                          Options#{props_to_return => [child_names]}),
        Names = lists:append([Some || #{child_names := Some} <- maps:values(Found)]),
        lists:sublist(Names -- [Stream || {Stream, _, _} <- Known], Wanted);
    false -> []
end,
{HasOne, [{Stream, Id, Time} || Stream <- Streams, {Id, Time} <- [First(Stream)]]}.
