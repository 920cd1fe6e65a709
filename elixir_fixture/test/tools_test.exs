defmodule ToolsTest do
  @moduledoc "What tools ask of every node in `Node.list()`."
  use ExUnit.Case
  import Suite

  setup do
    reconnect()
  end

  defp ask(module \\ :erlang, function, arguments), do: :rpc.call(rust(), module, function, arguments, 10_000)

  test "system_info" do
    for item <- [:process_count, :process_limit, :schedulers, :schedulers_online, :logical_processors] do
      assert {item, value} = {item, ask(:system_info, [item])}
      assert is_integer(value) and value > 0, "#{item}: #{inspect(value)}"
    end

    assert ask(:system_info, [:wordsize]) == 8
    assert ask(:system_info, [:otp_release]) |> List.to_integer() >= 25
    for item <- [:system_version, :system_architecture, :version], do: assert([_ | _] = ask(:system_info, [item]))
    assert {:badrpc, {:EXIT, {:badarg, _}}} = ask(:system_info, [:nonsense])
  end

  test "memory" do
    memory = ask(:memory, [])
    assert memory[:total] > 1_000_000
    assert Enum.sort(Keyword.keys(memory)) == Enum.sort(Keyword.keys(:erlang.memory()))
    assert ask(:memory, [:total]) > 1_000_000
    assert [total: _, system: _] = ask(:memory, [[:total, :system]])
    assert {:badrpc, {:EXIT, {:badarg, _}}} = ask(:memory, [:nonsense])
  end

  test "statistics" do
    for item <- [:wall_clock, :runtime, :reductions, :context_switches] do
      assert {total, since} = ask(:statistics, [item])
      assert is_integer(total) and is_integer(since)
    end

    assert {{:input, input}, {:output, output}} = ask(:statistics, [:io])
    assert input > 0 and output > 0
    assert is_integer(ask(:statistics, [:run_queue]))
    assert is_integer(ask(:statistics, [:total_run_queue_lengths]))
    assert {_, _, _} = ask(:statistics, [:garbage_collection])
  end

  test "processes and process_info" do
    counter = ask(:whereis, [:counter])
    processes = ask(:processes, [])
    assert counter in processes
    for pid <- processes, info = ask(:process_info, [pid]), info != :undefined, do: assert(info[:status])

    info = ask(:process_info, [counter])
    assert {info[:registered_name], info[:message_queue_len]} == {:counter, 0}

    items = [:registered_name, :memory, :reductions, :message_queue_len, :current_function, :initial_call, :dictionary]
    assert ask(:process_info, [counter, items]) |> Keyword.keys() == items
    assert {:links, [_ | _]} = ask(:process_info, [counter, :links])
    assert ask(:process_info, [:erpc.call(rust(), Suite, :worker, [self()]), :registered_name]) == []
    assert {:badrpc, {:EXIT, {:badarg, _}}} = ask(:process_info, [counter, :nonsense])
    assert ask(:is_process_alive, [counter])
  end

  test "registered" do
    names = ask(:registered, [])
    for name <- [:counter, :supervisor, :rex, :net_kernel, :user, :global_name_server], do: assert(name in names)
  end

  test "applications, code and the tick time" do
    assert [{:beamlink, _, version}] = ask(:application, :which_applications, [])
    assert List.to_string(version) =~ ~r/^\d+\.\d+\.\d+$/
    assert ask(:application, :which_applications, [5_000]) |> length() == 1
    assert ask(:code, :which, [:lists]) == :non_existing
    assert ask(:net_kernel, :get_net_ticktime, []) == 60
  end

  test "observer's backend has the tab System, and says at once what it lacks" do
    assert ask(:observer_backend, :sys_info, [])[:process_count] > 0
    assert ask(:observer_backend, :get_port_list, []) == []
    assert ask(:observer_backend, :get_table_list, [:ets, []]) == []

    for {function, arguments} <- [
          procs_info: [self()],
          etop_collect: [self()],
          get_mnesia_loop: [self(), false]
        ] do
      assert {:badrpc, {:EXIT, {:undef, [{:observer_backend, ^function, _, _}]}}} =
               ask(:observer_backend, function, arguments)
    end
  end

  test "a LiveDashboard opens its pages when we are chosen" do
    dashboard = Phoenix.LiveDashboard.SystemInfo

    # What it does with each node, and whatever else it is answered crashes it.
    capabilities =
      case ask(:code, :is_loaded, [dashboard]) do
        {:file, _} ->
          flunk("nothing is loaded")

        false ->
          assert ask(:code, :load_binary, [dashboard, ~c"system_info.beam", "FOR1"]) == {:error, :badfile}
          ask(dashboard, :capabilities_callback, [[application: :os_mon, process: Some.Repo]])
      end

    assert %{dashboard_running?: false, applications: [], modules: [], processes: []} = capabilities

    assert %{system_info: info, system_limits: limits, system_usage: usage, environment: nil} =
             ask(dashboard, :info_callback, [["PATH"], :my_app])

    assert "#{info.banner} [#{info.system_architecture}]" =~ "beamlink"
    assert %{elixir_version: "None", phoenix_version: "None", app_version: "None"} = info
    assert usage.processes > 0 and limits.processes > usage.processes
    assert %{io: {_, _}, uptime: _, total_run_queue: _, cpu_run_queue: _, memory: %{total: _, other: _}} = usage
    assert %{memory: _} = ask(dashboard, :usage_callback, [])

    assert {[row], 1, state} = ask(dashboard, :processes_callback, ["counter", :memory, :desc, 50, nil])
    assert row[:name_or_initial_call] == "counter" and is_integer(row[:memory]) and is_map(state)
    assert {[_, _], count, _} = ask(dashboard, :processes_callback, [nil, :memory, :desc, 2, state])
    assert count > 2
    assert {[_], 1} = ask(dashboard, :processes_callback, ["counter", :memory, :desc, 50])
    assert {:ok, shown} = ask(dashboard, :process_info_callback, [row[:pid]])
    assert shown[:registered_name] == :counter and shown[:ancestors] == []

    for page <- [:applications_info_callback, :ports_callback, :ets_callback, :sockets_callback] do
      assert ask(dashboard, page, [nil, :name, :asc, 50]) == {[], 0}
    end
  end

  test "the io protocol" do
    user = {:user, rust()}
    assert io(user, {:put_chars, :unicode, "printed by the suite\n"}) == :ok
    assert io(user, {:get_line, :unicode, ""}) == {:error, :enotsup}
    assert io(user, {:requests, [{:put_chars, :unicode, "a"}, {:put_chars, :unicode, "b\n"}]}) == :ok
    assert {:error, _} = io(user, :nonsense)
    assert is_list(io(user, :getopts))
  end

  defp io(user, request) do
    tag = make_ref()
    send(user, {:io_request, self(), tag, request})
    assert_receive {:io_reply, ^tag, reply}, 10_000
    reply
  end
end
