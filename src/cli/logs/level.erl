% Returns the node's primary log level, and that of its handler if our filter belongs there.
% Otherwise the second level is `all'. The rest of the configuration stays on the node, because the
% arguments of its filters and its metadata can hold passwords.
ReadHandler = script:include("handler.hrl"),
{map_get(level, logger:get_primary_config()),
 case ReadHandler() of {primary, _} -> all; {_, #{level := Level}} -> Level end}.
