defmodule Beamlink.ServerTest do
  use ExUnit.Case, async: true

  import ExUnit.CaptureLog
  import Helper

  alias Beamlink.Server

  setup do
    Process.flag(:trap_exit, true)
    [name: name()]
  end

  # Returns the reason and the log of a script that does not become ready.
  defp failure(name, text, options \\ []) do
    options = script("echo pid=$$; " <> text) ++ [name: name] ++ options
    assert {{:error, reason}, log} = with_log(fn -> Server.start_link(options) end)
    [_, os_pid] = Regex.run(~r/#{inspect(name)}: pid=(\d+)/, log)
    assert_gone(os_pid)
    refute log =~ cookie()
    {reason, log}
  end

  defp restarted(name, old) do
    until(fn -> Process.whereis(name) not in [nil, old] end)
    :sys.get_state(name, :infinity)
  end

  test "the program serves at once, is hidden, and may clean up", %{name: name} do
    start_supervised!({Server, program: rust(), name: name})
    assert sum(name, 5) == 5
    assert "#{Server.node(name)}" == "remsh_#{inspect(name)}_app@localhost"
    assert Server.node(name) in Node.list(:hidden)
    assert GenServer.call(name, 5) == {:error, {:call_the_node, Server.node(name)}}
    os_pid = Server.os_pid(name)
    until(fn -> match?([_program, _watchdog], processes(os_pid)) end)
    assert capture_log(fn -> stop_supervised!(name) end) =~ ~r/\[info\] #{inspect(name)}: .*stopping/
    assert_gone(os_pid)
  end

  test "secrets are not in ps, the state or the child specification", %{name: name} do
    options = [program: rust(), name: name, env: [{"TOKEN", "hush é"}]]
    start_supervised!({Server, options})
    os_pid = Server.os_pid(name)

    ours = processes(os_pid)

    for file <- ~w(cmdline environ), pid <- matching(file, cookie()), do: refute(pid in ours)

    assert "#{os_pid}" in matching("environ", "TOKEN=hush é")
    shown = inspect({:sys.get_status(name), Server.child_spec(options)}, limit: :infinity)
    refute String.contains?(shown, [cookie(), "hush"])
  end

  test "a killed program is restarted, and its children are ended", %{name: name} do
    server = start_supervised!({Server, script(~S(sleep 300 & exec "$0")) ++ [name: name]})
    assert sum(name, 5) == 5
    os_pid = Server.os_pid(name)
    log = capture_log(fn -> kill(os_pid, "KILL") && restarted(name, server) end)
    assert log =~ "[error] #{inspect(name)}: the program exited with status 137 (signal 9)"
    refute log =~ cookie()
    assert sum(name, 1) == 1
    assert_gone(os_pid)
  end

  test "a killed server is restarted although its program is stuck", %{name: name} do
    server = start_supervised!({Server, program: rust(), name: name, shutdown: 500})
    os_pid = Server.os_pid(name)
    kill(os_pid, "STOP")
    Process.exit(server, :kill)
    restarted(name, server)
    assert sum(name, 1) == 1
    assert_gone(os_pid)
  end

  test "a killed watchdog is replaced", %{name: name} do
    start_supervised!({Server, program: rust(), name: name})
    os_pid = Server.os_pid(name)
    watchdog = until(fn -> List.first(watchdogs(os_pid)) end)
    kill(watchdog, "KILL")
    assert until(fn -> watchdogs(os_pid) -- [watchdog] != [] end)
    assert Server.os_pid(name) == os_pid
  end

  test "status 0 is a normal exit", %{name: name} do
    {:ok, server} = Server.start_link(program: rust(), name: name)
    kill(Server.os_pid(name), "TERM")
    assert_receive {:EXIT, ^server, :normal}
  end

  test "a lost connection ends the program", %{name: name} do
    {:ok, server} = Server.start_link(program: rust(), name: name)

    assert capture_log(fn ->
             Node.disconnect(Server.node(name))
             assert_receive {:EXIT, ^server, {:exit_status, 1}}
           end) =~ "lost the connection to the parent node app@localhost"
  end

  test "a stuck program is killed when its connection ends", %{name: name} do
    {:ok, server} = Server.start_link(program: rust(), name: name, shutdown: 100)
    {node, os_pid} = {Server.node(name), Server.os_pid(name)}
    kill(os_pid, "STOP")
    until(fn -> File.read!("/proc/#{os_pid}/stat") =~ ") T " end)
    Node.disconnect(node)
    assert_receive {:EXIT, ^server, {:nodedown, ^node}}
    assert_gone(os_pid)
  end

  test "closed stdin stops the server", %{name: name} do
    {:ok, server} = Server.start_link(program: rust(), name: name)
    %{port: port, os_pid: os_pid} = :sys.get_state(name).program

    assert capture_log(fn ->
             Port.close(port)
             assert_receive {:EXIT, ^server, {:port_closed, :normal}}
           end) =~ "the program's stdin was closed"

    assert_gone(os_pid)
  end

  test "closed stdin ends the program without a watchdog" do
    port = Port.open({:spawn_executable, rust()}, [])
    {:os_pid, os_pid} = Port.info(port, :os_pid)
    Port.command(port, Beamlink.StartPacket.encode(:remsh_alone@localhost, [], true))
    assert_receive :beamlink_ready
    Port.close(port)
    assert_gone(os_pid)
  end

  test "a program without stdin says so", %{name: name} do
    assert {{:exit_status, 1}, log} = failure(name, ~S(exec "$0" </dev/null))
    assert log =~ ~r/\[error\] .*no settings on stdin/
  end

  test "a wrong cookie is reported", %{name: name} do
    # The cookie changes after the server has handed it over, and before the program dials.
    file = Path.join(folder(), "waits")

    spawn_link(fn ->
      until(fn -> File.exists?(file) end)
      Node.set_cookie(Server.node(name), :another)
      File.rm!(file)
    end)

    text = ~S(: >"$FILE"; while [ -e "$FILE" ]; do sleep 0.05; done; exec "$0")
    assert {{:exit_status, 1}, log} = failure(name, text, env: [{"FILE", file}])
    assert log =~ ~r/\[error\] .*cannot connect to the parent node: .*cookie/
  end

  test "a program that never connects and ignores SIGTERM is killed", %{name: name} do
    assert {{:not_ready, 2000}, log} = failure(name, "trap '' TERM; sleep 300", timeout: 2000, shutdown: 100)
    assert log =~ "was not ready within 2000 ms"
    assert log =~ "killed the program"
  end

  test "a program that is too old for its parent must be rebuilt", %{name: name} do
    file = Path.join(folder(), "runs")

    # Such a program reports that it is ready without naming a version of the calls.
    spawn_link(fn ->
      until(fn -> File.exists?(file) end)
      send(name, :beamlink_ready)
    end)

    assert {:incompatible, log} = failure(name, ~S(: >"$FILE"; sleep 300), env: [{"FILE", file}])
    assert log =~ ~r/\[error\] .*too old .* rebuild the program/
  end

  test "output keeps its level and stays text", %{name: name} do
    text = ~S(printf '12:00  WARN a\033[2J\377é\n' >&2; printf 'ERROR %05000d\nplain\nunfinished' 7)
    assert {{:exit_status, 0}, log} = failure(name, text)
    assert log =~ "[warning] #{inspect(name)}: 12:00  WARN a\\x1B[2J\\xFFé"
    assert log =~ ~r/\[error\] #{inspect(name)}: 0+7/
    assert log =~ "[info] #{inspect(name)}: plain"
    assert log =~ "unfinished"
  end

  test "a backtrace is one entry", %{name: name} do
    {_, log} = failure(name, ~S(printf 'stack backtrace:\n  0: main\n  1: \033\n'))
    assert log =~ "[error] #{inspect(name)}: stack backtrace:\n  0: main\n  1: \\x1B"
  end

  test "a backlog of output is dropped and counted", %{name: name} do
    server = start_supervised!({Server, program: rust(), name: name})
    port = :sys.get_state(server).program.port

    assert capture_log(fn ->
             :sys.suspend(server)
             for _ <- 1..5000, do: send(server, {port, {:data, {:eol, ""}}})
             :sys.resume(server)
             Server.os_pid(server)
           end) =~ ~r/dropped \d{4} lines/
  end

  test "mistakes in the options are named", %{name: name} do
    path = Application.app_dir(:beamlink, "priv/none")
    assert Server.start_link(program: "priv/none", otp_app: :beamlink, name: name) == {:error, {:not_executable, path}}

    for {key, _} = option <- [cookie: "hush", env: [token: "hush"], args: "hush", peers: [:hush], timeout: -1] do
      error = assert_raise ArgumentError, fn -> Server.child_spec([option, program: rust(), name: name]) end
      assert error.message =~ inspect(key)
      refute error.message =~ "hush"
    end
  end
end
