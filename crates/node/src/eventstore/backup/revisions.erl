%% Returns the payload version of the entry at each of `Paths`, and 0 where there is none.
%%
%% `Store` is the id of the store, and `Timeout` is in milliseconds.
Options = #{props_to_return => [payload_version], timeout => Timeout},
[case khepri_adv:get_many(Store, Path, Options) of
     {ok, #{Path := #{payload_version := Version}}} -> Version;
     {ok, _} -> 0
 end || Path <- Paths].
