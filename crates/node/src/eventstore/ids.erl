%% Returns the records at `Paths` without their data and metadata, or `none` where there is no
%% record. One query for each lets the writes of others pass between them.
%%
%% `Store` is the id of the store, and `Timeout` is in milliseconds.
[case khepri:get(Store, Path, #{timeout => Timeout}) of
     {ok, #{} = Record} -> {ok, Record#{data => nil, metadata => nil}};
     {ok, _} -> none;
     {error, {khepri, node_not_found, _}} -> none;
     Error -> exit(Error)
 end
 || Path <- Paths].
