% All code of the probe that runs in other processes than its own. This file is compiled, because
% evaluated code would enlarge their heaps. It calls only modules that each node has loaded.

% --- In each process that logs.

% Adds the names in a label to a kind: its atoms, and strings such as "MyApp.Worker". Its other
% parts usually identify one process.
WithLabel = fun(Kind, Label) ->
    IsName = fun
        (Part) when is_binary(Part), byte_size(Part) =< 100 ->
            re:run(Part, "^[A-Z]\\w*(\\.[A-Z]\\w*)+$") =/= nomatch;
        (Part) -> is_atom(Part) andalso Part =/= undefined andalso Part =/= nil
    end,
    Parts = if tuple_size(Label) =< 8 -> tuple_to_list(Label); true -> [Label] end,
    case lists:filter(IsName, Parts) of [] -> Kind; Names -> {labelled, Kind, Names} end
end,
% Returns the server of the call whose timeout is the reason for an exit, or nil. It only looks
% into tables, and asks no process.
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
% Describes the first 100 errors after each sample, and only counts the others. failures.erl reads
% the table Counts.
Filter = fun
    (#{level := Level}, _) when Level =:= debug; Level =:= info; Level =:= notice;
                                Level =:= warning ->
        ignore;
    (Event, Counts) ->
        catch ets:update_counter(Counts, events, 1) =< 100 andalso begin
            Key = Describe(Event),
            ets:update_counter(Counts, Key, 1, {Key, 0})
        end,
        ignore
end,

% --- In the process `logger`, where no other change can come between reading and writing.

ChangeFilters = script:include("../../../crates/node/src/otp/logger/change_filters.hrl"),
% Returns a fun for sys:replace_state/2 that adds the filter if Worker lives, and otherwise removes
% it. It comes first, because Elixir's filter drops crash reports.
SetFilter = fun(Counts, Worker) ->
    fun(State) ->
        Ours = [{beamlink_probe, {Filter, Counts}} || is_pid(Worker), is_process_alive(Worker)],
        ChangeFilters(primary, fun(Filters) ->
            Ours ++ [One || {Id, {_, Extra}} = One <- Filters,
                            {Id, Extra} =/= {beamlink_probe, Counts}]
        end),
        catch ets:insert(Counts, {ready}),
        State
    end
end,

% --- In a process whose state is read.

% Returns a system message that makes a behaviour run Read(State), and leaves the state as it is.
% A copy of the state would lose its sharing, and could be any multiple of the process's memory.
StateRequest = fun(Tag, Read) ->
    {system, {self(), Tag}, {replace_state, fun(State) -> throw({read, Read(State)}) end}}
end,
ReadReply = fun({error, {callback_failed, _, {throw, {read, Value}}}}) -> Value end,

% Returns {Id, Pid} of the children that a supervisor with this state may restart.
RestartedChildren = fun
    (#{children := Children}) ->
        Add = fun
            (Pid, {{Module, _, _}, Restart, _, _, _}, Found) when Restart =/= temporary ->
                [{Module, Pid} | Found];
            (Pid, {restarting, {{Module, _, _}, Restart, _, _, _}}, Found)
                    when Restart =/= temporary ->
                [{Module, Pid} | Found];
            (_, _, Found) -> Found
        end,
        maps:fold(Add, [], Children);
    (State) when element(3, State) =:= simple_one_for_one ->
        [{Id, restarting} || Id <- element(1, element(4, State))];
    (State) ->
        % The record of a child begins with its pid, id, start function and restart type.
        [{element(3, Child), element(2, Child)}
         || Child <- maps:values(element(2, element(4, State))),
            element(5, Child) =/= temporary, element(2, Child) =/= undefined]
end,
% Only its state tells a restart from a start that somebody has asked for. This returns nil unless
% there was a restart after Since, and two within a minute and within the supervisor's own period.
% OTP 28 remembers older ones.
ReadRestarts = fun(Whole, Since) ->
    % A ConsumerSupervisor is a GenStage.
    State = case Whole of #{'__struct__' := 'Elixir.GenStage', state := Own} -> Own; _ -> Whole end,
    {Times, Period} = case State of
        #{restarts := List, max_seconds := Seconds} -> {List, Seconds};
        _ -> {element(8, State), element(7, State)}
    end,
    Now = erlang:monotonic_time(second),
    case Times of
        [Last, Previous | _] when Last >= Since, Previous >= Now - 60,
                                  Previous >= Last - Period ->
            Recent = [Time || Time <- Times, Time >= Now - 60],
            {length(Recent), Now - lists:min(Recent) + 1, RestartedChildren(State)};
        _ when is_list(Times) -> nil
    end
end,
AskRestarts = fun(Supervisor, Tag, Since) ->
    Supervisor ! StateRequest(Tag, fun(State) -> ReadRestarts(State, Since) end)
end,

Fits = script:include("fits.hrl"),
% Returns {ok, Value} if that has at most so many Elements and Bytes, or why it is refused.
IfSmall = fun(Value, Elements, Bytes) ->
    case Fits(Value, Elements, each_map) andalso erlang:external_size(Value) of
        false when Elements < Bytes -> heap_limit;
        false -> {too_large, Bytes};
        Size when Size > Bytes -> {too_large, Size};
        _ -> {ok, Value}
    end
end,
% The process collects the garbage of measuring, unless it has a heap limit. That may have no room
% for the second copy of the heap which a collection makes.
AskState = fun(Pid, Tag, Elements, Bytes) ->
    Read = fun(State) ->
        Answer = IfSmall(State, Elements, Bytes),
        {_, #{size := Limit}} = process_info(self(), max_heap_size),
        Limit =:= 0 andalso garbage_collect(),
        Answer
    end,
    Pid ! StateRequest(Tag, Read)
end,

#{ask_restarts => AskRestarts, ask_state => AskState, callee_of => CalleeOf, fits => Fits,
  if_small => IfSmall, read_reply => ReadReply, set_filter => SetFilter, with_label => WithLabel}.
