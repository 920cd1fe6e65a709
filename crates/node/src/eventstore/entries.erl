%% Returns the entries of `Store` that match `Path`, with the properties that `Options` name.
khepri_adv:get_many(Store, Path, Options).
