defmodule Beamlink.Server do
  @moduledoc """
  Starts, watches and ends a Rust program that uses the crate `beamlink`.

      children = [{Beamlink.Server, program: "priv/my_rust_service", otp_app: :my_app, name: MyApp.Rust}]
      Supervisor.start_link(children, strategy: :one_for_one)

      GenServer.call({:sum, Beamlink.Server.node(MyApp.Rust)}, 5)

  The program is a node of its own. The server exits when the program ends, and the program ends
  when the server or the VM does. Its output goes to `Logger`, with the metadata `beamlink: name`.
  `use Beamlink` also builds the program, and defines functions that call it.

  ## Options

    * `:program` (required) - the path of the executable
    * `:name` (required) - an atom: the registered name and the child id of the server
    * `:otp_app` - the application to whose folder `:program` is relative. Default: the current directory
    * `:args` - a list of strings. Other users of the host can read them
    * `:env` - more variables, as `[{"RUST_LOG", "debug"}]`
    * `:peers` - more nodes for the program to connect to. The start does not wait for them
    * `:follow` - `false` keeps the program from connecting to all nodes in `Node.list()`. Its
      broadcasts and groups then reach only this node and `:peers`. Default: `true`
    * `:distribution` - what happens if this VM is not a node. With `:auto` it becomes one, on
      loopback and with a random cookie, unless something has stored its old name: see
      `Beamlink.start_distribution/0`. With `:required` the start fails. Default: `:auto`
    * `:reload` - `true` lets the supervisor restart the program when its file has changed.
      Default: `false`, but `true` for `use Beamlink` in `dev`
    * `:hidden` - `false` puts the program into every `Node.list()`. Beside ExESDB, a restart may then take 10 s. Default: `true`
    * `:node` - the node name. Default: `:"remsh_MyApp-Rust_app@host"`, or with `zz_maint` for `remsh` if not hidden
    * `:timeout` - milliseconds for the program to become ready. Default: 30000
    * `:shutdown` - milliseconds from SIGTERM to SIGKILL. Default: 5000
  """

  use GenServer
  import Kernel, except: [node: 1]

  alias Beamlink.{Distribution, Log, OldName, Options, Program, Reloader, StartPacket}

  @typedoc "Why the server did not start, or exited. It exits with `:normal` if a ready program ends with status 0."
  @type reason ::
          :not_alive
          | :incompatible
          | {:no_distribution, term()}
          | {:not_executable, Path.t()}
          | {:not_ready, milliseconds :: non_neg_integer()}
          | {:exit_status, non_neg_integer()}
          | {:nodedown, node()}
          | {:port_closed, term()}

  # How long the watchdog may take beyond `:shutdown`, in milliseconds.
  @margin 5000

  @doc "Returns the child specification. Raises `ArgumentError` if an option is not valid."
  @spec child_spec(keyword()) :: Supervisor.child_spec()
  def child_spec(options) do
    options = Options.check!(options)
    # Supervisors log these arguments. The function hides the secrets that `:env` may contain.
    start = {GenServer, :start_link, [__MODULE__, fn -> options end, [name: options.name]]}
    %{id: options.name, start: start, shutdown: options.shutdown + 2 * @margin, modules: [__MODULE__]}
  end

  @doc "Starts the program, and returns when it has called `serve_parent`."
  @spec start_link(keyword()) :: {:ok, pid()} | {:error, reason() | {:already_started, pid()}}
  def start_link(options) do
    {module, function, arguments} = child_spec(options).start
    apply(module, function, arguments)
  end

  @doc """
  Returns the node of the program, also during a restart. It sends no message, so it is cheap enough for each call.

  Raises `ArgumentError` if no server with this name was ever started.
  """
  @spec node(atom()) :: node()
  def node(name) do
    :persistent_term.get({__MODULE__, name}, nil) ||
      raise ArgumentError, "no Beamlink.Server named #{inspect(name)} was started"
  end

  @doc false
  # Returns whether the program can be called, or `nil` if it never ran.
  @spec readiness(atom()) :: :ready | :not_ready | nil
  def readiness(name), do: :persistent_term.get({__MODULE__, name, :readiness}, nil)

  # The value is an atom, because replacing any other term makes the VM scan all processes.
  defp set_readiness(state, readiness) do
    :persistent_term.put({__MODULE__, state.log.name, :readiness}, readiness)
  end

  @doc "Returns the operating system's process id of the program."
  @spec os_pid(GenServer.server()) :: pos_integer()
  def os_pid(server), do: GenServer.call(server, :os_pid)

  @impl true
  def init(options) do
    Process.flag(:trap_exit, true)
    Process.flag(:message_queue_data, :off_heap)
    options = options.()
    path = Options.path(options)
    if options.reload, do: Reloader.watch(options.name, path)
    # `ended` is set when the program's port closes.
    state = %{node: nil, log: %Log{name: options.name}, program: nil, ended: nil, calls: nil}
    set_readiness(state, :not_ready)

    with :ok <- if(System.find_executable(path), do: :ok, else: {:error, {:not_executable, path}}),
         :ok <- Distribution.ensure(options.distribution) do
      node = Options.node_name(options)
      await_ready(%{state | node: node, program: open(node, path, options)})
    else
      {:error, reason} -> {:stop, report(state, reason)}
    end
  end

  defp open(node, path, options) do
    await_free_name(node, System.monotonic_time(:millisecond) + options.shutdown + @margin)
    :persistent_term.put({__MODULE__, options.name}, node)
    Process.send_after(self(), {:not_ready, options.timeout}, options.timeout)
    packet = StartPacket.encode(node, options.peers, options.hidden, options)
    Program.open([path | options.args], packet, options.shutdown, env: Options.env(options))
  end

  # If the previous server was killed, its program may still be ending.
  defp await_free_name(node, deadline) do
    if node in Node.list(:connected) and System.monotonic_time(:millisecond) < deadline do
      Process.sleep(20)
      await_free_name(node, deadline)
    end
  end

  defp await_ready(%{ended: nil, program: %{port: port, watchdog: watchdog}} = state) do
    receive do
      # The program names the version of its calls before it reports that it is ready.
      {:beamlink_calls, version} ->
        await_ready(%{state | calls: version})

      :beamlink_ready when state.calls == 1 ->
        Node.monitor(state.node, true)
        set_readiness(state, :ready)
        {:ok, state}

      :beamlink_ready ->
        give_up(state, :incompatible)

      {^port, event} ->
        await_ready(port_event(state, event))

      {:EXIT, ^port, reason} ->
        await_ready(port_event(state, {:port_closed, reason}))

      {:EXIT, ^watchdog, _} ->
        await_ready(%{state | program: Program.watch(state.program)})

      {:not_ready, _} = reason ->
        give_up(state, reason)
    end
  end

  defp await_ready(state), do: give_up(state, state.ended)

  defp give_up(state, reason) do
    {_, state} = finish(state, :terminate)
    {:stop, report(state, reason)}
  end

  @impl true
  def handle_call(:os_pid, _from, state), do: {:reply, state.program.os_pid, state}

  # Calls for the program go to its node. A caller's mistake must not restart it.
  def handle_call(_request, _from, state), do: {:reply, {:error, {:call_the_node, state.node}}, state}

  @impl true
  def handle_cast(_request, state) do
    Log.write(state.log, :warning, "ignored a cast: send it to {name, #{inspect(state.node)}}")
    {:noreply, state}
  end

  @impl true
  def handle_info(message, %{node: node, program: %{port: port, watchdog: watchdog}} = state) do
    case message do
      {^port, {:data, _} = event} -> {:noreply, port_event(state, event)}
      {^port, {:exit_status, _} = event} -> state |> port_event(event) |> stop(:wait)
      {:EXIT, ^port, reason} -> state |> port_event({:port_closed, reason}) |> stop(:terminate)
      # The program is ending by itself, or is stuck. SIGTERM could make a failure look like a normal end.
      {:nodedown, ^node} -> stop(state, :wait)
      {:EXIT, ^watchdog, _} -> {:noreply, %{state | program: Program.watch(state.program)}}
      _ -> {:noreply, state}
    end
  end

  defp stop(state, order) do
    {outcome, finished} = finish(state, order)

    case state.ended || (outcome == :ended && finished.ended) || {:nodedown, state.node} do
      {:exit_status, 0} ->
        Log.write(state.log, :info, "the program exited with status 0")
        {:stop, :normal, finished}

      reason ->
        {:stop, report(state, reason), finished}
    end
  end

  @impl true
  def terminate(_reason, state), do: if(state.program, do: finish(state, :terminate))

  defp port_event(state, {:data, line}), do: %{state | log: Log.output(state.log, line)}
  defp port_event(state, ended), do: %{state | ended: state.ended || ended}

  # Ends the program, and forwards its output until both ports are closed.
  defp finish(%{program: program} = state, order) do
    set_readiness(state, :not_ready)
    Program.finish(program, order)
    Process.send_after(self(), :overdue, program.shutdown + @margin)
    {outcome, state} = drain(state, Enum.map([program.port, program.watchdog], &Port.monitor/1), :ended)
    state = %{state | log: Log.flush(state.log)}

    if outcome == :killed,
      do: Log.write(state.log, :warning, "killed the program: it did not exit within #{program.shutdown} ms")

    # Callers give up when this process exits. The last answers must have arrived by then.
    await_free_name(state.node, System.monotonic_time(:millisecond) + 1000)
    {outcome, %{state | program: nil}}
  end

  defp drain(state, [], outcome), do: {outcome, state}

  defp drain(%{program: %{port: port, watchdog: watchdog}} = state, monitors, outcome) do
    receive do
      {^port, event} -> drain(port_event(state, event), monitors, outcome)
      {^watchdog, {:exit_status, 1}} -> drain(state, monitors, :killed)
      {:DOWN, monitor, :port, _, _} -> drain(state, monitors -- [monitor], outcome)
      :overdue -> {outcome, state}
    end
  end

  # Supervisors do not log by default why a child failed to start.
  defp report(state, reason) do
    Log.write(state.log, :error, explain(reason))
    reason
  end

  defp explain(:not_alive), do: "this VM is not a node: start it with --sname or --name"

  defp explain(:incompatible) do
    "the program's beamlink is too old or too new for this node: " <>
      "use the release of mix.exs in Cargo.toml, and rebuild the program"
  end

  defp explain({:no_distribution, {:name_in_use, user}}), do: OldName.explain(user)
  defp explain({:no_distribution, why}), do: "cannot become a node (#{inspect(why)}): use --sname"
  defp explain({:not_executable, path}), do: "#{path} is missing or not executable: check :program and :otp_app"
  defp explain({:not_ready, ms}), do: "the program was not ready within #{ms} ms: it must connect and call serve_parent"
  defp explain({:exit_status, 0}), do: "the program exited before it was ready: it must connect and call serve_parent"
  defp explain({:exit_status, n}) when n in 129..192, do: "the program exited with status #{n} (signal #{n - 128})"
  defp explain({:exit_status, n}), do: "the program exited with status #{n}"
  defp explain({:nodedown, node}), do: "lost the connection to #{node}"
  defp explain({:port_closed, reason}), do: "the program's stdin was closed (#{inspect(reason)})"
end
