defmodule Bench.Restore do
  @moduledoc """
  Sends the transactions of `events restore` from a process on a member. Keep them the same as those
  of `create.erl`, `paths.rs` and `writer.rs` in `crates/node/src/eventstore/backup`.
  """
  @compile {:no_warn_undefined, :khepri}

  @store :reg_gh
  @batch 250
  @options %{timeout: 120_000}

  @doc "Prepares the transactions that create the events which the store has now."
  @spec prepare() :: :ok
  def prepare do
    any = {:if_name_matches, :any, :undefined}
    {:ok, events} = :khepri.get_many(@store, [:streams, any, any])
    batches = events |> Enum.sort() |> Enum.chunk_every(@batch) |> Enum.map(&arguments/1)
    :persistent_term.put(__MODULE__, batches)
  end

  @doc "Sends the prepared transactions, and returns how many microseconds they took."
  @spec run() :: non_neg_integer()
  def run do
    {microseconds, :ok} = :timer.tc(Enum, :each, [:persistent_term.get(__MODULE__), &create/1])
    microseconds
  end

  defp create({firsts, patterns, values}) do
    [false] = transaction(&:lists.map/2, [Function.capture(:khepri_tx, :exists, 1), firsts], :ro)
    put = Function.capture(:khepri_tx, :put, 2)
    [:ok] = transaction(&:lists.zipwith/3, [put, patterns, values], :rw)
    # Wait for the triggers of this transaction, as the restore does.
    {:ok, _} = :sys.statistics(:khepri_event_handler, :get, @options.timeout)
  end

  # Returns the distinct results. Only some releases of khepri wrap them.
  defp transaction(function, arguments, mode) do
    case :khepri.transaction(@store, function, arguments, mode, @options) do
      {:ok, results} -> Enum.uniq(results)
      results when is_list(results) -> Enum.uniq(results)
    end
  end

  defp arguments(events) do
    runs = Enum.chunk_by(events, fn {[:streams, stream, _], _} -> stream end)
    firsts = for [{path, _} | _] <- runs, do: path
    patterns = for run <- runs, pair <- Enum.zip([nil | run], run), do: pattern(pair)
    {firsts, patterns, Enum.map(events, &elem(&1, 1))}
  end

  defp pattern({previous, {[:streams, stream, digits], _}}) do
    version = String.to_integer(digits)
    needs_length? = version == 1 or (version > 0 and previous == nil)
    stream = if needs_length?, do: all(stream, {:if_child_list_length, version}), else: stream
    [:streams, stream] ++ visit(previous) ++ [all(digits, {:if_node_exists, false})]
  end

  defp visit(nil), do: []

  defp visit({[:streams, _, digits], event}) do
    identity = Map.take(event, [:event_id, :created_epoch])
    [all(digits, {:if_data_matches, identity, [], :undefined}), ?^]
  end

  defp all(name, condition), do: {:if_all, [name, condition]}
end
