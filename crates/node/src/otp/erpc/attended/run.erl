% Calls Module:Function(Arguments...), and returns what came of it. Watcher ends this process once Leader is gone.
% The trace tells Watcher whether processes were started. It ends before this process does: its last event would carry the
% whole value. Log events go by way of logger_proxy, so an answer of logger_proxy shows that they are on their way.
[begin
    Self = self(),
    Watcher = spawn(erl_eval, exprs, [Watch, [{'Leader', Leader}, {'Worker', Self}]]),
    case catch erlang:trace(Self, true, [procs, {tracer, Watcher}]) of
        1 -> ok;
        _ -> Watcher ! traced_by_others
    end,
    Result = try {ok, apply(Module, Function, Arguments)}
        catch Kind:Reason:Stack -> {Kind, Reason, Stack}
    end,
    catch erlang:trace(Self, false, [procs, {tracer, Watcher}]),
    catch logger_olp:info(logger_proxy),
    Result
end || _ <- [once]].
