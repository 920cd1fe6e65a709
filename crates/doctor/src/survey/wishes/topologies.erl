% Returns the topologies of libcluster and the queries of dns_cluster on this node, each as
% {Name, Strategy, Runs, Retries, Source, IsOutdated}, or `late` after Limit milliseconds. A Source
% is what listed.erl takes. It runs no code of the application, and sends no message to a strategy
% of libcluster: that would restart the timeout after which the strategy tries again.
Text = fun(Term) when is_atom(Term) -> atom_to_binary(Term);
          (Term) -> unicode:characters_to_binary(io_lib:format("~0tP", [Term, 8]))
       end,
IsKeywords = fun(List) ->
    is_list(List) andalso lists:all(fun({Key, _}) -> is_atom(Key); (_) -> false end, List)
end,
IsOlder = fun(Application, Than) ->
    case application:get_key(Application, vsn) of
        {ok, Version} ->
            [element(1, string:to_integer(Part)) || Part <- string:lexemes(Version, ".")] < Than;
        undefined -> false
    end
end,

% Reading the dictionary copies it, so large processes are left alone.
Call = fun(Pid) ->
    case process_info(Pid, total_heap_size) of
        {_, Words} when Words < 100000 -> proc_lib:translate_initial_call(Pid);
        _ -> none
    end
end,
Links = fun(Pid) ->
    case process_info(Pid, links) of
        {_, All} when length(All) < 500 -> [P || P <- All, is_pid(P), node(P) =:= node()];
        _ -> []
    end
end,
% Visits the supervision trees level by level, up to 2,000 processes.
Search = fun
    Next([], Seen) -> {complete, Seen};
    Next(_, Seen) when map_size(Seen) >= 2000 -> {partial, Seen};
    Next(Level, Seen) ->
        Unseen = [Pid || Pid <- lists:usort(Level), not is_map_key(Pid, Seen)],
        New = [{Pid, Call(Pid)} || Pid <- lists:sublist(Unseen, 2000 - map_size(Seen))],
        Below = [Links(Pid) || {Pid, {Module, _, _}} <- New,
                               Module =:= supervisor orelse Module =:= application_master],
        Left = lists:nthtail(length(New), Unseen),
        Next(Left ++ lists:append(Below), maps:merge(Seen, maps:from_list(New)))
end,

Source = fun(Strategy, Config) ->
    Get = fun(Key) -> proplists:get_value(Key, Config) end,
    Need = fun(Key) ->
        case Get(Key) of
            Value when is_binary(Value), Value =/= <<>> -> Value;
            Value when is_atom(Value), Value =/= undefined, Value =/= nil,
                       Strategy =/= <<"DNSPoll">> -> Text(Value);
            [Char | _] = Value when is_integer(Char), Strategy =/= <<"DNSPoll">> ->
                unicode:characters_to_binary(Value);
            _ -> throw({malformed, <<"its option ", (Text(Key))/binary, " is not a string">>})
        end
    end,
    case {Strategy, Get(resolver)} of
        {<<"Gossip">>, _} -> heartbeats;
        {<<"AuthenticatedGossip">>, _} -> heartbeats;
        {<<"LocalEpmd">>, _} -> local_epmd;
        {<<"ErlangHosts">>, _} -> erlang_hosts;
        {<<"Epmd">>, _} ->
            Hosts = proplists:get_value(hosts, Config, []),
            case is_list(Hosts) andalso lists:all(fun erlang:is_atom/1, Hosts) of
                true -> {named, [Text(Host) || Host <- Hosts]};
                false -> {malformed, <<"its option hosts is not a list of atoms">>}
            end;
        {<<"DNSPoll">>, undefined} ->
            {dns, exact, [{Need(node_basename), Need(query)}], [a, aaaa]};
        {<<"Kubernetes.DNS">>, undefined} ->
            {dns, search, [{Need(application_name), Need(service)}], [a]};
        {<<"Kubernetes.DNSSRV">>, undefined} ->
            Domain = os:getenv("CLUSTER_DOMAIN", "cluster.local."),
            Query = [Need(service), ".", Need(namespace), ".svc.", Domain],
            {srv, Need(application_name), unicode:characters_to_binary(Query)};
        {<<"Kubernetes">>, _} ->
            Selector = case Get(kubernetes_selector) of
                <<>> -> <<>>;
                _ -> Need(kubernetes_selector)
            end,
            % Only the options that listed.erl reads leave the node, because another one may be
            % a secret of the application.
            Keys = [kubernetes_cluster_name, kubernetes_ip_lookup_mode, kubernetes_master,
                    kubernetes_namespace, kubernetes_service_account_path, kubernetes_service_name,
                    mode],
            Options = [{Key, Value}
                       || {Key, Value} <- Config, Value =/= nil, lists:member(Key, Keys)],
            Basename = Need(kubernetes_node_basename),
            Mode = proplists:get_value(kubernetes_ip_lookup_mode, Options, endpoints),
            IsPinned = proplists:get_value(kubernetes_trusted_peer_cert_file, Config, nil) =/= nil,
            NeedsCa = application:get_key(libcluster, vsn) =/= undefined
                andalso not IsOlder(libcluster, [3, 5, 1]),
            case lists:member(Mode, [endpoints, pods]) andalso not IsPinned of
                true -> {kubernetes, Basename, Selector, [{needs_ca, NeedsCa} | Options]};
                false -> unexamined
            end;
        _ -> unexamined
    end
end,
Topology = fun(Name, Module, Runs, Config, Connect) ->
    Strategy = case Text(Module) of
        <<"Elixir.Cluster.Strategy.", Short/binary>> -> Short;
        <<"Elixir.", Other/binary>> -> Other;
        Other -> Other
    end,
    IsOnce = lists:member(Strategy, [<<"Epmd">>, <<"ErlangHosts">>]) andalso IsKeywords(Config)
        andalso proplists:get_value(timeout, Config, infinity) =:= infinity,
    Found = case {IsKeywords(Config), Connect} of
        {false, _} -> {malformed, <<"its config is not a keyword list">>};
        {_, {net_kernel, connect_node, []}} -> try Source(Strategy, Config) catch Why -> Why end;
        _ -> unexamined
    end,
    % LocalEpmd has no process, and neither had Epmd before libcluster 3.3.3.
    IsLocal = Strategy =:= <<"LocalEpmd">>,
    % In older versions, these strategies did not dial a node again that they had lost.
    IsOutdated = case Strategy of
        <<"Epmd">> ->
            Runs =:= ignored andalso IsKeywords(Config)
                andalso proplists:get_value(hosts, Config, []) =/= [];
        <<"DNSPoll">> -> IsOlder(libcluster, [3, 3, 0]);
        <<"Kubernetes", _/binary>> -> IsOlder(libcluster, [3, 3, 0]);
        _ -> false
    end,
    HasRun = Runs =:= true orelse Runs =:= ignored andalso (IsLocal orelse IsOutdated),
    {Text(Name), Strategy, HasRun, not (IsOnce orelse IsLocal orelse IsOutdated), Found, IsOutdated}
end,

% A DynamicSupervisor has no ids, and would crash on get_childspec.
Children = fun(Supervisor, IsWanted) ->
    [{Id, Pid, Start} || {Id, Pid, _, _} <- supervisor:which_children(Supervisor),
                         Id =/= undefined, IsWanted(Pid),
                         {ok, #{start := Start}} <- [supervisor:get_childspec(Supervisor, Id)]]
end,
Running = fun(Supervisor) ->
    [Topology(Id, Module, is_pid(Pid) orelse ignored, Config, Connect)
     || {Id, Pid, {Module, _, [[#{config := Config, connect := Connect}]]}}
            <- Children(Supervisor, fun(_) -> true end)]
end,
Configured = fun({Name, Spec}) ->
    case IsKeywords(Spec) andalso maps:from_list(Spec) of
        #{strategy := Module} = Map ->
            Connect = maps:get(connect, Map, {net_kernel, connect_node, []}),
            Topology(Name, Module, false, maps:get(config, Map, []), Connect);
        _ ->
            Malformed = {malformed, <<"it names no strategy">>},
            {Text(Name), <<"libcluster">>, false, true, Malformed, false}
    end
end,

% While it dials, dns_cluster does not answer, but its supervisor has its options.
DnsOptions = fun(Pid, Seen) ->
    try sys:get_state(Pid, 300) catch exit:_ ->
        hd([maps:from_list(Options)
            || Parent <- Links(Pid), {supervisor, _, _} <- [maps:get(Parent, Seen, none)],
               {_, _, {_, _, [Options]}} <- Children(Parent, fun(Child) -> Child =:= Pid end)])
    end
end,
DnsCluster = fun(Options) ->
    [Own | _] = binary:split(Text(node()), <<"@">>),
    Queries = [case Query of {_, _} -> Query; _ -> {Own, Query} end
               || Query <- lists:flatten([maps:get(query, Options)])],
    Found = case maps:get(resolver, Options, 'Elixir.DNSCluster.Resolver') of
        'Elixir.DNSCluster.Resolver' ->
            Way = case IsOlder(dns_cluster, [0, 1, 2]) of true -> exact; false -> search end,
            {dns, Way, Queries, maps:get(resource_types, Options, [a, aaaa])};
        _ -> unexamined
    end,
    {<<"dns_cluster">>, <<"DNSCluster">>, true, true, Found, false}
end,

Read = fun() ->
    IsUsed = lists:any(fun erlang:module_loaded/1,
                       ['Elixir.Cluster.Supervisor', 'Elixir.DNSCluster']),
    Masters = lists:append(ets:match(ac_tab, {{application_master, '_'}, '$1'})),
    % A plain process stands between the master of an application and its top supervisor.
    Tops = fun() -> lists:flatmap(Links, lists:usort(lists:flatmap(Links, Masters))) end,
    Roots = [Pid || IsUsed, Pid <- Tops() ++ lists:map(fun erlang:whereis/1, registered()),
                    is_pid(Pid)],
    {Extent, Seen} = Search(Roots, #{}),
    Calls = maps:to_list(Seen),
    Started = [Running(Pid) || {Pid, {supervisor, 'Elixir.Cluster.Supervisor', _}} <- Calls],
    Environment = application:get_env(libcluster, topologies, []),
    Topologies = case {Started, IsKeywords(Environment)} of
        {[], true} when Extent =:= complete -> lists:map(Configured, Environment);
        {[], true} -> [setelement(5, Configured(One), unsearched) || One <- Environment];
        _ -> lists:append(Started)
    end,
    Queries = [DnsCluster(DnsOptions(Pid, Seen))
               || {Pid, {'Elixir.DNSCluster', init, _}} <- Calls],
    case Topologies ++ Queries of
        [] when Extent =:= partial -> [{<<>>, <<>>, true, true, unsearched, false}];
        % dns_cluster leaves no process if its query is `ignore`.
        [] ->
            HasLibcluster = Started =/= []
                orelse application:get_key(libcluster, vsn) =/= undefined,
            [{<<>>, <<"libcluster">>, false, true, nobody, false} || HasLibcluster]
                ++ [{<<"dns_cluster">>, <<"DNSCluster">>, false, true, nobody, false}
                    || erlang:module_loaded('Elixir.DNSCluster')];
        All -> All
    end
end,
{Worker, Monitor} = spawn_monitor(fun() -> exit(try Read() catch _:_ -> failed end) end),
Late = erlang:start_timer(Limit, self(), late),
receive
    {'DOWN', Monitor, _, _, Result} -> erlang:cancel_timer(Late), Result;
    {timeout, Late, _} -> exit(Worker, kill), late
end.
