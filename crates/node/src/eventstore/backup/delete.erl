%% Deletes the entries that match `Patterns`, in one transaction.
%%
%% `Store` is the id of the store, and `Timeout` is in milliseconds.
Deletes = [fun khepri_tx:delete/1, Patterns],
case khepri:transaction(Store, fun lists:map/2, Deletes, rw, #{timeout => Timeout}) of
    {error, _} = Error -> error(Error);
    _ -> true
end.
