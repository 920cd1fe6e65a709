%% Returns the `Result` of a request if `Server` still runs `Store`. A node that boots, or joins the
%% others, starts a new server with an empty store, whose answers must not be used.
case whereis(Store) of Server -> {ok, Result}; _ -> {error, replaced} end.
