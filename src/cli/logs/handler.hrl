% A fun that finds the handler that writes the node's log. It returns {Owner, Handler}. Handler is
% the handler's configuration, or `none'. Owner says where our filter belongs: it is the id of the
% handler if that has filters of the application, and otherwise `primary'.
%
% Ours must come after such filters, because they may hide secrets. We cannot call them ourselves,
% because one that samples or counts would then change the node's own log. Elsewhere a primary
% filter is better, because it also gets the events that the handler's level or presets discard.

% Each handler has a formatter, but many ignore it. Those of ssl and sasl get only their own events.
Formats = fun(#{id := Id, module := Module, formatter := Formatter}) ->
    Id =/= ssl_handler andalso Id =/= sasl
        andalso (Module =:= logger_std_h orelse Module =:= logger_disk_log_h
                 orelse Formatter =/= {logger_formatter, #{}})
end,
% OTP's preset filters hide no secrets: they choose by domain, and by the node of the group leader.
IsOfApplication = fun
    ({remote_gl, {_, stop}}) -> false;
    ({Id, {_, {log, _, _}}}) when Id =:= domain; Id =:= no_domain -> false;
    ({Id, _}) -> Id =/= beamlink_logs
end,

fun() ->
    % Read each handler by its id, because get_handler_config/0 fails if one is removed meanwhile.
    Handlers = [Config || Id <- logger:get_handler_ids(),
                          {ok, Config} <- [logger:get_handler_config(Id)]],
    Default = [Config || #{id := default} = Config <- Handlers],
    Elixir = [Config || #{module := 'Elixir.Logger.Handler'} = Config <- Handlers],
    case Default ++ lists:filter(Formats, Handlers) ++ Elixir of
        [] ->
            {primary, none};
        [#{id := Id, filters := Filters} = Handler | _] ->
            {case lists:any(IsOfApplication, Filters) of true -> Id; false -> primary end, Handler}
    end
end.
