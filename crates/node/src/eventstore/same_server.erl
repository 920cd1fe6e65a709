%% Returns the `Result` of a request if the ra server `Surveyed` still runs `Store`. A node that
%% boots, or joins the others, starts a new server with an empty store, whose answers are worthless.
case whereis(Store) of Surveyed -> {ok, Result}; _ -> {error, replaced} end.
