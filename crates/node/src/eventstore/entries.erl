%% Returns the `Property` of each entry that matches `Path`.
%%
%% `Store` is the id of the store, and `Timeout` is in milliseconds.
khepri_adv:get_many(Store, Path, #{props_to_return => [Property], timeout => Timeout}).
