defmodule Shop do
  @moduledoc "An ordinary application, for the tests of `beamlink::testing`."
  use Application
  require Logger

  @impl true
  @spec start(Application.start_type(), term) :: Supervisor.on_start() | {:error, :no_stock}
  def start(_type, _arguments) do
    # A test must not see the node before its application runs.
    Process.sleep(200)

    case Application.fetch_env!(:shop, :stock) do
      0 -> {:error, :no_stock}
      stock -> Supervisor.start_link([stock_keeper(stock)], strategy: :one_for_one)
    end
  end

  @impl true
  @spec stop(term) :: :ok
  def stop(_state), do: IO.puts("the shop closes")

  @doc "Sells items, and returns how many are left."
  @spec sell(pos_integer) :: integer
  def sell(count) do
    Logger.warning("sold #{count}")
    Agent.get_and_update(Shop.Stock, &{&1 - count, &1 - count})
  end

  @doc "Starts a program that ignores the end of its stdin, and returns its process id."
  @spec start_program() :: pos_integer
  def start_program do
    {:os_pid, pid} = Port.info(Port.open({:spawn, "sleep 600"}, []), :os_pid)
    pid
  end

  defp stock_keeper(stock) do
    %{id: :stock, start: {Agent, :start_link, [fn -> stock end, [name: Shop.Stock]]}}
  end
end
