# Runs three releases whose Rust programs broadcast all the time. The node c joins, and b restarts.

defmodule Cluster do
  def start(name, run, peers) do
    env = [
      "RELEASE_NODE=#{name}@localhost",
      "RUN=#{run}",
      "PEERS=" <> Enum.map_join(peers, " ", &"#{&1}@localhost")
    ]

    program = Beamlink.Program.open(["env" | env] ++ ["release/bin/shop", "start"], [], 0, [])
    until(fn -> length(Map.get(heard(:a), run, [])) > 300 end)
    program.port
  end

  # Returns the numbers of each run that a node has heard, in their order.
  def heard(name) do
    case :rpc.call(:"#{name}@localhost", :sys, :get_state, [Shop.Listener]) do
      {:badrpc, _} -> %{}
      heard -> Map.new(heard, fn {run, numbers} -> {run, Enum.reverse(numbers)} end)
    end
  end

  def silence(name) do
    :ok = :erpc.call(:"#{name}@localhost", Supervisor, :terminate_child, [Shop, Shop.Publisher])
  end

  # `whole?` says whether the node was up when the run began.
  def check(name, run, whole?) do
    last = String.to_integer(File.read!(run))
    until(fn -> List.last(heard(name)[run] || []) == last end)
    numbers = heard(name)[run]
    first = if whole?, do: 1, else: hd(numbers)
    [] = Enum.to_list(first..last) -- numbers
    true = numbers == Enum.to_list(first..last)
    IO.puts("#{name} has heard #{first}..#{last} of the run #{run}")
  end

  def until(holds, left \\ 600) do
    if left == 0,
      do: raise("not in time: #{inspect(Process.info(self(), :messages), limit: 500)}")

    holds.() || with(:ok <- Process.sleep(200), do: until(holds, left - 1))
  end
end

Cluster.start(:a, "a", [])
b = Cluster.start(:b, "b", [:a])
Cluster.start(:c, "c", [:a, :b])
Cluster.until(fn -> length(Map.get(Cluster.heard(:b), "c", [])) > 300 end)
true = Enum.take(Cluster.heard(:b)["c"], 300) == Enum.to_list(1..300)

:erpc.cast(:b@localhost, System, :stop, [])
receive do: ({^b, {:exit_status, 0}} -> :ok), after: (120_000 -> raise("b did not stop"))
Cluster.start(:b, "b2", [:a, :c])
Enum.each([:a, :b, :c], &Cluster.silence/1)

for run <- ~w(a b b2 c), do: Cluster.check(:a, run, true)
for run <- ~w(a b b2 c), do: Cluster.check(:c, run, run in ~w(b2 c))
for run <- ~w(a b2 c), do: Cluster.check(:b, run, run == "b2")

for name <- [:a, :b, :c], do: :erpc.cast(:"#{name}@localhost", System, :stop, [])
for _ <- 1..3, do: receive(do: ({_, {:exit_status, status}} -> 0 = status))
{:messages, messages} = Process.info(self(), :messages)
[] = for {_, {:data, {_, line}}} <- messages, line =~ ~r/\[(warning|error)\]/, do: line
