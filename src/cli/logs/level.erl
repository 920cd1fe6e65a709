% Returns {PrimaryLevel, Handler}. Handler is `nil' if our filter is a primary one, and otherwise
% {Id, Level, HasOthers}. HasOthers is true if other handlers may write events that this one's
% filters discard. It is false for `default' and Elixir 1.14's `Logger', whose log users expect.
%
% The rest of the configuration stays on the node, because the arguments of its filters and its
% metadata can hold passwords.
ReadHandler = script:include("handler.hrl"),
{map_get(level, logger:get_primary_config()),
 case ReadHandler() of
     {primary, _} ->
         nil;
     {Id, #{level := Level}} ->
         Others = [Other || Other <- logger:get_handler_ids() -- [Id, ssl_handler, sasl],
                            {ok, Config} <- [logger:get_handler_config(Other)],
                            map_get(level, Config) =/= none],
         {Id, Level, Others =/= [] andalso Id =/= default andalso Id =/= 'Elixir.Logger'}
 end}.
