% A fun that replaces the filters of Owner by what Change returns for them. Owner is `primary' or
% the id of a handler, and nothing changes if that handler is gone. Each callbacks.erl includes it.
%
% Call it inside the logger process, where no other change can come between reading and writing.
fun(Owner, Change) ->
    case logger_config:get(logger, Owner) of
        {ok, #{filters := Filters} = Config} ->
            Changed = Config#{filters := Change(Filters)},
            % Write the primary filters into the logger's private table, because for those
            % logger_config:set/3 copies the keys of all persistent terms to the logger's heap.
            (Owner =:= primary andalso ets:update_element(logger, '$primary_config$', {2, Changed}))
                orelse logger_config:set(logger, Owner, Changed);
        {error, _} ->
            ok
    end
end.
