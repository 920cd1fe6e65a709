%% Returns the ids of the khepri stores that run on this node.
%%
%% khepri_cluster:get_store_ids/0 makes khepri forget each store whose server is down in that
%% moment, as during a join. So it is called only if khepri has no list here that it could change.
case persistent_term:get({khepri, store_ids}, none) of
    #{} = Known -> [Id || Id <- maps:keys(Known), is_pid(whereis(Id))];
    _ ->
        % The test spares other nodes a search for the module.
        try [Id || erlang:module_loaded(khepri_cluster)
                       orelse application:get_key(khepri, vsn) =/= undefined,
                   Id <- khepri_cluster:get_store_ids()]
        catch _:_ -> []
        end
end.
