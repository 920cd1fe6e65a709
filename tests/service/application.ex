defmodule Shop.Application do
  @moduledoc false
  use Application

  @impl true
  @spec start(Application.start_type(), term()) :: Supervisor.on_start()
  def start(_type, _arguments) do
    # libcluster would do this as the first child.
    for peer <- String.split(System.get_env("PEERS", "")) do
      true = Node.connect(String.to_atom(peer))
    end

    children = [{Phoenix.PubSub, name: Shop.PubSub}, Shop.Listener, Shop.Pricing, Shop.Publisher]
    Supervisor.start_link(children, strategy: :one_for_one, max_restarts: 0, name: Shop)
  end
end

defmodule Shop.Listener do
  @moduledoc "Keeps the numbers that it hears from each run."
  use GenServer

  @spec start_link(term()) :: GenServer.on_start()
  def start_link(_), do: GenServer.start_link(__MODULE__, nil, name: __MODULE__)

  @impl true
  def init(nil), do: {Phoenix.PubSub.subscribe(Shop.PubSub, "prices"), %{}}

  @impl true
  def handle_info({run, number}, heard) do
    {:noreply, Map.update(heard, run, [number], &[number | &1])}
  end
end

defmodule Shop.Publisher do
  @moduledoc "Lets Rust broadcast 1, 2, 3 and so on. Writes the last number to the file `RUN`."
  use GenServer

  @spec start_link(term()) :: GenServer.on_start()
  def start_link(_), do: GenServer.start_link(__MODULE__, nil, name: __MODULE__)

  @impl true
  def init(nil) do
    Process.flag(:trap_exit, true)
    if System.get_env("RUN"), do: {:ok, 0, 0}, else: :ignore
  end

  @impl true
  def handle_info(:timeout, last) do
    Shop.Pricing.publish({System.fetch_env!("RUN"), last + 1})
    {:noreply, last + 1, 2}
  end

  @impl true
  def terminate(:shutdown, last), do: File.write!(System.fetch_env!("RUN"), "#{last}")
end
