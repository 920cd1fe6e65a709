% Returns Fits(Term, Most), which says whether Term has at most Most elements, if each reference to
% a shared term counts. Files named callbacks.erl include this one.
%
% Call it before erlang:external_size/1 or erts_debug:flat_size/1 on a term of the application.
% They visit all references without yielding, and a term of 1 MB can have billions. A message keeps
% such sharing, too, in the parts that are persistent terms. Only maps and funs cost heap here.
%
% To look into a map takes four words for each entry, also with an iterator. So a process whose heap
% limit has no room for that counts only the entries of such a map, and not their parts.
fun(Whole, Most) ->
    HasRoomFor = fun(Entries) ->
        {_, #{size := Limit}} = process_info(self(), max_heap_size),
        Limit =:= 0 orelse Limit > 100 * Entries
    end,
    % The second argument is the next position in a tuple.
    Count = fun
        Count(_, _, Left) when Left < 0 -> Left;
        % Each log call pays for its metadata, so plain values take few calls.
        Count([First, Second, Third | Tail], _, Left)
                when is_atom(First), is_atom(Second), is_atom(Third) ->
            Count(Tail, 1, Left - 3);
        Count([Head | Tail], _, Left)
                when is_integer(Head); is_atom(Head); is_binary(Head); is_pid(Head) ->
            Count(Tail, 1, Left - 1);
        Count([Head | Tail], _, Left) -> Count(Tail, 1, Count(Head, 1, Left - 1));
        Count(Tuple, At, Left) when At < tuple_size(Tuple), is_atom(element(At, Tuple)) ->
            Count(Tuple, At + 1, Left - 1);
        Count(Tuple, At, Left) when At < tuple_size(Tuple) ->
            Count(Tuple, At + 1, Count(element(At, Tuple), 1, Left - 1));
        Count(Tuple, At, Left) when At =:= tuple_size(Tuple) ->
            Count(element(At, Tuple), 1, Left - 1);
        Count(Map, _, Left) when 2 * map_size(Map) > Left -> -1;
        Count(Map, _, Left) when is_map(Map) ->
            case map_size(Map) =< 32 orelse HasRoomFor(map_size(Map)) of
                true ->
                    Later = Count(maps:keys(Map), 1, Left),
                    Count(maps:values(Map), 1, Later);
                false -> Left - 2 * map_size(Map)
            end;
        Count(Fun, _, Left) when is_function(Fun) ->
            Count(element(2, erlang:fun_info(Fun, env)), 1, Left);
        Count(_, _, Left) -> Left
    end,
    Count(Whole, 1, Most) >= 0
end.
