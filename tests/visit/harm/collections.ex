defmodule Collections do
  @moduledoc false

  @doc "Makes much garbage beside terms that live on, and counts the full garbage collections."
  def count(argument, kept_bytes) do
    tracer = spawn_link(fn -> count_events(0) end)
    :erlang.trace(self(), true, [:garbage_collection, tracer: tracer])
    kept = [argument, :binary.copy("a", kept_bytes) | :lists.seq(1, 100_000)]
    Enum.each(1..20_000, fn _ -> :lists.seq(1, 1000) end)
    :erlang.trace(self(), false, [:garbage_collection])
    delivered = :erlang.trace_delivered(self())
    receive do: ({:trace_delivered, _, ^delivered} -> send(tracer, {:stop, self(), length(kept)}))
    receive do: ({:count, count} -> count)
  end

  defp count_events(count) do
    receive do
      {:trace, _, :gc_major_start, _} -> count_events(count + 1)
      {:stop, caller, _kept} -> send(caller, {:count, count})
      _ -> count_events(count)
    end
  end
end
