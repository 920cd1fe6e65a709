% Adds a handler for the log events from Level up, and passes them on to Reader, a process on another node, which sends its pid
% for each batch. A batch is a list of [{Level, Microseconds, Pid, Text}], and of numbers of dropped events.
% Up to 1 MiB of events wait in the mailbox of this process. Later ones are only counted, so that no process waits for Reader.
[begin
    Relay = self(),
    Monitor = monitor(process, Reader),
    Held = atomics:new(1, []),
    Dropped = atomics:new(1, []),
    Format = #{template => [msg], single_line => false, chars_limit => 8192, max_size => 16384},
    % This filter does the work of the handler in the process that logs. It must not fail, or the node would log that.
    Forward = fun(Event, _) ->
        try
            true = atomics:get(Held, 1) < 1048576,
            #{level := Severity, msg := {Kind, Message}, meta := Meta} = Event,
            Text = case Kind =:= string andalso unicode:characters_to_binary(Message) of
                Short when byte_size(Short) =< 8192 -> Short;
                _ -> unicode:characters_to_binary(logger_formatter:format(Event, Format))
            end,
            Size = byte_size(Text) + 200,
            Entry = {Severity, map_get(time, Meta), maps:get(pid, Meta, self()), Text},
            Relay ! {Size, atomics:exchange(Dropped, 1, 0), Entry},
            atomics:add(Held, 1, Size)
        catch _:_ -> atomics:add(Dropped, 1, 1)
        end,
        stop
    end,
    % The name of our node is an atom already, and no other command has it at the same time.
    Id = node(Reader),
    Config = #{level => Level, filters => [{progress, {fun logger_filters:progress/2, stop}}, {forward, {Forward, []}}]},
    % No event passes the filters, so any module with log/2 will do. The command before us may still be removing its handler.
    Add = fun Add(Tries) ->
        case logger:add_handler(Id, logger, Config) of
            ok -> ok;
            {error, {already_exist, _}} when Tries > 0 -> timer:sleep(20), Add(Tries - 1);
            {error, {already_exist, _}} -> logger:set_handler_config(Id, Config)
        end
    end,
    % Another process owns the handler, and removes it even if this one is killed.
    spawn_link(fun() ->
        process_flag(trap_exit, true),
        ok = Add(100),
        receive {'EXIT', Relay, _} -> logger:remove_handler(Id) end
    end),
    process_flag(priority, low),
    % The time limit reports events that were dropped after the last one that was passed on.
    Take = fun
        Take(Sum, Taken, _) when Sum > 49152 -> {Sum, Taken};
        Take(Sum, Taken, Wait) ->
            receive
                {Bytes, 0, One} -> Take(Sum + Bytes, [[One] | Taken], 0);
                {Bytes, Before, One} -> Take(Sum + Bytes, [[One], Before | Taken], 0);
                {'DOWN', Monitor, process, _, _} -> exit(normal)
            after Wait ->
                case atomics:exchange(Dropped, 1, 0) of
                    0 when Taken =:= [] -> Take(0, [], Wait);
                    0 -> {Sum, Taken};
                    Count -> {Sum, [Count | Taken]}
                end
            end
    end,
    Pass = fun Pass() ->
        {Total, Batch} = Take(0, [], 1000),
        Reader ! {Relay, lists:reverse(Batch)},
        atomics:sub(Held, 1, Total),
        receive
            Reader -> Pass();
            {'DOWN', Monitor, process, _, _} -> exit(normal)
        end
    end,
    Pass()
end || _ <- [once]].
