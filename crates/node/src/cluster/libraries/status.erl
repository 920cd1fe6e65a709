%% Returns whether each of the `Applications' is loaded, and whether this node has run for two
%% minutes.
%%
%% This file has no anonymous fun and no comprehension. Both would make the node load the linter,
%% which delays the guest.

Versions = lists:zipwith(fun application:get_key/2, Applications,
                         lists:duplicate(length(Applications), vsn)),
Uptime = erlang:monotonic_time() - erlang:system_info(start_time),
#{is_loaded => lists:map(fun erlang:is_tuple/1, Versions),
  is_booted => erlang:convert_time_unit(Uptime, native, second) >= 120}.
