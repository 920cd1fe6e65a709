% Returns Fits(Term, Most, Rule), which says whether Term has at most Most elements, if each
% reference to a shared term counts. Files named callbacks.erl include this one.
%
% Call it before erlang:external_size/1 or erts_debug:flat_size/1 on a term of the application.
% They visit all references without yielding, and a term of 1 MB can have billions. A message keeps
% such sharing, too, in the parts that are persistent terms. Only maps and funs cost heap here.
%
% To look into a map takes four words for each entry, also with an iterator, and each level takes as
% many on the stack. A heap limit therefore has room for one entry in 100 words. If Rule is
% `each_map`, each map must fit into that room. If it is `all_maps`, they must fit together, which
% bounds the garbage of the whole call for a process that may not survive a collection.
%
% Under a limit of 100,000 words, ordinary events would not fit, so the parts of a map without room
% are not counted instead. Under the smallest limits, any garbage could kill the process.
fun(Whole, Most, Rule) ->
    Room = case process_info(self(), max_heap_size) of
        {_, #{size := 0}} -> Most;
        {_, #{size := Limit}} when Limit < 10000 -> 0;
        {_, #{size := Limit}} -> Limit div 100
    end,
    % To return a second sum would take a tuple for each element.
    Entries = Rule =:= all_maps andalso Room >= 1000 andalso Room < Most andalso atomics:new(1, []),
    Start = if Entries =:= false -> open; true -> both end,
    % The second argument is the next position in a tuple. The pass `open` looks into maps. The pass
    % `sizes` only adds their sizes up, so a long list of rows is refused without any garbage.
    Count = fun
        Count(_, _, Depth, Left, _) when Left < 0; Depth > Room -> Left;
        Count(Term, At, Depth, Left, both) ->
            case Count(Term, At, Depth, Left, sizes) < 0 of
                true -> -1;
                false -> Count(Term, At, Depth, Left, open)
            end;
        % Each log call pays for its metadata, so plain values take few calls.
        Count([First, Second, Third | Tail], _, Depth, Left, Pass)
                when is_atom(First), is_atom(Second), is_atom(Third) ->
            Count(Tail, 1, Depth, Left - 3, Pass);
        Count([Head | Tail], _, Depth, Left, Pass)
                when is_integer(Head); is_atom(Head); is_binary(Head); is_pid(Head) ->
            Count(Tail, 1, Depth, Left - 1, Pass);
        Count([Head | Tail], _, Depth, Left, Pass) ->
            Count(Tail, 1, Depth, Count(Head, 1, Depth + 1, Left - 1, Pass), Pass);
        Count(Tuple, At, Depth, Left, Pass)
                when At < tuple_size(Tuple), is_atom(element(At, Tuple)) ->
            Count(Tuple, At + 1, Depth, Left - 1, Pass);
        Count(Tuple, At, Depth, Left, Pass) when At < tuple_size(Tuple) ->
            Later = Count(element(At, Tuple), 1, Depth + 1, Left - 1, Pass),
            Count(Tuple, At + 1, Depth, Later, Pass);
        Count(Tuple, At, Depth, Left, Pass) when At =:= tuple_size(Tuple) ->
            Count(element(At, Tuple), 1, Depth, Left - 1, Pass);
        Count(Map, _, _, Left, sizes) when is_map(Map) ->
            case atomics:add_get(Entries, 1, map_size(Map)) > Room of true -> -1; false -> Left end;
        Count(Map, _, _, Left, _) when 2 * map_size(Map) > Left -> -1;
        Count(Map, _, Depth, _, _) when Room >= 1000, Depth + map_size(Map) > Room -> -1;
        Count(Map, _, _, Left, _) when Room < 1000, Most - Left + map_size(Map) > Room ->
            Left - 2 * map_size(Map);
        Count(Map, _, Depth, Left, _) when is_map(Map) ->
            % The list stays on the heap while its elements are counted.
            Later = Count(maps:keys(Map), 1, Depth + map_size(Map), Left, Start),
            Count(maps:values(Map), 1, Depth + map_size(Map), Later, Start);
        Count(Fun, _, Depth, Left, open) when is_function(Fun) ->
            Count(element(2, erlang:fun_info(Fun, env)), 1, Depth, Left, Start);
        Count(_, _, _, Left, _) -> Left
    end,
    Count(Whole, 1, 0, Most, Start) >= 0
end.
