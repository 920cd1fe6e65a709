%% Returns the names of the streams that lack a version before their last one in this node's replica
%% of `Store`. It asks no other node, and fails if the replica does not answer in `Timeout`
%% milliseconds.
Streams = {if_name_matches, any, undefined},
Gaps = (fun() -> script:include("../../../../node/src/eventstore/backup/gaps.erl") end)(),
lists:sort([Name || {Name, _} <- Gaps]).
