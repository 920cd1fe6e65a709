% Starts a shell: IEx if Elixir is true and the node has it. Sends {elixir | erlang, Shell}, and
% returns the exit reason of the shell. Our group leader stands in for the terminal.
%
% If IsPiped is true, the terminal gets `failed' after each error that the shell has printed.
%
% It is a job, so it gets Send, OnExit and Guard (see beamlink::otp::job).
Worker = self(),
Terminal = group_leader(),
HasElixir = Elixir andalso element(1, code:ensure_loaded('Elixir.IEx')) =:= module,
Children = fun(Parents, Pids) ->
    [Pid || Pid <- Pids, {parent, Parent} <- [process_info(Pid, parent)],
            lists:member(Parent, Parents)]
end,
% Returns the IEx server for which Pid evaluates code, or undefined. It reads only that key where
% it can (OTP 26.2 and later), because copying a whole process dictionary may take much memory.
ServerOf = fun(Pid) ->
    try process_info(Pid, {dictionary, iex_server}) of
        {_, Server} -> Server;
        undefined -> undefined
    catch error:badarg ->
        proplists:get_value(iex_server, [Entry || {_, Entries} <- [process_info(Pid, dictionary)],
                                                  Entry <- Entries])
    end
end,
% Returns {Pid, Server} for each of Pids that is in IEx.pry, and whose Server is one of Shells.
Pried = fun(Shells, Pids) ->
    [{Pid, Server} || Pid <- Pids -- Children(Shells, Pids), Server <- [ServerOf(Pid)],
                      lists:member(Server, Shells)]
end,
% Sends Pid the message that ends IEx.pry, which a Server that crashed or was killed has not sent.
% A second such message would reach the application. So this waits until Pid has left IEx.pry, or
% is idle there, which shows that its mailbox has no such message.
EndPry = fun EndPry(Pid, Server) ->
    case ServerOf(Pid) =:= Server andalso process_info(Pid, [status, current_function]) of
        [{_, waiting}, {_, {'Elixir.IEx.Evaluator', loop, 1}}] ->
            Pid ! {done, Server, false};
        [_, _] ->
            erlang:send_after(100, self(), again),
            receive again -> EndPry(Pid, Server) end;
        _ ->
            ok
    end
end,
% An evaluator can outlive its shell: IEx does not stop one that is busy, and Erlang's shell does
% not stop one that traps exits.
Stop = fun(Shells, Led) ->
    % Ask the terminal to exit, because the shell then lets a process in IEx.pry continue. Skip this
    % if the shell is dead already, so that the terminal can report the shell's exit reason.
    Pried(Shells, Led()) =/= [] andalso is_process_alive(hd(Shells)) andalso begin
        erlang:send(Terminal, {to_leader, hang_up}, [nosuspend, noconnect]),
        Monitor = monitor(process, hd(Shells)),
        erlang:send_after(2000, self(), {'DOWN', Monitor, process, none, timeout}),
        receive {'DOWN', Monitor, _, _, _} -> ok end
    end,
    [exit(Pid, kill) || Pid <- Shells],
    Left = Led(),
    [exit(Pid, kill) || Pid <- Children(Shells, Left)],
    % Call EndPry only after the job's guard has exited. Until then the guard replaces group
    % leaders, and could overwrite the one that a process restores when it leaves IEx.pry.
    [spawn(fun() ->
         monitor(process, Guard),
         receive {'DOWN', _, _, _, _} -> EndPry(Pid, Server) end
     end) || {Pid, Server} <- Pried(Shells, Left)]
end,
% A shell that is only starting must not live on either: it would read the node's own console.
OnExit(fun(Led) -> Stop(Children([Worker], Led()), Led) end),
code:ensure_loaded(iex),
% Registered, so that IEx.pry finds the shell. With another on_eof, the end of the input would
% halt the node.
Options = [{register, true}, {on_eof, stop_evaluator}],
Nothing = {erlang, node, []},
{Language, Shell} =
    case {HasElixir, erlang:function_exported(iex, start, 2)} of
        {true, true} -> {elixir, iex:start(Options, Nothing)};
        {true, false} -> {elixir, 'Elixir.IEx':start(Options, Nothing)};
        {false, _} -> {erlang, shell:start()}
    end,
OnExit(fun(Led) -> Stop([Shell], Led) end),
% Elixir 1.15 and 1.16 override the option `register' on OTP 26.
HasElixir andalso not erlang:function_exported(iex, start, 2)
    andalso erlang:system_info(otp_release) >= "26" andalso begin
        application:ensure_all_started(iex),
        'Elixir.IEx.Broker':register(Shell)
    end,
% The shells catch all errors, and only print them. Erlang's begins them with `*'. IEx does so with
% `** (', but puts the colour `eval_error' before that, which may contain any text.
Error = case Language of elixir -> "\\*\\* \\("; erlang -> "\\A(\e\\[[0-9;]*m)*\\*" end,
% Count such a text as an error only if the shell or IEx's evaluator has printed it, because the
% user's code can print the same text. Leave out three functions of the evaluator, which run that
% code or print its value.
IsOfShell = fun
    (From) when From =:= Shell -> true;
    (From) ->
        {_, Stack} = process_info(From, current_stacktrace),
        case [{Module, Function} || {Module, Function, _, _} <- Stack,
                                    Module =/= io, Module =/= 'Elixir.IO'] of
            [{'Elixir.IEx.Evaluator', Caller} | _] ->
                not lists:member(Caller, [eval_and_inspect, io_inspect, io_result]);
            _ -> false
        end
end,
IsPiped andalso (Terminal ! {observe, fun
    Observe(From, {requests, [First | _]}) -> Observe(From, First);
    Observe(From, {put_chars, _, Text}) ->
        re:run(Text, Error, [{capture, none}]) =:= match
            andalso IsOfShell(From) andalso {to_leader, failed};
    Observe(_, _) -> false
end}),
Running = monitor(process, Shell),
Send([{Language, Shell}]),
receive {'DOWN', Running, _, _, Reason} -> Reason end.
