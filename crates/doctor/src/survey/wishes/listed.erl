% Returns the names that a Source of topologies.erl yields on this node now, or {failed, Why}. For
% Kubernetes, that tag may also be `forbidden` or `unready`.
% It asks what the strategy asks, for at most Limit milliseconds. It dials no node, and creates no
% atoms for the names. The token for Kubernetes stays here.
Join = fun(Parts) -> unicode:characters_to_binary(Parts) end,
Show = fun(Term) -> io_lib:format("~0tP", [Term, 12]) end,
Failed = fun(Parts) -> {failed, Join(Parts)} end,
% Runs Fun on all items at once. Returns {ok, Value} or {error, Reason} for each.
Each = fun(Fun, Items) ->
    Run = fun(Item) -> exit(try Fun(Item) catch _:Reason -> {error, Reason} end) end,
    Workers = [spawn_monitor(fun() -> Run(Item) end) || Item <- lists:sublist(Items, 256)],
    Late = erlang:start_timer(Limit, self(), late),
    Collect = fun
        Next([]) -> [];
        Next([{_, Monitor} | Rest] = Left) ->
            receive
                {'DOWN', Monitor, _, _, killed} -> [{error, timeout} | Next(Rest)];
                {'DOWN', Monitor, _, _, Result} -> [Result | Next(Rest)];
                {timeout, Late, _} -> [exit(Pid, kill) || {Pid, _} <- Left], Next(Left)
            end
    end,
    Collect(Workers)
end,
% One answer is enough, as it is for the strategies.
Merge = fun(Kind, What, Results) ->
    case {[Name || {ok, Names} <- Results, Name <- Names], [Why || {error, Why} <- Results]} of
        {[], []} -> Failed([What, " returns nothing"]);
        {[], [Why | _]} -> Failed([What, " fails: ", Show(Why)]);
        {Names, _} -> {Kind, lists:usort(Names)}
    end
end,

Records = fun
    (exact, Query, Type) ->
        case inet_res:resolve(Query, in, Type) of
            {ok, Message} ->
                {ok, [inet_dns:rr(Record, data) || Record <- inet_dns:msg(Message, anlist),
                                                   inet_dns:rr(Record, type) =:= Type]};
            {error, {Why, _}} -> {error, Why};
            Error -> Error
        end;
    (search, Query, Type) ->
        case inet_res:getbyname(Query, Type) of
            {ok, {hostent, _, _, _, _, Found}} -> {ok, Found};
            Error -> Error
        end
end,
Addresses = fun
    ({_, _, _, Target}) when is_list(Target) ->
        case inet:getaddrs(Target, inet) of {ok, Found} -> Found; _ -> [] end;
    (Address) -> [Address]
end,
Lookup = fun(How, {Basename, Query}, Type, Hosts) ->
    case Records(How, unicode:characters_to_list(Query), Type) of
        {ok, Found} -> {ok, [Join([Basename, "@", Host]) || One <- Found, Host <- Hosts(One)]};
        Error -> Error
    end
end,
Registered = fun({Host, Suffix}) ->
    case net_adm:names(Host) of
        {ok, Names} -> {ok, [Join([Name, "@", Suffix]) || {Name, _} <- Names]};
        Error -> Error
    end
end,
[OwnName, OwnHost] = string:split(atom_to_list(node()), "@"),

Kubernetes = fun({kubernetes, Basename, Selector, Options}) ->
    Get = fun(Key, Default) ->
        case proplists:get_value(Key, Options, Default) of
            Atom when is_atom(Atom) -> atom_to_binary(Atom);
            Value -> Join(Value)
        end
    end,
    Account = Get(kubernetes_service_account_path, "/var/run/secrets/kubernetes.io/serviceaccount"),
    File = fun(Name) ->
        case file:read_file(filename:join(Account, Name)) of
            {ok, Content} -> string:trim(Content);
            _ -> <<>>
        end
    end,
    Cluster = [Get(kubernetes_cluster_name, "cluster"), ".local"],
    Domain = Join(os:getenv("CLUSTER_DOMAIN", binary_to_list(Join(Cluster)))),
    Master = Get(kubernetes_master, "kubernetes.default.svc"),
    IsFull = binary:longest_common_suffix([Master, Domain]) =:= byte_size(Domain)
        orelse binary:last(Master) =:= $.,
    Server = if IsFull -> Master; true -> [Master, ".", Domain] end,
    Url = ["https://", Server, "/api/v1/namespaces/", Get(kubernetes_namespace, File("namespace")),
           "/", Get(kubernetes_ip_lookup_mode, endpoints), "?",
           uri_string:compose_query([{<<"labelSelector">>, Selector}])],
    Ca = filename:join(Account, "ca.crt"),
    Tls = case {File("ca.crt"), proplists:get_bool(needs_ca, Options)} of
        {<<>>, true} -> throw({no_ca, Ca});
        {<<>>, false} -> [{verify, verify_none}];
        _ -> [{verify, verify_peer}, {cacertfile, binary_to_list(Ca)}]
    end,
    Token = {"authorization", "Bearer " ++ binary_to_list(File("token"))},
    Host = fun(Ip, Namespace, Hostname) ->
        case Get(mode, ip) of
            <<"dns">> -> [string:replace(Ip, ".", "-", all), ".", Namespace, ".pod.", Cluster];
            <<"hostname">> ->
                [Hostname, ".", Get(kubernetes_service_name, ""), ".", Namespace, ".svc.", Cluster];
            _ -> Ip
        end
    end,
    Hosts = fun
        (#{<<"subsets">> := Subsets}) when is_list(Subsets) ->
            [Host(Ip, Namespace, maps:get(<<"hostname">>, One, ""))
             || #{<<"addresses">> := Ready} <- Subsets,
                #{<<"ip">> := Ip, <<"targetRef">> := #{<<"namespace">> := Namespace}} = One
                    <- Ready];
        % A pod keeps its address when its job has finished, and while it is deleted.
        (#{<<"status">> := #{<<"phase">> := Phase}})
            when Phase =:= <<"Succeeded">>; Phase =:= <<"Failed">> -> [];
        (#{<<"metadata">> := #{<<"deletionTimestamp">> := Time}}) when is_binary(Time) -> [];
        (#{<<"status">> := #{<<"podIP">> := Ip}, <<"spec">> := Spec,
           <<"metadata">> := #{<<"namespace">> := Namespace}}) ->
            [Host(Ip, Namespace, maps:get(<<"hostname">>, Spec, ""))];
        (_) -> []
    end,
    Request = {binary_to_list(Join(Url)), [Token]},
    case httpc:request(get, Request, [{ssl, Tls}, {timeout, Limit}], [{body_format, binary}]) of
        {ok, {{_, 200, _}, _, Body}} ->
            #{<<"items">> := Items} = 'Elixir.Jason':'decode!'(Body),
            Unready = [Pod || #{<<"subsets">> := [_ | _] = Subsets} <- Items,
                              #{<<"notReadyAddresses">> := [_ | _] = Pods} <- Subsets, Pod <- Pods],
            case [Join([Basename, "@", One]) || Item <- Items, One <- Hosts(Item)] of
                [] when Unready =/= [] -> {error, unready};
                Names -> {ok, Names}
            end;
        {ok, {{_, Status, _}, _, _}} -> {error, {status, Status}};
        {error, {failed_connect, [{to_address, To} | Details]}} ->
            {error, {To, lists:usort([Why || {_, _, Why} <- Details])}};
        Error -> Error
    end
end,

case Source of
    local_epmd ->
        Merge(present, "the look-up in its EPMD", Each(Registered, [{{127, 0, 0, 1}, OwnHost}]));
    erlang_hosts ->
        case Each(fun(_) -> {ok, net_adm:host_file()} end, [file]) of
            [{ok, Listed}] when is_list(Listed) ->
                Items = [{One, io_lib:format("~ts", [One])} || One <- Listed],
                Results = Each(Registered, Items),
                % A host that does not answer gets a name, so that the doctor finds out why.
                Silent = [{ok, [Join([OwnName, "@", Suffix])]}
                          || {{_, Suffix}, {error, _}}
                                 <- lists:zip(lists:sublist(Items, length(Results)), Results)],
                Merge(present, "the look-up of the hosts in .hosts.erlang", Results ++ Silent);
            _ -> Failed("it cannot read a file .hosts.erlang")
        end;
    {dns, Way, Queries, Types} ->
        AsText = fun(Record) -> lists:map(fun inet:ntoa/1, Addresses(Record)) end,
        Ask = fun({Pair, Type}) -> Lookup(Way, Pair, Type, AsText) end,
        Answers = Each(Ask, [{Pair, Type} || Pair <- Queries, Type <- Types]),
        Asked = lists:join(", ", [Query || {_, Query} <- Queries]),
        Merge(addresses, ["the DNS query for ", Asked], Answers);
    {srv, Name, Service} ->
        Targets = fun(Pair) -> Lookup(search, Pair, srv, fun(One) -> [element(4, One)] end) end,
        Merge(addresses, ["the DNS query for ", Service], Each(Targets, [{Name, Service}]));
    {kubernetes, _, Labels, _} ->
        Subject = ["the request to Kubernetes for ", Labels],
        case Each(Kubernetes, [Source]) of
            [{error, {status, 403}}] -> {forbidden, Join([Subject, " is forbidden (status 403)"])};
            [{error, {no_ca, Path}}] ->
                Failed([Subject, " is not sent, because the file ", Path, " is missing or empty"]);
            [{error, unready}] ->
                {unready, Join([Subject, " returns only pods that are not ready"])};
            Replies -> Merge(addresses, Subject, Replies)
        end
end.
