% A fun that finds the handler that writes the node's log. It returns {Owner, Handler}. Handler is
% the handler's configuration, `none' if the node has no log, or `unknown' if we cannot follow any
% of its handlers. Owner says where our filter belongs: it is the id of the handler if that has
% filters of the application, and otherwise `primary'.
%
% Ours must come after such filters, because they may hide secrets. We cannot call them ourselves,
% because one that samples or counts would then change the node's own log. Elsewhere a primary
% filter is better, because it also gets the events that the handler's level or presets discard.

% The handlers of ssl and sasl get only their own events.
WritesLog = fun(#{id := Id}) -> Id =/= ssl_handler andalso Id =/= sasl end,
IsRecognized = fun
    % Before Elixir 1.15, the console is a backend behind Elixir's own handler.
    (#{module := 'Elixir.Logger.Handler'}) ->
        Backends = application:get_env(logger, backends, []),
        lists:member(console, Backends)
            orelse lists:member('Elixir.Logger.Backends.Console', Backends);
    % Recognize OTP's own handlers, and any whose formatter was configured. Any other has the
    % default formatter only because OTP adds it, and may not use it.
    (#{module := Module, formatter := Formatter}) ->
        Module =:= logger_std_h orelse Module =:= logger_disk_log_h
            orelse Formatter =/= {logger_formatter, #{}}
end,
% OTP's preset filters hide no secrets: they choose by domain, by the node of the group leader, and
% by whether an event is a progress report.
IsOfApplication = fun
    ({remote_gl, {_, stop}}) -> false;
    ({Id, {_, {log, _, _}}}) when Id =:= domain; Id =:= no_domain -> false;
    ({Id, {Filter, _}}) -> Id =/= beamlink_logs andalso Filter =/= fun logger_filters:progress/2
end,
HasOwnFilters = fun(#{filters := Filters}) -> lists:any(IsOfApplication, Filters) end,
% A handler with OTP's level filter may write fewer events than its level suggests.
FiltersByLevel = fun(#{filters := Filters}) ->
    lists:any(fun({_, {Filter, _}}) -> Filter =:= fun logger_filters:level/2 end, Filters)
end,
% Returns a key that sorts the best handler first. It ends with the id, because the order of OTP's
% list differs between releases. A handler at the level `none' comes last. It writes nothing, but
% if there is no other, we use its formatter, which may mask secrets.
Rank = fun(#{id := Id, level := Level} = Handler) ->
    Kind = case {Id, IsRecognized(Handler), HasOwnFilters(Handler)} of
        {default, _, _} -> 0;
        {_, true, _} -> 1;
        {_, _, true} -> 2;
        _ -> unknown
    end,
    Severities = #{all => 0, debug => 1, info => 2, notice => 3, warning => 4, error => 5,
                   critical => 6, alert => 7, emergency => 8, none => 9},
    {Level =:= none, Kind, FiltersByLevel(Handler), map_get(Level, Severities), Id}
end,

fun() ->
    % Read each handler by its id, because get_handler_config/0 fails if one is removed meanwhile.
    Ranked = [{Rank(Config), Config} || Id <- logger:get_handler_ids(),
                                        {ok, Config} <- [logger:get_handler_config(Id)],
                                        WritesLog(Config)],
    case lists:keysort(1, Ranked) of
        [] ->
            {primary, none};
        [{{_, unknown, _, _, _}, _} | _] ->
            {primary, unknown};
        [{_, #{id := Id, level := Level} = Handler} | _] ->
            case HasOwnFilters(Handler) of
                false -> {primary, Handler};
                % Its filters never run, so we cannot apply their masking.
                true when Level =:= none -> {primary, unknown};
                true -> {Id, Handler}
            end
    end
end.
