defmodule Collections do
  @moduledoc false

  @doc "Makes much garbage beside a list that lives on, and counts the full garbage collections."
  def count(_argument) do
    tracer = spawn_link(fn -> count_events(0) end)
    :erlang.trace(self(), true, [:garbage_collection, tracer: tracer])
    kept = :lists.seq(1, 100_000)
    Enum.each(1..20_000, fn _ -> :lists.seq(1, 1000) end)
    :erlang.trace(self(), false, [:garbage_collection])
    delivered = :erlang.trace_delivered(self())
    receive do: ({:trace_delivered, _, ^delivered} -> send(tracer, {:stop, self(), hd(kept)}))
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
