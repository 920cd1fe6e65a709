defmodule Beamlink.VmTest do
  # Each test starts a VM of its own.
  use ExUnit.Case, async: true

  import Helper

  defp start(options), do: "Beamlink.Server.start_link(#{inspect(options)})"
  defp named(name), do: ["--sname", "#{name}@localhost", "--hidden", "--cookie", cookie()]

  test "kill -9 of the VM ends a healthy, a stuck and a starting program" do
    starting = script("trap '' TERM; echo starting=$$; sleep 300") ++ [name: C, shutdown: 100]

    vm =
      vm(named("killed"), """
      {:ok, _} = #{start(program: rust(), name: A, peers: [node()])}
      {:ok, _} = #{start(program: rust(), name: B, shutdown: 100)}
      IO.puts(Enum.join(["pids", System.pid(), Beamlink.Server.os_pid(A), Beamlink.Server.os_pid(B)], " "))
      #{start(starting)}
      """)

    [beam, healthy, stuck] = line(vm, ~r/pids (\d+) (\d+) (\d+)/)
    [starting] = line(vm, ~r/starting=(\d+)/)
    until(fn -> :remsh_A_killed@localhost in Node.list(:hidden) end)
    kill(stuck, "STOP")
    for os_pid <- [healthy, stuck, starting], do: assert(os_pid in processes(os_pid))
    kill(beam, "KILL")
    Enum.each([healthy, stuck, starting], &assert_gone/1)
  end

  test "the program follows a VM that uses TLS and no EPMD" do
    folder = folder()
    key = [key: {:namedCurve, :secp256r1}, digest: :sha256]
    made = :public_key.pkix_test_data(%{root: key, peer: key})
    entries = for {type, der} <- [{:Certificate, made[:cert]}, made[:key]], do: {type, der, :not_encrypted}
    File.write!("#{folder}/node.pem", :public_key.pem_encode(entries))
    File.write!("#{folder}/tls", ~s([{server, [{certfile, "#{folder}/node.pem"}]}, {client, [{verify, verify_none}]}].))
    {:ok, socket} = :gen_tcp.listen(0, ip: :loopback)
    {:ok, port} = :inet.port(socket)
    :gen_tcp.close(socket)

    code = """
    {:ok, _} = #{start(program: rust(), name: A)}
    IO.inspect(GenServer.call({:sum, Beamlink.Server.node(A)}, 7), label: "sum")
    """

    flags = ~s(-proto_dist inet_tls -ssl_dist_optfile "#{folder}/tls" -erl_epmd_port #{port})
    assert line(vm(named("secure"), code, ["ERL_FLAGS=" <> flags]), ~r/sum: (\d+)/) == ["7"]
  end

  test "a VM that is not a node is told so" do
    vm = vm([], "Process.flag(:trap_exit, true); #{start(program: rust(), name: A)}; Logger.flush()")
    assert line(vm, ~r/A: this VM is not a node: (.*)/) == ["start it with --sname or --name"]
  end
end
