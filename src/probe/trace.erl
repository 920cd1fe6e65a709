% Sends `ready`, and then the trace events of some calls. trace/calls.rs has their types. Returns
% {ok, nil}, {ok, Why} if the trace was cut short, or {error, Reason}. The message `done` stops it.
%
% It is given:
%   Wanted         a list of {Module, Function, Arguments}. Function may be '_'. Arguments is '_',
%                  or a list with a pattern for each argument, as in a match specification's head.
%   Process        a pid, {Name, Node}, or `all`
%   Count          the most calls to trace
%   Milliseconds   the longest time to trace
%   WithArguments  whether to send arguments and results
%   WithOutcomes   whether to tell a return from an exception; true if WithArguments is true
%   LargestValue   the size in bytes of the largest term to send
%   CallbacksFile  what script/callbacks.erl exports
%   Guard, OnExit, Receive and Send, which every job has (otp/job.rs)
%
% Callers never wait for a tracer, so only the match specification can bound the mailbox. It counts
% the matching calls in the trace control word. It traces them while the count is below Window, and
% only counts those that follow, up to Full. This process lowers the count when it has read all
% events. A node has one such word: each byte belongs to the beamlink trace that has registered the
% name for it.
try
    code:ensure_loaded(trace),
    erlang:function_exported(trace, session_create, 3)
        orelse throw({old_release, list_to_binary(erlang:system_info(otp_release))}),
    Traced = case Process of
        all -> all;
        {Registered, Node} when Node =:= node() -> whereis(Registered);
        {_, Node} -> throw({elsewhere, Node});
        _ when node(Process) =/= node() -> throw({elsewhere, node(Process)});
        _ -> Process
    end,
    Traced =:= all orelse is_pid(Traced) orelse throw(no_process),

    % A whole module is traced without these. Elixir calls them when we ask it to print a struct.
    Generated = [module_info, '__info__', '__struct__'],
    Find = fun({Module, Function, Head}) ->
        erlang:module_loaded(Module) orelse throw({not_loaded, Module}),
        Arity = if is_list(Head) -> length(Head); true -> nil end,
        Found = [{{Module, Name, Its}, Head}
                 || {Name, Its} <- erlang:get_module_info(Module, functions),
                    Name =:= Function orelse Function =:= '_'
                        andalso not lists:member(Name, Generated),
                    Arity =:= nil orelse Its =:= Arity],
        Found =:= [] andalso throw({no_function, Module, Function, Arity}),
        Found
    end,
    Heads = lists:usort(lists:flatmap(Find, Wanted)),
    Functions = lists:usort([One || {One, _} <- Heads]),
    % Setting a pattern waits for all schedulers, so a whole module gets a single one.
    Whole = lists:usort([Module || {Module, '_', _} <- Wanted]),
    Patterns = [{{Module, '_', '_'}, ['_']} || Module <- Whole]
        ++ [{One, [Head || {Its, Head} <- Heads, Its =:= One]}
            || {Module, _, _} = One <- Functions, not lists:member(Module, Whole)],
    IsAny = fun(Head) -> Head =:= '_' orelse lists:all(fun(It) -> It =:= '_' end, Head) end,
    % call_count is exact and has no limit, but it knows neither processes nor arguments.
    IsCounted = Traced =:= all andalso lists:all(IsAny, [Head || {_, _, Head} <- Wanted]),
    process_flag(priority, high),
    process_flag(message_queue_data, off_heap),

    Bytes = [{beamlink_trace_0, 0}, {beamlink_trace_1, 8}, {beamlink_trace_2, 16},
             {beamlink_trace_3, 24}],
    IsShared = fun() -> [Name || {Name, _} <- Bytes, whereis(Name) =/= undefined] =/= [] end,
    IsFree = fun() -> erlang:system_info(trace_control_word) =:= 0 orelse IsShared() end,
    % The guard of a trace that has just stopped may not have cleared the word yet.
    IsFree() orelse begin timer:sleep(200), IsFree() end orelse throw(word_in_use),
    Register = fun({Name, _}) -> try register(Name, self()) catch error:_ -> false end end,
    Shift = case lists:search(Register, Bytes) of
        {value, {_, Bits}} -> Bits;
        false -> throw(too_many)
    end,
    % Sets our byte, and returns its previous value.
    Swap = fun(Byte) ->
        Before = erlang:system_flag(trace_control_word,
            erlang:system_info(trace_control_word) band bnot (255 bsl Shift) bor (Byte bsl Shift)),
        (Before bsr Shift) band 255
    end,
    % The guard holds the session before it traces anything. script/spikes.erl has the reason.
    Session = trace:session_create(beamlink, self(), []),
    Tracer = self(),
    OnExit(fun(_) ->
        trace:session_destroy(Session),
        case [Name || {Name, _} <- Bytes, not lists:member(whereis(Name), [undefined, Tracer])] of
            [] -> erlang:system_flag(trace_control_word, 0);
            _ -> Swap(0)
        end
    end),

    % return_to gives the time of a return without a copy of the result.
    {Window, Returns, Actions} = case WithOutcomes of
        true -> {10, [], [{exception_trace}]};
        false -> {100, [return_to], []}
    end,
    % Schedulers that race count beyond Full, and must not reach the next byte.
    Full = 160,
    Below = fun(Limit) -> [{'<', {'band', {get_tcw}, 255 bsl Shift}, Limit bsl Shift}] end,
    Increment = {set_tcw, {'+', {get_tcw}, 1 bsl Shift}},
    Clauses = fun(Head) ->
        [{Head, Below(Window), [Increment, {message, {current_stacktrace}} | Actions]},
         {Head, Below(Full), [Increment, {message, false}]}]
    end,
    Kinds = [local | [call_count || IsCounted]],
    Untrace = fun(Some) -> [trace:function(Session, One, false, Kinds) || One <- Some] end,
    % No call is traced until all patterns and counters are set.
    Swap(Window),
    Flags = [call, monotonic_timestamp | Returns] ++ [arity || not WithArguments],
    try trace:process(Session, Traced, true, Flags) catch error:badarg -> throw(no_process) end,
    [trace:process(Session, Pid, false, [call]) || Pid <- [Guard, Tracer]],
    [try trace:function(Session, One, lists:flatmap(Clauses, Its), [local])
     catch error:badarg -> throw({bad_pattern, One})
     end || {One, Its} <- Patterns],
    [trace:function(Session, One, true, [call_count]) || IsCounted, {One, _} <- Patterns],
    Untrace([{Module, Name, '_'} || Module <- Whole, Name <- Generated]),
    Admit = fun(Left) -> Swap(Window - min(Window, Left)) end,
    Admit(Count),
    Watched = maps:from_list([{Traced, monitor(process, Traced)} || Traced =/= all]),
    erlang:send_after(Milliseconds, self(), done),
    erlang:send_after(1000, self(), check),
    Send([ready]),

    % The size of a term with more elements is understated, because measuring does not yield.
    #{fits := Fits} = CallbacksFile,
    SizeOf = fun(Term) ->
        case Fits(Term, 4000000, each_map) of
            true -> erlang:external_size(Term);
            false -> 4000000
        end
    end,
    Small = fun(Term) ->
        case SizeOf(Term) of
            Size when Size > LargestValue -> {too_large, Size};
            _ -> {term, Term}
        end
    end,
    Micros = fun(Time) -> (Time + erlang:time_offset(nanosecond)) div 1000 end,
    Now = fun() -> erlang:system_time(microsecond) end,
    Frames = fun(Stack) ->
        [{{M, F, A}, proplists:get_value(line, Place, nil)}
         || is_list(Stack), {M, F, A, Place} <- Stack]
    end,
    Arity = fun(Given) when is_list(Given) -> length(Given); (Given) -> Given end,
    % Loading a module removes its patterns. One function of each module tells.
    Witnesses = lists:ukeysort(1, Functions),
    Reloaded = fun(#{left := Left}) ->
        [{reloaded, Module} || Left > 0, {Module, _, _} = One <- Witnesses,
                               trace:info(Session, One, traced) =/= {traced, local}]
    end,
    % The state has:
    %   left      the number of calls that may still be traced
    %   watched   the processes that we monitor, because they have made a call
    %   missed    the number of calls that were left out
    %   ends      the reasons to stop
    Forward = fun
        ({trace_ts, Pid, call, {M, F, Given}, Stack, _}, #{left := 0, watched := Pids} = State) ->
            % Schedulers that race admit a few more. Their returns must not pass for others.
            is_map_key(Pid, Pids)
                andalso Send([{surplus, Pid, {M, F, Arity(Given)}, Frames(Stack)}]),
            State;
        ({trace_ts, Pid, call, {M, F, Given}, Stack, Time},
         #{left := Left, watched := Pids} = State) ->
            Arguments = if WithArguments -> lists:map(Small, Given); true -> nil end,
            Name = case process_info(Pid, registered_name) of {_, Atom} -> Atom; _ -> nil end,
            Send([{call, Pid, Micros(Time), Name, {M, F, Arity(Given)}, Arguments, Frames(Stack)}]),
            is_map_key(Pid, Pids) orelse monitor(process, Pid),
            Left =:= 1 andalso Untrace([One || {One, _} <- Patterns]),
            State#{left := Left - 1, watched := Pids#{Pid => true}};
        ({trace_ts, Pid, return_to, Function, Time}, State) ->
            Send([{return_to, Pid, Micros(Time), Function}]),
            State;
        ({trace_ts, Pid, return_from, _, Value, Time}, State) ->
            Result = if WithArguments -> Small(Value); true -> nil end,
            Send([{return_from, Pid, Micros(Time), Result}]),
            State;
        ({trace_ts, Pid, exception_from, _, {Class, Reason}, Time}, State) ->
            Send([{exception_from, Pid, Micros(Time), Class, Small(Reason)}]),
            State;
        % A monitor can overtake the trace messages of its process.
        ({'DOWN', _, _, Pid, _}, State) ->
            trace:delivered(Session, Pid),
            State;
        ({trace_delivered, Pid, _}, #{left := Left, watched := Pids, ends := Ends} = State) ->
            Send([{exit, Pid, Now()}]),
            State#{watched := maps:remove(Pid, Pids),
                   ends := Ends ++ [process_exited || Pid =:= Traced, Left > 0]};
        (check, #{ends := Ends} = State) ->
            erlang:send_after(1000, self(), check),
            State#{ends := Ends ++ Reloaded(State)};
        (done, #{ends := Ends} = State) ->
            State#{ends := Ends ++ Reloaded(State) ++ [nil]}
    end,

    % Returns the number of calls that were not traced, or 0 if call_count does not know it.
    Untraced = fun(Left) ->
        Each = fun(Term) -> lists:duplicate(length(Functions), Term) end,
        Answers = lists:zipwith3(fun trace:info/3, Each(Session), Functions, Each(call_count)),
        try lists:sum(element(2, lists:unzip(Answers))) - (Count - Left) catch error:_ -> 0 end
    end,
    % Calls Reset, which swaps our byte, and reports the calls that were refused since the last
    % time. Calls after the last wanted one are not missed. The counters are read first, and only
    % while calls are refused, so that they include no call whose event is still to come.
    Tally = fun
        (_, #{left := 0} = State) ->
            State;
        (Reset, #{left := Left, missed := Before, ends := Ends} = State) ->
            IsRefusing = (erlang:system_info(trace_control_word) bsr Shift) band 255 >= Window,
            Counted = case IsCounted andalso (IsRefusing orelse Ends =/= [] andalso Before > 0) of
                true -> Untraced(Left);
                false -> 0
            end,
            Refused = max(0, Reset(Left) - Window),
            Missed = if
                Counted > 0, Before + Refused > 0 -> Counted;
                true -> Before + Refused
            end,
            Missed > 0 andalso Refused + Counted > 0 andalso Send([{missed, Missed, Counted > 0}]),
            State#{missed := Missed}
    end,
    % Forwards a batch, and returns its cost, as bytes, with the new state.
    Read = fun(State) ->
        Messages = Receive(100),
        Work = SizeOf(Messages) + 500 * length(Messages) + 20 * length(Functions),
        {Work, lists:foldl(Forward, State, Messages)}
    end,
    (fun Loop(State) ->
        case Read(State) of
            {_, #{ends := [Why | _]} = Last} ->
                Tally(fun(_) -> Swap(Full) end, Last),
                Send([{stopped, Now()}]),
                {ok, Why};
            {Work, Next} ->
                % Large arguments of several batches would otherwise add up to the heap limit.
                Work > 1000000 andalso garbage_collect(),
                % The pause bounds our share of a scheduler, and what the callers copy for us.
                timer:sleep(min(500, 1 + Work div 2000)),
                case process_info(self(), message_queue_len) of
                    {_, 0} -> Loop(Tally(Admit, Next));
                    _ -> Loop(Next)
                end
        end
    end)(#{left => Count, watched => Watched, missed => 0, ends => []})
catch
    throw:Refusal -> {error, Refusal}
end.
