% Returns the path of each snapshot, and the length of each stream. The snapshots are listed first,
% so none of them is ahead of its stream. One query lists all streams, as they are at one moment.
%
% `Store` is the id of the store, and `Timeout` is in milliseconds.
Any = {if_name_matches, any, undefined},
Options = #{props_to_return => [child_list_length], timeout => Timeout},
{ok, Snapshots} = khepri_adv:get_many(Store, [snapshots, Any, Any, Any], Options),
{ok, Streams} = khepri_adv:get_many(Store, [streams, Any], Options),
{maps:keys(Snapshots),
 [{Name, Length} || {[_, Name], #{child_list_length := Length}} <- maps:to_list(Streams)]}.
