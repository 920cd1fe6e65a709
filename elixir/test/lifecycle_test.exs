defmodule Beamlink.LifecycleTest do
  use ExUnit.Case, async: true

  import ExUnit.CaptureLog
  import Helper

  alias Beamlink.{Call, Error, Server}

  setup do
    Process.flag(:trap_exit, true)
    {name, journal} = {name(), Path.join(folder(), "journal")}
    options = [program: service(), name: name, env: [{"JOURNAL", journal}], follow: false]
    [name: name, journal: journal, options: options]
  end

  defp call(name, function, arguments), do: Call.call(name, {Service, function, arguments}, 60_000)
  defp ask(name, server, request), do: GenServer.call({server, Server.node(name)}, request, 60_000)
  defp await_running(name, count), do: until(fn -> elem(call(name, :counts, []), 1) == count end)

  test "a crash of a server reaches the supervisor", %{name: name} = context do
    {:ok, server} = Server.start_link(context.options)

    log =
      capture_log(fn ->
        assert {{:panic, _}, _} = catch_exit(ask(name, :first, :panic))
        assert_receive {:EXIT, ^server, {:exit_status, 1}}
      end)

    assert log =~ ~r/\[error\] #{inspect(name)}: as ordered/
    assert log =~ ~r/\[error\] #{inspect(name)}: .*its process first crashed: .*as ordered/
    assert File.read!(context.journal) == "first\nlast\ntrapping\n"
  end

  test "so does a supervisor that gives up, and nothing else", %{name: name} = context do
    {:ok, server} = Server.start_link(context.options)
    GenServer.stop({:last, Server.node(name)})

    log =
      capture_log(fn ->
        child = fn -> :erpc.call(Server.node(name), :erlang, :whereis, [:plain]) end
        crashed = child.()
        catch_exit(ask(name, :plain, :panic))
        until(fn -> child.() not in [crashed, :undefined] end)
        catch_exit(ask(name, :plain, :panic))
        assert_receive {:EXIT, ^server, {:exit_status, 1}}
      end)

    assert log =~ ~r/\[warning\] #{inspect(name)}: WARN .*a child exited/
    assert log =~ ~r/its process tree crashed: .*reached_max_restart_intensity/
  end

  test "a supervisor describes its children", %{name: name} = context do
    start_supervised!({Server, context.options})
    tree = {:tree, Server.node(name)}
    assert {:ok, spec} = :supervisor.get_childspec(tree, :plain)
    assert %{id: :plain, restart: :permanent, shutdown: 5000, type: :worker} = spec
    assert :supervisor.get_childspec(tree, :other) == {:error, :not_found}
    # This is what `:supervisor.which_child/2` of OTP 28 sends.
    assert {:ok, child} = GenServer.call(tree, {:which_child, :plain})
    assert child == hd(Supervisor.which_children(tree))
  end

  test "calls that do not fit fail only their callers", %{name: name} = context do
    start_supervised!({Server, context.options})
    first = {:first, Server.node(name)}
    :sys.suspend(first)
    ballast = :binary.copy(<<0>>, 5_000_000)
    requests = for _ <- 1..20, do: :gen_server.send_request(first, {:sleep, 0, ballast})
    :sys.resume(first, 60_000)
    answers = Enum.frequencies_by(requests, &:gen_server.receive_response(&1, 60_000))
    assert answers == %{{:reply, true} => 11, {:error, {:system_limit, first}} => 9}
    assert ask(name, :first, {:block, 0})
  end

  test "a stop finishes the calls, and then stops the servers in order", %{name: name} = context do
    {:ok, server} = Server.start_link([shutdown: 60_000] ++ context.options)
    node = Server.node(name)
    large = :binary.copy(<<1>>, 2_000_000)

    calls = [
      fn -> call(name, :sleep, [3000, large]) == large end,
      fn -> :erpc.call(node, Service, :sleep, [3000, large]) == large end,
      fn -> ask(name, :plain, {:sleep, 3000, nil}) end
    ]

    tasks = Enum.map(calls, &Task.async/1)
    await_running(name, 3)
    stop = Task.async(fn -> GenServer.stop(server) end)
    refused = {:badrpc, {:EXIT, {:shutdown, :not_started}}}
    until(fn -> :rpc.call(node, Service, :cores, []) == refused end)
    assert Task.await_many([stop | tasks], 60_000) == [:ok, true, true, true]
    assert File.read!(context.journal) == "last\ntrapping\nfirst\n"
  end

  test "a call that is too long for a stop is cut off", %{name: name} = context do
    {:ok, server} = Server.start_link(context.options)
    caller = Task.async(fn -> assert_raise(Error, fn -> call(name, :block, [600_000]) end) end)
    await_running(name, 1)
    assert capture_log(fn -> GenServer.stop(server) end) =~ "stopping the node interrupted 1 running calls"
    assert Task.await(caller, 60_000).reason == :exited
    assert File.read!(context.journal) == "last\ntrapping\nfirst\n"
  end

  test "a program that stops leaves its name to the next one", %{name: name} = context do
    {:ok, _} = Server.start_link([shutdown: 600_000] ++ context.options)
    [alive, _] = String.split("#{Server.node(name)}", "@")
    spawn(fn -> catch_error(call(name, :block, [600_000])) end)
    await_running(name, 1)
    kill(Server.os_pid(name), "TERM")
    names = fn -> elem(:erl_epmd.names(~c"localhost"), 1) end
    until(fn -> not List.keymember?(names.(), to_charlist(alive), 0) end, 300)
    kill(Server.os_pid(name), "KILL")
  end

  test "a call that has timed out in a queue does not start", %{name: name} = context do
    start_supervised!({Server, context.options})
    cores = call(name, :cores, [])
    running = for _ <- 1..cores, do: Task.async(fn -> call(name, :block, [3000]) end)
    await_running(name, cores)
    assert_raise Error, fn -> Call.call(name, {Service, :block, [0]}, 10) end
    Task.await_many(running, 60_000)
    assert call(name, :block, [0]) == 0
    assert elem(call(name, :counts, []), 0) == cores + 1
  end

  test "a call times out although the connection is full", %{name: name} = context do
    start_supervised!({Server, context.options})
    kill(Server.os_pid(name), "STOP")
    {nobody, large} = {{:nobody, Server.node(name)}, :binary.copy(<<0>>, 50_000_000)}
    sender = spawn(fn -> Enum.each(1..3, fn _ -> send(nobody, large) end) end)
    until(fn -> Process.info(sender, :status) == {:status, :suspended} end)
    caller = Task.async(fn -> catch_error(Call.call(name, {Service, :cores, []}, 100)) end)
    result = Task.yield(caller, 10_000)
    Process.exit(sender, :kill)
    kill(Server.os_pid(name), "CONT")
    assert {:ok, %Error{reason: :timeout}} = result
  end

  test "calls wait until a restarted program is ready", %{name: name} = context do
    start_supervised!({Server, Keyword.put(context.options, :env, [{"SETUP_MS", "1000"}])})
    node = Server.node(name)
    Node.monitor(node, true)
    kill(Server.os_pid(name), "KILL")
    assert_receive {:nodedown, ^node}
    generated = Task.async(fn -> call(name, :parse, ["1"]) end)
    until(fn -> node in Node.list(:hidden) end)
    assert :erpc.call(node, Service, :parse, ["2"]) == 2
    assert {:badrpc, {:EXIT, {:undef, _}}} = :rpc.call(node, Service, :missing, [])
    assert Task.await(generated, 60_000) == 1
    stop_supervised!(name)
    error = assert_raise Error, fn -> Call.call(name, {Service, :cores, []}, 50) end
    assert error.reason == :not_running
  end

  test "slow functions do not delay others", %{name: name} = context do
    start_supervised!({Server, [shutdown: 100] ++ context.options})
    cores = call(name, :cores, [])
    for _ <- 0..cores, do: spawn(fn -> catch_error(call(name, :block, [600_000])) end)
    await_running(name, cores)
    assert ask(name, :first, {:block, 0})
  end

  test "functions that the program calls log here", %{name: name} = context do
    start_supervised!({Server, context.options})

    assert capture_log(fn ->
             assert call(name, :call, [node(), [:logger, :error, [~c"audit of #{name}"]]]) == :ok
           end) =~ "[error] audit of #{name}"

    leader = call(name, :call, [node(), [:erlang, :group_leader, []]])
    assert Process.info(Process.whereis(name), :group_leader) == {:group_leader, leader}
  end
end
