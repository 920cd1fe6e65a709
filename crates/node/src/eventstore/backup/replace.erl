%% Puts `Values` at `Patterns` in one transaction, and returns whether all conditions were met.
%%
%% `Store` is the id of the store, and `Timeout` is in milliseconds.
Puts = [fun khepri_tx:put/2, Patterns, Values],
case khepri:transaction(Store, fun lists:zipwith/3, Puts, rw, #{timeout => Timeout}) of
    {ok, [_ | _] = Wrapped} -> lists:usort(Wrapped) =:= [ok];
    [_ | _] = Bare -> lists:usort(Bare) =:= [ok];
    Error -> error(Error)
end.
