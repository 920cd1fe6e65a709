%% Stores `Event` at `Path`, whose conditions check the version, and answers as `append.erl` does.
%% Most appends have one event, and each term of a script costs time in each request. A transaction
%% would also cost a second Ra command, by which khepri finds duplicates.
%%
%% `Stream` and `Version` are the place of the event. `Store` is the id of the store, and `Timeout`
%% is in milliseconds.
Now = 'Elixir.DateTime':utc_now(),
Micros = 'Elixir.DateTime':to_unix(Now, microsecond),
try 'Elixir.ExESDB.StreamsHelper':to_event_record(Event, Stream, Version, Now, Micros) of
    Record -> {written, khepri:put(Store, Path, Record, #{timeout => Timeout}), whereis(Store)}
catch
    error:Reason -> {refused, Reason}
end.
