defmodule Beamlink.VisibleTest do
  use ExUnit.Case, async: true

  import Helper

  alias Beamlink.Server

  test "a visible program that is restarted beside ExESDB stays away for ten seconds" do
    # Guests recognize the defect of ExESDB by the name of this process.
    monitor = [fn -> nil end, [name: ExESDBGater.ClusterMonitor]]
    start_supervised!(%{id: :monitor, start: {Agent, :start_link, monitor}})
    name = name()
    start_supervised!({Server, program: rust(), name: name, hidden: false, timeout: 120_000})
    node = Server.node(name)
    assert "zz_maint_" <> _ = "#{node}"
    assert node in Node.list()
    :net_kernel.monitor_nodes(true)
    killed = System.monotonic_time(:millisecond)
    kill(Server.os_pid(name), "KILL")
    assert_receive {:nodedown, ^node}
    # Each call makes this VM dial the program. That must not shorten the wait.
    until(fn -> Process.sleep(200) && Node.ping(node) == :pong end)
    assert System.monotonic_time(:millisecond) - killed >= 10_000
  end
end
