defmodule Helper do
  @moduledoc "`scripts/mix-test` builds the Rust program, sets `ERL_EPMD_PORT`, and keeps all VMs on loopback."

  import ExUnit.Assertions

  def rust, do: Path.expand("../../target/debug/examples/under_elixir", __DIR__)
  def service, do: Path.expand("../../target/debug/examples/service", __DIR__)
  def cookie, do: "not_for_any_log"

  @doc "Returns the options for a shell script, in which `$0` is the Rust program."
  def script(text), do: [program: "/bin/sh", args: ["-c", text, rust()]]

  @doc "Returns a name that no cluster remembers."
  def name, do: :"Elixir.Rust#{System.unique_integer([:positive])}"

  def sum(name, number), do: GenServer.call({:sum, Beamlink.Server.node(name)}, number, 60_000)
  def kill(os_pid, signal), do: {_, 0} = System.cmd("sh", ["-c", "kill -s #{signal} #{os_pid}"])

  def folder do
    folder = Path.join(System.tmp_dir!(), "beamlink #{System.pid()}-#{System.unique_integer([:positive])}")
    File.mkdir!(folder)
    ExUnit.Callbacks.on_exit(fn -> File.rm_rf!(folder) end)
    folder
  end

  @doc "Returns the living processes of a program's group, and its watchdog."
  def processes(os_pid), do: matching("stat", ~r/\) [^Z] \d+ #{os_pid} /) ++ watchdogs(os_pid)
  def watchdogs(os_pid), do: matching("cmdline", "beamlink-watchdog\0#{os_pid}\0")

  def matching(file, pattern) do
    for pid <- File.ls!("/proc"), {:ok, text} <- [File.read("/proc/#{pid}/#{file}")], text =~ pattern, do: pid
  end

  def assert_gone(os_pid), do: until(fn -> processes(os_pid) == [] end)

  def until(holds, left \\ 1000) do
    assert left > 0, "the condition did not become true"

    holds.() ||
      with :ok <- Process.sleep(30), do: until(holds, left - 1)
  end

  @doc "Runs `code` in another VM, which ends with the caller. Returns its port."
  def vm(flags, code, env \\ []) do
    command = ["elixir", "-pa", Application.app_dir(:beamlink, "ebin")] ++ flags ++ ["-e", code]
    Beamlink.Program.open(["env" | env] ++ command, [], 0, []).port
  end

  @doc "Waits for a line from a port, and returns the captures."
  def line(port, pattern, seen \\ []) do
    receive do
      {^port, {:data, {_, text}}} ->
        Regex.run(pattern, text, capture: :all_but_first) || line(port, pattern, [seen, text, "\n"])

      {^port, ended} ->
        flunk("#{inspect(ended)} without #{inspect(pattern)}: #{seen}")
    end
  end
end

spawn(fn ->
  Beamlink.Program.open(["epmd", "-address", "127.0.0.1", "-port", System.fetch_env!("ERL_EPMD_PORT")], [], 0, [])
  Process.sleep(:infinity)
end)

Helper.until(fn -> match?({:ok, _}, :erl_epmd.names(~c"localhost")) end)
{:ok, _} = :net_kernel.start(:app@localhost, %{name_domain: :shortnames})
Node.set_cookie(String.to_atom(Helper.cookie()))
ExUnit.start(capture_log: true, assert_receive_timeout: 60_000, timeout: 180_000)
