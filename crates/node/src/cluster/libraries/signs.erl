%% Looks for the signs that a library of this node would give work to a guest. Evaluated with:
%%
%%   Applications  the applications of those libraries
%%   Guest         the name of the guest
%%   Alternative   another name that the guest could take
%%   Temporary     a name such as that of the guest's temporary hidden node
%%
%% Returns the map at the end. It has only atoms, flags and the creation, so no application state
%% leaves the node.

#{is_loaded := IsLoaded, is_booted := IsBooted} = script:include("status.erl"),

%% Skip the funs on a node without these applications, because they make it load the linter.
Answers = case lists:member(true, IsLoaded) of
    false ->
        [];
    true ->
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

        %% A fixed ring has two empty lists, but so has a monitoring ring that accepts every name.
        %% Only the options from which libring's supervisor has started it tell them apart.
        Libring = fun(Worker) ->
            {_, Blacklist, Whitelist} = sys:get_state(Worker),
            IsMonitoring = {Blacklist, Whitelist} =/= {[], []} orelse begin
                #{children := #{Worker := {{_, _, [Options]}, _, _, _, _}}} =
                    sys:get_state('Elixir.HashRing.Supervisor'),
                lists:member({monitor_nodes, true}, Options)
            end,
            Ring(libring, fun(Name) ->
                IsMonitoring andalso
                    not 'Elixir.HashRing.Utils':'ignore_node?'(Name, Blacklist, Whitelist)
            end)
        end,

        Cachex = fun(Cache) ->
            Children = supervisor:which_children(Cache),
            {_, Monitor, _, _} = lists:keyfind('Elixir.Cachex.Router.Ring.Monitor', 1, Children),
            true = is_pid(Monitor),
            {_, {Includes, Excludes}} = sys:get_state(Monitor),
            Ring(cachex, fun(Name) ->
                'Elixir.Cachex.Router.Ring':'included?'(Name, Includes, Excludes)
            end)
        end,

        %% Returns the signs that need no answer of a process, and a question for each other one.
        Look = fun
            (ecron) ->
                [{hides, ecron} || IsRegistered(ecron_monitor) orelse not IsRegistered(ecron_sup)];
            (pow) ->
                [{hides, pow} || IsRegistered('Elixir.Pow.Store.Backend.MnesiaCache.Unsplit')];
            (horde) ->
                [{ask, HasQuorum, Pid}
                 || Name <- Matching("^(.+\\.)ProcessesSupervisor$"),
                    Pid <- Supervisor(iolist_to_binary([Name, "Supervisor"]))];
            (libring) ->
                %% libring always starts the ring `HashRing.Worker', which has no nodes.
                [{ask, Libring, whereis(binary_to_atom(Name))}
                 || Name <- Matching("^(libring_(?!Elixir\\.HashRing\\.Worker$).+)$")];
            (cachex) ->
                [{ask, Cachex, Pid} || Name <- Matching("^(.+)_router$"), Pid <- Supervisor(Name)];
            (Application) ->
                [{hides, Application}]
        end,
        Found = [Item || {Application, true} <- lists:zip(Applications, IsLoaded),
                         Item <- Look(Application)],

        %% Ask all processes at once, and give them 300 ms together, because one may be busy. An
        %% answer of another shape than the expected one is no sign.
        Deadline = erlang:monotonic_time(millisecond) + 300,
        Asking = [spawn_monitor(fun() -> exit({signs, try Ask(Pid) catch _:_ -> [] end}) end)
                  || {ask, Ask, Pid} <- Found],
        Await = fun({Asker, Reference}) ->
            Timer = erlang:start_timer(Deadline, self(), unanswered, [{abs, true}]),
            receive
                {'DOWN', Reference, _, _, {signs, Signs}} -> Signs;
                {timeout, Timer, _} -> exit(Asker, kill), [unanswered]
            end
        end,
        lists:usort([Sign || {hides, _} = Sign <- Found] ++ lists:flatmap(Await, Asking))
end,

#{hides => proplists:get_all_values(hides, Answers),
  rings => proplists:get_all_values(ring, Answers),
  rings_of_alternative => proplists:get_all_values(alternative, Answers),
  rings_of_temporary => proplists:get_all_values(temporary, Answers),
  creation => erlang:system_info(creation),
  is_complete => not lists:member(unanswered, Answers),
  is_booted => IsBooted}.
