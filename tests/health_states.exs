# Prints whether a health check (the first argument) accepts a node of ExESDB: while it boots, with
# a store of its own, as a member of the store of the others, and as our stand-in, which lacks
# khepri's list of stores.
[check] = System.argv()

Process.register(self(), :reg_gh)

defmodule :ra do
  def members({:local, {:reg_gh, _} = server}, _timeout), do: {:ok, Process.get(:members), server}
end

defmodule :khepri_cluster do
  def get_store_ids, do: [:reg_gh]
end

healthy? = fn {stores, members} ->
  :persistent_term.put({:khepri, :store_ids}, stores && Map.new(stores, &{&1, %{}}))
  Process.put(:members, members)

  try do
    Code.eval_string(check) && true
  rescue
    MatchError -> false
  end
end

states = [{[], []}, {[:reg_gh], [:own]}, {[:reg_gh], [:own, :other]}, {nil, [:own, :other]}]
IO.inspect(Enum.map(states, healthy?))
