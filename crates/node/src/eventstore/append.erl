%% Appends `Events`, a list of `{Version, Key, NewEvent}`. The first one goes to `Path`, whose
%% conditions check the version. Returns `{written, ok | FirstError, RaServer}`. If ExESDB does not
%% convert the events, it writes nothing and returns `{refused, Reason}`.
%%
%% The check and all writes are one Ra command, so they are atomic, and no event is overwritten.
%% The transaction consists of exported functions: khepri would compile any other fun, and would
%% put its code into the log of each member.
%%
%% `Stream` is the name of the stream. `Store` is the id of the store, and `Timeout` is in
%% milliseconds.
Convert = fun({Version, Key, Event}) ->
    Now = 'Elixir.DateTime':utc_now(),
    Micros = 'Elixir.DateTime':to_unix(Now, microsecond),
    {Key, 'Elixir.ExESDB.StreamsHelper':to_event_record(Event, Stream, Version, Now, Micros)}
end,
%% Any other id than a binary could be taken for a part of the pattern.
Unique = fun
    (#{event_id := Id} = Record) when is_binary(Id) -> maps:with([event_id, created_epoch], Record);
    (Record) -> maps:with([created_epoch], Record)
end,
try lists:map(Convert, Events) of
    Records ->
        %% A failed put does not abort the transaction. So the path of each further event leads
        %% through the event before it, which must be the one of this request, and back up to the
        %% stream (`$^`).
        Further =
            [[streams, Stream,
              {if_all, [Before, {if_data_matches, Unique(Own), [], undefined}]},
              $^,
              {if_all, [Key, {if_node_exists, false}]}]
             || {{Before, Own}, {Key, _}} <- lists:zip(lists:droplast(Records), tl(Records))],
        Puts = [fun khepri_tx:put/2, [Path | Further], [Record || {_, Record} <- Records]],
        First = fun(Results) -> hd([Failed || Failed <- Results, Failed =/= ok] ++ [ok]) end,
        %% khepri 0.20 returns the bare list, and raises its errors. The events may be stored all
        %% the same, so the `catch` below must not cover this call.
        Result =
            case khepri:transaction(Store, fun lists:zipwith/3, Puts, rw, #{timeout => Timeout}) of
                {ok, [_ | _] = Wrapped} -> First(Wrapped);
                [_ | _] = Bare -> First(Bare);
                Error -> Error
            end,
        {written, Result, whereis(Store)}
catch
    error:Reason -> {refused, Reason}
end.
