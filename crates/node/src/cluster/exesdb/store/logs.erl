%% Returns how far the log of each store on this node is written. `StoreIds` is what store_ids.erl
%% returns. ra:key_metrics/1 only reads counters, so it also answers while the disk hangs.
Metrics = fun(Store) -> try ra:key_metrics({Store, node()}) catch _:_ -> #{} end end,
[#{id => Store, server => whereis(Store), last_index => Last, last_written_index => Written}
 || Store <- StoreIds,
    #{last_index := Last, last_written_index := Written} <- [Metrics(Store)]].
