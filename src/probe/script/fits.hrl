% Returns Fits(Term, Most), which says whether Term has at most Most elements, if each reference to
% a shared term counts. Files named callbacks.erl include this one.
%
% Call it before erlang:external_size/1 or erts_debug:flat_size/1 on a term of the application.
% They visit all references without yielding, and a term of 1 MB can have billions. A message keeps
% such sharing, too, in the parts that are persistent terms. Only maps and funs cost heap here.
%
% To look into a map takes four words for each entry, also with an iterator, and each level takes as
% many on the stack. A map for which a heap limit has no room does not fit. Under a limit of 100,000
% words that would be true of ordinary events, so the parts of such a map are not counted instead.
% Under the smallest limits, any garbage could cause a collection that kills the process.
fun(Whole, Most) ->
    Room = case process_info(self(), max_heap_size) of
        {_, #{size := 0}} -> Most;
        {_, #{size := Limit}} when Limit < 10000 -> 0;
        {_, #{size := Limit}} -> Limit div 100
    end,
    % The second argument is the next position in a tuple.
    Count = fun
        Count(_, _, Depth, Left) when Left < 0; Depth > Room -> Left;
        % Each log call pays for its metadata, so plain values take few calls.
        Count([First, Second, Third | Tail], _, Depth, Left)
                when is_atom(First), is_atom(Second), is_atom(Third) ->
            Count(Tail, 1, Depth, Left - 3);
        Count([Head | Tail], _, Depth, Left)
                when is_integer(Head); is_atom(Head); is_binary(Head); is_pid(Head) ->
            Count(Tail, 1, Depth, Left - 1);
        Count([Head | Tail], _, Depth, Left) ->
            Count(Tail, 1, Depth, Count(Head, 1, Depth + 1, Left - 1));
        Count(Tuple, At, Depth, Left) when At < tuple_size(Tuple), is_atom(element(At, Tuple)) ->
            Count(Tuple, At + 1, Depth, Left - 1);
        Count(Tuple, At, Depth, Left) when At < tuple_size(Tuple) ->
            Count(Tuple, At + 1, Depth, Count(element(At, Tuple), 1, Depth + 1, Left - 1));
        Count(Tuple, At, Depth, Left) when At =:= tuple_size(Tuple) ->
            Count(element(At, Tuple), 1, Depth, Left - 1);
        Count(Map, _, _, Left) when 2 * map_size(Map) > Left -> -1;
        Count(Map, _, Depth, _) when Room >= 1000, Depth + map_size(Map) > Room -> -1;
        Count(Map, _, _, Left) when Room < 1000, Most - Left + map_size(Map) > Room ->
            Left - 2 * map_size(Map);
        Count(Map, _, Depth, Left) when is_map(Map) ->
            % The list stays on the heap while its elements are counted.
            Later = Count(maps:keys(Map), 1, Depth + map_size(Map), Left),
            Count(maps:values(Map), 1, Depth + map_size(Map), Later);
        Count(Fun, _, Depth, Left) when is_function(Fun) ->
            Count(element(2, erlang:fun_info(Fun, env)), 1, Depth, Left);
        Count(_, _, _, Left) -> Left
    end,
    Count(Whole, 1, 0, Most) >= 0
end.
