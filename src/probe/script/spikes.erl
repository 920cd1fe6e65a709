% Sends {spike, Spike} to the client whenever the VM reports a large heap, a long mailbox or a long
% run, or its binaries rise quickly. spike.rs has the type. A process of its own does that, because
% the worker may be busy for longer than the spike lasts.
%
% It is given these variables:
%   CommonFile     what common.erl exports
%   CallbacksFile  what callbacks.erl exports
%   StacksFile     what stacks.erl exports
%   SampleFile     what sample.erl exports
%   Send           sends a list of terms to the client

#{ask := Ask, at_exit := AtExit, frames := Frames, is_probe := IsProbe, kind_of := KindOf,
  millis := Millis, 'try' := Try, has_keys := HasKeys} = CommonFile,
#{with_label := WithLabel} = CallbacksFile,
#{innermost := Innermost} = StacksFile,
#{find_holder := FindHolder} = SampleFile,

Worker = self(),
WordSize = erlang:system_info(wordsize),
% Since OTP 28, each trace session has a system monitor of its own. Before, the node has one.
HasSessions = list_to_integer(erlang:system_info(otp_release)) >= 28,
% It is 1 once the session works.
HasSession = atomics:new(1, []),
Monitor = fun() -> case erlang:system_monitor() of {Pid, _} -> Pid; undefined -> none end end,

% Asks for the events, unless another tool has the node's system monitor. A mailbox is long from
% 10,000 messages until it is back at 1,000. Before OTP 27, there may be no event for that.
Enable = fun(Session, Bytes) ->
    Always = [{large_heap, Bytes div WordSize}, {long_schedule, 500}],
    All = [{long_message_queue, {1000, 10000}} | Always],
    case Session of
        none ->
            lists:member(Monitor(), [none, Worker, self()]) andalso
                try erlang:system_monitor(self(), [busy_dist_port | All])
                catch error:badarg -> erlang:system_monitor(self(), [busy_dist_port | Always])
                end;
        _ ->
            [trace:system(Session, Event, Value) || {Event, Value} <- All],
            atomics:put(HasSession, 1, 1)
    end
end,
% Returns the bytes, the messages or the milliseconds of an event.
Amount = fun
    (large_heap, Info) ->
        Keys = [heap_block_size, old_heap_block_size, mbuf_size],
        WordSize * lists:sum([proplists:get_value(Key, Info, 0) || Key <- Keys]);
    (binaries, Bytes) -> Bytes;
    (long_message_queue, _) -> 10000;
    (long_schedule, Info) -> proplists:get_value(timeout, Info)
end,
% The process may have exited by now. After a long run it has moved on, but the event says where the
% run began and ended.
Report = fun(Pid, Event, Info) ->
    Stack = case Event of
        long_schedule -> [{Place, nil} || Key <- [out, in], {Its, {_, _, _} = Place} <- Info,
                                          Its =:= Key];
        _ -> try Frames(map_get(current_stacktrace, Ask(Pid, [current_stacktrace])))
             catch error:gone -> []
             end
    end,
    Own = Innermost(own, Stack),
    Kind = Try(fun() ->
        case {KindOf(Pid), HasKeys andalso process_info(Pid, {dictionary, '$process_label'})} of
            % Before OTP 26.2, a large process is not asked for its initial call.
            {{proc_lib, init_p, 5}, _} when Own =/= nil -> {fun_in, element(1, Own)};
            {Call, {_, Label}} -> WithLabel(Call, Label);
            {Call, _} -> Call
        end
    end),
    Name = case process_info(Pid, registered_name) of {_, Registered} -> Registered; _ -> Kind end,
    Group = #{name => if Kind =:= nil -> unknown; true -> Kind end, count => 1,
              example => #{id => Pid, name => Name}, stack => Stack, own_frame => Own},
    Send([{spike, #{event => Event, amount => Amount(Event, Info), group => Group}}])
end,
% A large heap causes an event at each garbage collection. It is reported again only if it has
% doubled, or had no event for two seconds. The dictionary has {the reported amount, the time of
% the last event} for up to 1,000 processes in `heaps`.
IsNews = fun
    (Pid, large_heap, Info) ->
        {Bytes, Now, All} = {Amount(large_heap, Info), Millis(), get(heaps)},
        {IsNew, Reported} = case All of
            #{Pid := {Earlier, Time}} when Bytes < 2 * Earlier, Now - Time < 2000 ->
                {false, Earlier};
            _ -> {not IsProbe(Pid), Bytes}
        end,
        put(heaps, (if map_size(All) < 1000 -> All; true -> #{} end)#{Pid => {Reported, Now}}),
        IsNew;
    (_, long_message_queue, IsLong) -> IsLong;
    (Pid, long_schedule, _) -> not IsProbe(Pid)
end,
% Reports a rise of the binaries above Usual. A process is named only if it holds so much that half
% of the rise must be its own. The search reads each process, so it is made only on a small node. It
% is repeated, because a new binary has no holder until it is filled.
ReportRise = fun ReportRise(Rise, Usual, Attempts) ->
    case erlang:system_info(process_count) =< 10000 andalso Try(FindHolder) of
        {Pid, Held} when Held - Usual >= Rise div 2 -> Report(Pid, binaries, Rise);
        {_, _} when Attempts > 1 -> timer:sleep(100), ReportRise(Rise, Usual, Attempts - 1);
        _ ->
            Nobody = #{name => unknown, count => 0, example => #{id => nil}, stack => []},
            Send([{spike, #{event => binaries, amount => Rise, group => Nobody}}])
    end
end,
% The VM has no event for binaries, so this reads their total again and again, and pauses after a
% spike. Each reading wakes each scheduler, so a node with many is read less often. Usual follows a
% rise of Least within ten seconds, and a fall at once.
Period = max(100, 50 * erlang:system_info(schedulers)),
PollBinaries = fun(Least, Usual) ->
    Now = erlang:memory(binary),
    case Now - Usual of
        Rise when Rise >= Least, Rise >= Usual div 2 ->
            erlang:send_after(2000, self(), {poll, Least, Now}),
            Search = fun() -> put(yielded, Millis()), ReportRise(Rise, Usual, 4) end,
            spawn_link(fun() -> Try(Search) end);
        _ ->
            Followed = min(Now, Usual + Least * Period div 10000),
            erlang:send_after(Period, self(), {poll, Least, Followed})
    end
end,
% Counts something in the current second, and returns its count.
Count = fun(Key) ->
    Second = Millis() div 1000,
    Number = case get(Key) of {Second, Earlier} -> Earlier + 1; _ -> 1 end,
    put(Key, {Second, Number}),
    Number
end,
Watch = fun Watch(Session, Least) ->
    Next = receive
        {monitor, _, busy_dist_port, _} = Suspension -> Worker ! Suspension, Least;
        {monitor, Pid, Event, Info} when is_pid(Pid) ->
            % A large process that collects all the time must neither keep us busy nor fill our
            % mailbox, so the threshold rises above it.
            {_, Backlog} = process_info(self(), message_queue_len),
            IsFlood = Event =:= large_heap andalso (Backlog > 100 orelse Count(events) > 500),
            Higher = max(Least, if IsFlood -> Amount(Event, Info) * 5 div 4; true -> 0 end),
            Higher > Least andalso Enable(Session, Higher),
            IsNews(Pid, Event, Info) andalso Count(reports) =< 10
                andalso Try(fun() -> Report(Pid, Event, Info) end),
            Higher;
        {poll, Rise, Usual} -> Try(fun() -> PollBinaries(Rise, Usual) end), Least;
        % Another tool may have had the node's system monitor until now.
        enable when Session =:= none -> Monitor() =:= self() orelse Enable(none, Least), Least;
        _ -> Least
    end,
    Watch(Session, Next)
end,

% The VM crashes if a session with a system monitor loses its last handle. It then schedules the
% session's destruction, but each event until then takes a handle and drops it, which schedules
% another. So the guard holds the session before it has events, and outlives all other holders.
StartSession = fun(Watcher) ->
    Session = trace:session_create(beamlink_probe, Watcher, []),
    End = fun() ->
        % The VM would go on measuring for a session that is destroyed.
        catch [trace:system(Session, Event, false)
               || Event <- [large_heap, long_message_queue, long_schedule]],
        trace:session_destroy(Session)
    end,
    AtExit(session, End),
    put(end_session, End),
    Session
end,
% The worker's dictionary has the pid of that process in `watcher`. A heap is large from 20 MB, and
% from 5% of the node's memory. A rise of binaries must be 50 MB, and 20%.
WatchSpikes = fun(#{vitals := #{memory := Memory}}) ->
    Run = fun() ->
        put(heaps, #{}),
        Session = receive {session, Its} -> Its end,
        #{total := Total, binary := Binaries} =
            if Memory =:= nil -> #{total => 0, binary => 0}; true -> Memory end,
        self() ! {poll, max(50000000, Total div 5), Binaries},
        Least = max(20000000, Total div 20),
        Enable(Session, Least),
        Watch(Session, Least)
    end,
    % A failure must neither be logged nor end the worker.
    Start = fun() ->
        Watcher = spawn_opt(fun() -> Try(Run) end, [link, {priority, high}]),
        put(watcher, Watcher),
        Watcher ! {session, if HasSessions -> StartSession(Watcher); true -> none end}
    end,
    case get(watcher) of
        undefined -> Try(Start);
        Pid -> Pid ! enable
    end
end,
SeesSpikes = fun() ->
    Pid = get(watcher),
    is_pid(Pid) andalso is_process_alive(Pid)
        andalso (atomics:get(HasSession, 1) =:= 1 orelse Monitor() =:= Pid)
end,
StopWatching = fun() ->
    Pid = erase(watcher),
    is_pid(Pid) andalso begin
        Monitor() =:= Pid andalso erlang:system_monitor(self(), [busy_dist_port]),
        atomics:put(HasSession, 1, 0),
        unlink(Pid),
        exit(Pid, kill),
        Try(erase(end_session))
    end
end,

#{sees_spikes => SeesSpikes, stop_watching => StopWatching, watch_spikes => WatchSpikes}.
