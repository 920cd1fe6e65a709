% Counts crashes and other error events with a primary filter of the logger. account.rs has the
% type. No message and no exit reason leaves the process that logs, only names and pids.
%
% It is given this variable:
%   CommonFile  what common.erl exports

#{at_exit := AtExit, name_of := NameOf, 'try' := Try, with_label := WithLabel} = CommonFile,

% {events, Count}, {describe, Fun}, {ready}, and {What describe returns, Count}
Counts = ets:new(beamlink_probe, [public]),

% The logger copies this fun for each event, so it is short and refers to no variable. It describes
% the first 100 errors after each sample, and only counts the others.
Filter = fun
    (#{level := Level}, _) when Level =:= debug; Level =:= info; Level =:= notice;
                                Level =:= warning ->
        ignore;
    (Event, Table) ->
        catch ets:update_counter(Table, events, 1) =< 100 andalso begin
            Key = (ets:lookup_element(Table, describe, 2))(Event),
            ets:update_counter(Table, Key, 1, {Key, 0})
        end,
        ignore
end,
% Returns the server of the call whose timeout is the reason for an exit, or nil. It only looks
% into tables, because it runs in the process that logs.
CalleeOf = fun
    CalleeOf({timeout, {_, call, [Server | _]}}) ->
        Found = case Server of
            _ when is_atom(Server) -> whereis(Server);
            {global, Name} -> global:whereis_name(Name);
            {via, 'Elixir.Registry', Name} -> catch 'Elixir.Registry':whereis_name(Name);
            {Name, Node} when is_atom(Name), Node =:= node() -> whereis(Name);
            _ -> Server
        end,
        case Found of
            {Remote, Other} when is_atom(Remote), is_atom(Other) -> Found;
            _ when is_pid(Found) -> Found;
            _ -> nil
        end;
    CalleeOf({Reason, _}) -> CalleeOf(Reason);
    CalleeOf(_) -> nil
end,
LocalName = fun
    (Pid) when is_pid(Pid), node(Pid) =:= node() -> Try(fun() -> NameOf(Pid) end);
    (_) -> nil
end,
% Returns {the kind of process, the report if it is one of a crash, the reason, the function, the
% callee}. One crash can have several reports.
Describe = fun(#{msg := Message, meta := Meta}) ->
    Initial = case get('$initial_call') of
        {M0, F0, A0} = Call when is_atom(M0), is_atom(F0), is_integer(A0) -> Call;
        _ -> element(2, process_info(self(), initial_call))
    end,
    Own = WithLabel(Initial, get('$process_label')),
    {Kind, Report, Why} = case {Message, Meta} of
        {{report, #{label := {proc_lib, crash}, report := [Info | _]}}, _} ->
            {Own, proc_lib, case proplists:get_value(error_info, Info) of
                {exit, {_, [{_, _, _, Place} | _]} = Reason, _} when is_list(Place) -> Reason;
                {_, Reason, Stack} -> {Reason, Stack}
            end};
        {{report, #{label := {'Elixir.Task.Supervisor', _}, report := #{reason := Reason}}}, _} ->
            {Own, task, Reason};
        {{_, Arguments}, #{error_logger := #{emulator := true}}} when is_pid(hd(Arguments)) ->
            {nil, emulator, lists:last(Arguments)};
        {_, #{crash_reason := Reason}} -> {Own, caught, Reason};
        % A report of proc_lib follows, or has preceded.
        {{report, #{label := {_, Label}}}, _} when Label =:= terminate;
                                                   Label =:= child_terminated ->
            {Own, repeated, nil};
        _ -> {Own, nil, nil}
    end,
    Tag = fun
        Tag(#{'__struct__' := Name}) when is_atom(Name) -> Name;
        Tag(Term) when tuple_size(Term) > 0 -> Tag(element(1, Term));
        Tag(Term) when is_atom(Term) -> Term;
        Tag(_) -> nil
    end,
    % A reason can look like a stack, so only atoms and an arity are taken from it.
    Function = case {Why, Meta} of
        {{_, [{M, F, A, _} | _]}, _} when is_atom(M), is_atom(F), length(A) >= 0 ->
            {M, F, length(A)};
        {{_, [{M, F, A, _} | _]}, _} when is_atom(M), is_atom(F), A band 255 =:= A -> {M, F, A};
        {_, #{mfa := {M, F, A}}} when Report =:= nil, is_atom(M), is_atom(F), A band 255 =:= A ->
            {M, F, A};
        _ -> nil
    end,
    {if Kind =:= nil -> Function; true -> Kind end, Report, Tag(Why), Function, CalleeOf(Why)}
end,

% Inside the logger process, no other change can come between reading and writing. Our filter comes
% first, because Elixir's drops crash reports. The guard removes it once the worker is dead.
Change = fun(Worker) ->
    fun(State) ->
        {ok, #{filters := Filters} = Config} = logger_config:get(logger, primary),
        Ours = [{beamlink_probe, {Filter, Counts}} || is_pid(Worker), is_process_alive(Worker)],
        Others = [One || One <- Filters,
                         case One of {beamlink_probe, {_, Counts}} -> false; _ -> true end],
        logger_config:set(logger, primary, Config#{filters := Ours ++ Others}),
        catch ets:insert(Counts, {ready}),
        State
    end
end,
StartCounting = fun() ->
    ets:insert(Counts, [{events, 0}, {describe, Describe}]),
    Remove = Change(none),
    AtExit(filter, fun() -> sys:replace_state(logger, Remove, 1000) end),
    catch logger ! {system, {self(), ignored}, {replace_state, Change(self())}}
end,

% Returns the events since the previous call, `silent` if the logger has not added the filter, or
% `nil` if it drops errors before any filter.
TakeFailures = fun() ->
    Rows = ets:select(Counts, ets:fun2ms(fun({Key, _} = Row) when is_tuple(Key) -> Row end)),
    [ets:delete(Counts, Key) || {Key, _} <- Rows],
    [Events, _] = ets:update_counter(Counts, events, [{2, 0}, {2, 0, -1, 0}]),
    Weight = max(100, Events) / 100,
    IsQuiet = logger:compare_levels(map_get(level, logger:get_primary_config()), error) =:= gt,
    case ets:member(Counts, ready) of
        _ when IsQuiet -> nil;
        true -> [#{kind => Kind, report => Report, reason => Reason, function => Function,
                   callee => Callee, callee_name => LocalName(Callee), count => Count * Weight}
                 || {{Kind, Report, Reason, Function, Callee}, Count} <- Rows, Report =/= repeated];
        false -> silent
    end
end,

#{callee_of => CalleeOf, start_counting => StartCounting, take_failures => TakeFailures}.
