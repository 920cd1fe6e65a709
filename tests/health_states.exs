# Prints whether a health check (the first argument) accepts a node of ExESDB: while it boots, with
# a store of its own, and as a member of the store of the others.
[check] = System.argv()

Process.register(self(), :reg_gh)

defmodule :ra do
  def members({:local, {:reg_gh, _} = server}, _timeout), do: {:ok, Process.get(:members), server}
end

healthy? = fn {stores, members} ->
  :persistent_term.put({:khepri, :store_ids}, Map.new(stores, &{&1, %{}}))
  Process.put(:members, members)

  try do
    Code.eval_string(check) && true
  rescue
    MatchError -> false
  end
end

IO.inspect(Enum.map([{[], []}, {[:reg_gh], [:own]}, {[:reg_gh], [:own, :other]}], healthy?))
