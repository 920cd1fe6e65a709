% Sends the trace events of Count calls of {Module, Function, Arity}, for Milliseconds at most.
% trace/calls.rs has the types. Returns `done` or {error, Reason}.
%
% Callers never wait for a tracer, so only the match specification can bound the mailbox. It counts
% the unread calls in the trace control word. A node has one such word: each byte belongs to the
% beamlink trace that has registered the name for it.
try
    code:ensure_loaded(trace),
    erlang:function_exported(trace, session_create, 3)
        orelse throw({old_release, list_to_binary(erlang:system_info(otp_release))}),
    erlang:module_loaded(Module) orelse throw(not_loaded),
    % Wildcards match no entry here.
    Functions = [{Module, Name, Its} || {Name, Its} <- erlang:get_module_info(Module, functions),
                                        Name =:= Function, Arity =:= nil orelse Its =:= Arity],
    Functions =:= [] andalso throw(no_function),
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
    SetUnread = fun(Unread) ->
        Others = erlang:system_info(trace_control_word) band bnot (255 bsl Shift),
        erlang:system_flag(trace_control_word, Others bor (Unread bsl Shift))
    end,
    Session = trace:session_create(beamlink, self(), []),
    Tracer = self(),
    OnExit(fun(_) ->
        trace:session_destroy(Session),
        case [Name || {Name, _} <- Bytes, not lists:member(whereis(Name), [undefined, Tracer])] of
            [] -> erlang:system_flag(trace_control_word, 0);
            _ -> SetUnread(0)
        end
    end),

    % return_to gives the time of a return without a copy of the result.
    {Window, Flags, Actions} = case WithArguments of
        true -> {10, [], [{exception_trace}]};
        false -> {100, [arity, return_to], []}
    end,
    Admit = fun(Left) -> SetUnread(Window - max(0, min(Window, Left))) end,
    Spec = [{'_', [{'<', {'band', {get_tcw}, 255 bsl Shift}, Window bsl Shift}],
             [{set_tcw, {'+', {get_tcw}, 1 bsl Shift}}, {message, {current_stacktrace}}
              | Actions]}],
    Admit(Count),
    trace:process(Session, all, true, [call, monotonic_timestamp | Flags]),
    [trace:process(Session, Pid, false, [call]) || Pid <- [Guard, Tracer]],
    [trace:function(Session, One, Spec, [local]) || One <- Functions],
    erlang:send_after(Milliseconds, self(), done),
    Send([ready]),

    Small = fun(Term) ->
        case erlang:external_size(Term) of
            Size when Size > LargestValue -> {too_large, Size};
            _ -> {term, Term}
        end
    end,
    Micros = fun(Time) -> (Time + erlang:time_offset(nanosecond)) div 1000 end,
    Frames = fun(Stack) ->
        [{{M, F, A}, proplists:get_value(line, Place, nil)}
         || is_list(Stack), {M, F, A, Place} <- Stack]
    end,
    % Left is the number of calls that are still wanted. Watched has the processes with a call.
    Forward = fun
        ({trace_ts, Pid, call, _, Stack, _}, {Left, Watched}) when Left =< 0 ->
            % Schedulers that race admit a few more. Their returns must not pass for others.
            is_map_key(Pid, Watched) andalso Send([{surplus, Pid, WithArguments, Frames(Stack)}]),
            {Left, Watched};
        ({trace_ts, Pid, call, {_, _, Given}, Stack, Time}, {Left, Watched}) ->
            {Its, Arguments} = if
                is_list(Given) -> {length(Given), lists:map(Small, Given)};
                true -> {Given, nil}
            end,
            Name = case process_info(Pid, registered_name) of {_, Atom} -> Atom; _ -> nil end,
            Send([{call, Pid, Micros(Time), Name, Its, Arguments, Frames(Stack)}]),
            is_map_key(Pid, Watched) orelse monitor(process, Pid),
            Left =:= 1 andalso [trace:function(Session, One, false, [local]) || One <- Functions],
            {Left - 1, Watched#{Pid => true}};
        ({trace_ts, Pid, return_to, _, Time}, State) ->
            Send([{return_to, Pid, Micros(Time)}]),
            State;
        ({trace_ts, Pid, return_from, _, Value, Time}, State) ->
            Send([{return_from, Pid, Micros(Time), Small(Value)}]),
            State;
        ({trace_ts, Pid, exception_from, _, {Class, Reason}, Time}, State) ->
            Send([{exception_from, Pid, Micros(Time), Class, Small(Reason)}]),
            State;
        % A monitor can overtake the trace messages of its process.
        ({'DOWN', _, _, Pid, _}, State) ->
            trace:delivered(Session, Pid),
            State;
        ({trace_delivered, Pid, _}, {Left, Watched}) ->
            Send([{exit, Pid}]),
            {Left, maps:remove(Pid, Watched)};
        (done, _) ->
            throw(done)
    end,
    (fun Loop(State) ->
        {Left, _} = Next = lists:foldl(Forward, State, Receive(100)),
        % The pause bounds our share of a scheduler if many calls are wanted.
        timer:sleep(1),
        process_info(self(), message_queue_len) =:= {message_queue_len, 0} andalso Admit(Left),
        Loop(Next)
    end)({Count, #{}})
catch
    throw:done -> done;
    throw:Why -> {error, Why}
end.
