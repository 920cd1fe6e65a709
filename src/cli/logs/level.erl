% Returns the node's primary log level. The rest of the primary configuration stays on the node,
% because the arguments of its filters and its metadata can hold passwords.
map_get(level, logger:get_primary_config()).
