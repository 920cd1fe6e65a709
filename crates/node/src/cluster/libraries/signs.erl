%% Looks for the signs that a library of this node would give work to a guest. Evaluated with:
%%
%%   Applications  the applications of those libraries
%%   Guest         the name of the guest
%%   Alternative   another name that the guest could take
%%   Temporary     a name such as that of the guest's temporary hidden node
%%
%% Returns the map at the end. It has only atoms and two numbers, so no application state leaves the
%% node. Each of its `signs' is `{Kind, Application}', and signs.rs explains the kinds.

#{is_loaded := IsLoaded, uptime := Uptime} = script:include("status.erl"),

%% Skip the funs on a node without these applications, because they make it load the linter.
Answers = case lists:member(true, IsLoaded) of
    false ->
        [];
    true ->
        %% `Progress' shows whether the boot script has ended, which starts a release's
        %% applications. `State' does not, because it also stays `starting' under `mix run'.
        {State, Progress} = init:get_status(),
        IsRegistered = fun(Name) -> whereis(Name) =/= undefined end,

        %% Returns the part in parentheses of each registered name that matches. One native search
        %% covers all names, because a node may have very many.
        Lines = lists:join($\n, lists:map(fun erlang:atom_to_binary/1, registered())),
        Names = iolist_to_binary(Lines),
        Matching = fun(Pattern) ->
            case re:run(Names, Pattern, [global, multiline, {capture, all_but_first, binary}]) of
                {match, Parts} -> lists:append(Parts);
                nomatch -> []
            end
        end,

        %% Returns `[Pid]' if a supervisor is registered under `Name', and otherwise `[]'.
        Supervisor = fun(Name) ->
            try
                Pid = whereis(binary_to_existing_atom(Name)),
                {supervisor, _, _} = proc_lib:translate_initial_call(Pid),
                [Pid]
            catch error:_ -> []
            end
        end,

        HasQuorum = fun(Horde) ->
            {ok, #{start := {_, _, [Options]}}} =
                supervisor:get_childspec(Horde, 'Elixir.Horde.DynamicSupervisorImpl'),
            Quorum = {distribution_strategy, 'Elixir.Horde.UniformQuorumDistribution'},
            [{hides, horde} || lists:member(Quorum, Options)]
        end,

        Ring = fun(Application, Accepts) ->
            Candidates = [{ring, Guest}, {alternative, Alternative}, {temporary, Temporary}],
            [{Kind, Application} || {Kind, Name} <- Candidates, Accepts(Name)]
        end,

        %% Reads the state of a ring, which is a struct since libring 1.8, and a tuple before.
        Worker = fun(Pid) ->
            {IsMonitoring, Blacklist, Whitelist} = case sys:get_state(Pid) of
                #{monitor_nodes := Monitors, node_blacklist := Black, node_whitelist := White} ->
                    {Monitors =/= false andalso Monitors =/= nil, Black, White};
                %% Read the options in libring's supervisor, because both a fixed ring and a
                %% monitoring ring that accepts every name have two empty lists.
                {_, [], []} ->
                    #{children := #{Pid := {{_, _, [Options]}, _, _, _, _}}} =
                        sys:get_state('Elixir.HashRing.Supervisor'),
                    {lists:member({monitor_nodes, true}, Options), [], []};
                {_, Black, White} ->
                    {true, Black, White}
            end,
            Ring(libring, fun(Name) ->
                IsMonitoring andalso
                    not 'Elixir.HashRing.Utils':'ignore_node?'(Name, Blacklist, Whitelist)
            end)
        end,

        %% If the state has an unknown shape, libring's public function still shows whether the ring
        %% has the guest now. Given a name, it only reads a table.
        Libring = fun(<<"libring_", Name/binary>> = Registered) ->
            try Worker(whereis(binary_to_atom(Registered))) catch error:_ ->
                Nodes = 'Elixir.HashRing.Managed':nodes(binary_to_existing_atom(Name)),
                [{unreadable, libring}
                 | [{member, libring} || lists:member(binary_to_existing_atom(Guest), Nodes)]]
            end
        end,

        Caches = try ets:tab2list(cachex_overseer_table) catch error:badarg -> [] end,

        %% Reads the ring of a cache from its monitor. If a known cache has none, it is unknown
        %% which nodes the ring accepts.
        Cachex = fun(Cache) ->
            Children = supervisor:which_children(Cache),
            case lists:keyfind('Elixir.Cachex.Router.Ring.Monitor', 1, Children) of
                {_, Monitor, _, _} when is_pid(Monitor) ->
                    {_, {Includes, Excludes}} = sys:get_state(Monitor),
                    Ring(cachex, fun(Name) ->
                        'Elixir.Cachex.Router.Ring':'included?'(Name, Includes, Excludes)
                    end);
                {_, _, _, _} ->
                    [];
                false ->
                    {_, Registered} = process_info(Cache, registered_name),
                    [{unreadable, cachex} || lists:keymember(Registered, 1, Caches)]
            end
        end,

        %% Without `nodes' and without a monitor, a router keeps the nodes that were connected at
        %% its start. Only a ring has lists, which by default exclude remote shells.
        Router = fun({Module, Options}) ->
            Option = fun(Key, Default) -> proplists:get_value(Key, Options, Default) end,
            Keeps = Module =/= 'Elixir.Cachex.Router.Ring' orelse
                not Option(monitor, false) andalso
                Module:'included?'(Guest, Option(monitor_includes, []),
                                   Option(monitor_excludes, [<<"^(remsh|rem-)">>])),
            [{keeps, cachex} || Keeps, Option(nodes, nil) =:= nil]
        end,

        %% Returns the signs that need no answer of a process, and a question for each other one.
        Look = fun
            (ecron) ->
                %% Without its supervisor, ecron is yet to start, unless the node is stopping.
                [{hides, ecron} || IsRegistered(ecron_monitor)
                                   orelse not IsRegistered(ecron_sup) andalso State =/= stopping];
            (pow) ->
                [{hides, pow} || IsRegistered('Elixir.Pow.Store.Backend.MnesiaCache.Unsplit')];
            (horde) ->
                [{horde, HasQuorum, Pid}
                 || Name <- Matching("^(.+\\.)ProcessesSupervisor$"),
                    Pid <- Supervisor(iolist_to_binary([Name, "Supervisor"]))];
            (libring) ->
                %% libring always starts the ring `HashRing.Worker', which has no nodes.
                [{libring, Libring, Name}
                 || Name <- Matching("^(libring_(?!Elixir\\.HashRing\\.Worker$).+)$")];
            (cachex) ->
                [{cachex, Cachex, Pid}
                 || Name <- Matching("^(.+)_router$"), Pid <- Supervisor(Name)]
                ++ lists:usort([{cachex, Router, {Module, Options}}
                                || {_, Cache} <- Caches, is_tuple(Cache),
                                   {router, Options, Module, _} <- tuple_to_list(Cache),
                                   Module =/= 'Elixir.Cachex.Router.Local']);
            (Application) ->
                [{hides, Application}]
        end,
        Loaded = [Application || {Application, true} <- lists:zip(Applications, IsLoaded)],
        Found = lists:flatmap(Look, Loaded),

        %% ExESDB loads libring, too, but a guest must reach its node early to protect it.
        Boots = [{boots, Application}
                 || Progress =/= started, application:get_key(ex_esdb, vsn) =:= undefined,
                    application:get_key(ex_esdb_gater, vsn) =:= undefined, Application <- Loaded],

        %% Ask all processes at once, and give them 300 ms together, because one may be busy. An
        %% error means an answer of an unknown shape, and an exit that the process has stopped.
        Deadline = erlang:monotonic_time(millisecond) + 300,
        Asking = [{Of, spawn_monitor(fun() ->
                      exit({signs, try Ask(What) catch error:_ -> [{unreadable, Of}];
                                                       _:_ -> [] end})
                  end)}
                  || {Of, Ask, What} <- Found],
        Await = fun({Of, {Asker, Reference}}) ->
            Timer = erlang:start_timer(Deadline, self(), unanswered, [{abs, true}]),
            receive
                {'DOWN', Reference, _, _, {signs, Signs}} -> Signs;
                {timeout, Timer, _} -> exit(Asker, kill), [{unanswered, Of}]
            end
        end,
        lists:usort([Sign || {_, _} = Sign <- Found] ++ Boots ++ lists:flatmap(Await, Asking))
end,

#{signs => Answers, creation => erlang:system_info(creation), uptime => Uptime}.
