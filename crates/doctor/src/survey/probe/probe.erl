% Lets this node find out whether it could connect to Name@Host: it resolves the host, asks for the
% port, opens a TCP connection and, if it uses TLS, runs that handshake with its own options. It
% does not begin the handshake of the distribution, so the two nodes do not get connected.
%
% Returns `passed`, `unknown`, or the step that failed. Keys and passwords stay here.
Limit = 2000,
Release = list_to_integer(erlang:system_info(otp_release)),
Flag = fun(Key) ->
    case init:get_argument(Key) of
        {ok, Lists} -> lists:append(Lists);
        error -> []
    end
end,
Families = case Flag(proto_dist) of
    ["inet6_" ++ _] -> [inet6];
    ["inet_t" ++ _] -> [inet];
    [] -> [inet];
    _ -> [inet, inet6]
end,

% The client options, as inet_tls_dist makes them. OTP 28 and later export its function.
Parse = fun(Text) ->
    {ok, Tokens, _} = erl_scan:string(Text ++ "."),
    {ok, Term} = erl_parse:parse_term(Tokens),
    Term
end,
Convert = fun
    (verify_fun, Text) ->
        {Module, Function, State} = Parse(Text),
        {erlang:make_fun(Module, Function, 3), State};
    (Key, Text) ->
        IsText = lists:member(Key, [certfile, keyfile, cacertfile, password, ciphers]),
        if IsText -> Text; true -> Parse(Text) end
end,
OfFlags = fun
    Next(["client_" ++ Key, Text | Rest]) ->
        [{list_to_atom(Key), Convert(list_to_atom(Key), Text)} | Next(Rest)];
    Next([_, _ | Rest]) -> Next(Rest);
    Next(_) -> []
end,
Given = fun() ->
    InFile = try ets:lookup(ssl_dist_opts, client) catch error:badarg -> [] end,
    Default = [{versions, ['tlsv1.2']}],
    case {erlang:function_exported(inet_tls_dist, get_ssl_client_options, 0), InFile} of
        {true, _} -> inet_tls_dist:get_ssl_client_options();
        {_, [{_, List}]} when Release < 26 -> List ++ Default;
        {_, [{_, List}]} -> OfFlags(Flag(ssl_dist_opt)) ++ List ++ Default;
        {_, []} -> OfFlags(Flag(ssl_dist_opt)) ++ Default
    end
end,
Options = fun() ->
    Own = [{erl_dist, true}, {mode, binary}, {packet, 4}, {active, true}, {log_level, none}],
    % OTP 25 ignores server_name_indication in the options.
    Sni = [{server_name_indication, Host}],
    All = if Release < 26 -> Own ++ Sni ++ Given(); true -> Own ++ Given() ++ Sni end,
    lists:ukeysort(1, [Option || Option = {Key, _} <- All, Key =/= ktls])
end,

% Of the options that OTP refuses, this returns only the names, because a value may be a password.
Refused = fun(Faulty) ->
    Keys = [if is_tuple(Option) -> element(1, Option); true -> Option end || Option <- Faulty],
    Names = [atom_to_list(Key) || Key <- Keys, is_atom(Key)],
    {tls, options, lists:append(lists:join(" together with ", Names))}
end,
Alert = fun
    ({tls_alert, {Kind, Text}}) -> {tls, Kind, lists:flatten(Text)};
    ({options, {_Version, {versions, _}}}) -> Refused([versions]);
    ({options, Reason}) when is_tuple(Reason), is_atom(element(1, Reason)) -> Refused([Reason]);
    ({options, incompatible, List}) when is_list(List) -> Refused(List);
    ({option, server_only, Option}) -> Refused([Option]);
    (_) -> unknown
end,
% With TLS 1.3 a refusal comes only after the handshake. Otherwise the peer closes the
% connection after this message, which is not a name.
Verdict = fun(Socket) ->
    _ = ssl:send(Socket, <<0>>),
    Late = erlang:start_timer(Limit, self(), late),
    receive
        {ssl_error, _, Reason} -> Alert(Reason);
        {ssl_closed, _} -> passed;
        {timeout, Late, _} -> unknown
    end
end,
Secure = fun(Ip, Port) ->
    HasFlags = Flag(ssl_dist_opt) =/= [],
    case try Options() catch _:_ when HasFlags -> malformed end of
        malformed ->
            {tls, options, "in -ssl_dist_opt"};
        Known ->
            case ssl:connect(Ip, Port, Known, Limit) of
                {ok, Socket} ->
                    Result = case ssl:connection_information(Socket, [protocol]) of
                        {ok, [{protocol, 'tlsv1.2'}]} -> passed;
                        _ -> Verdict(Socket)
                    end,
                    _ = ssl:close(Socket),
                    Result;
                {error, Reason} ->
                    Alert(Reason)
            end
    end
end,

Open = fun(Step, Ip, Port) ->
    case gen_tcp:connect(Ip, Port, [], Limit) of
        {ok, Socket} -> gen_tcp:close(Socket), passed;
        {error, Reason} -> {Step, Ip, Port, Reason}
    end
end,
AtPort = fun(Ip, Port) ->
    case {Open(port, Ip, Port), whereis(ssl_dist_sup)} of
        {passed, Pid} when is_pid(Pid) -> Secure(Ip, Port);
        {Result, _} -> Result
    end
end,
Epmd = net_kernel:epmd_module(),
EpmdPort = list_to_integer(hd(Flag(epmd_port) ++ ["4369"])),
% port_please does not say why it has failed, and waits without a limit.
EpmdAnswers = fun(Ip) ->
    case Epmd =:= erl_epmd andalso erl_epmd:listen_port_please(Name, Host) of
        {ok, 0} -> Open(epmd, Ip, EpmdPort);
        _ -> passed
    end
end,
Registered = fun(Ip) ->
    case Epmd =:= erl_epmd andalso erl_epmd:names(Ip) of
        {ok, Names} -> [Known || {Known, _} <- Names];
        _ -> []
    end
end,
AtAddress = fun(Ip) ->
    case EpmdAnswers(Ip) of
        passed ->
            case Epmd:port_please(Name, Ip) of
                {port, Port, _} -> AtPort(Ip, Port);
                _ -> {unregistered, Ip, EpmdPort, Registered(Ip)}
            end;
        Failed -> Failed
    end
end,
Resolve = fun(Family) ->
    case Epmd =/= erl_epmd andalso erlang:function_exported(Epmd, address_please, 3) of
        true -> Epmd:address_please(Name, Host, Family);
        false -> inet:getaddr(Host, Family, Limit)
    end
end,
Probe = fun() ->
    case [Found || Family <- Families, Found <- [Resolve(Family)], element(1, Found) =:= ok] of
        [{ok, Ip} | _] -> AtAddress(Ip);
        [{ok, Ip, Port, _} | _] -> AtPort(Ip, Port);
        [] -> {unresolved, [Family || Family <- [inet, inet6] -- Families,
                                      {ok, _} <- [Resolve(Family)]]}
    end
end,

% In a process of its own, whose sockets are closed whatever happens.
{Worker, Monitor} = spawn_monitor(fun() -> exit(try Probe() catch _:_ -> unknown end) end),
erlang:send_after(3 * Limit, self(), late),
receive
    {'DOWN', Monitor, _, _, Outcome} -> Outcome;
    late -> exit(Worker, kill), unknown
end.
