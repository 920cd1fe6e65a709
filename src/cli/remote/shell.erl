% Starts a shell on this node, and a process that ends it once our group leader is gone, even if code is being evaluated then.
% The group leader is a process of beamlink. Returns {elixir | erlang, Shell}.
Leader = group_leader(),
HasElixir = Elixir andalso element(1, code:ensure_loaded('Elixir.IEx')) =:= module,
code:ensure_loaded(iex),
% Registered, so that IEx.pry finds the shell. On other values of on_eof, the end of the input would halt the node.
Options = [{register, true}, {on_eof, stop_evaluator}],
Before = {erlang, node, []},
{Language, Shell} =
  case {HasElixir, erlang:function_exported(iex, start, 2)} of
    {true, true} -> {elixir, iex:start(Options, Before)};
    {true, false} -> {elixir, 'Elixir.IEx':start(Options, Before)};
    {false, _} -> {erlang, shell:start()}
  end,
% IEx does not end an evaluator that is busy, and Erlang's shell does not end one that traps exits.
IsEvaluator = fun(Process) ->
  erlang:process_info(Process, group_leader) =:= {group_leader, Leader} andalso
    case erlang:process_info(Process, [parent, dictionary]) of
      [{parent, Shell}, _] when Language =:= erlang -> true;
      [_, {dictionary, Dictionary}] ->
        case lists:keyfind('$initial_call', 1, Dictionary) of
          {_, {'Elixir.IEx.Evaluator', _, _}} -> true;
          _ -> false
        end;
      undefined -> false
    end
end,
spawn(fun() ->
  erlang:monitor(process, Leader),
  Monitor = erlang:monitor(process, Shell),
  receive
    % IEx ends by itself then, and lets a process go on that waits in IEx.pry. Erlang's shell does not end.
    {'DOWN', _, _, Leader, _} when Language =:= elixir ->
      receive {'DOWN', Monitor, _, _, _} -> ok after 2000 -> ok end;
    {'DOWN', _, _, _, _} -> ok
  end,
  exit(Shell, kill),
  % A node can have a million processes: others go first.
  process_flag(priority, low),
  [exit(Process, kill) || Process <- processes(), IsEvaluator(Process)]
end),
{Language, Shell}.
