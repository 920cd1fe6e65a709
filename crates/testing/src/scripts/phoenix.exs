# Gives the cluster its own databases, and each endpoint a free port. boot.exs sets the variables.
configured = fn function ->
  for {app, _, _} <- Application.loaded_applications(),
      {module, options} when is_atom(module) and is_list(options) <- Application.get_all_env(app),
      String.starts_with?("#{module}", "Elixir.") and Code.ensure_loaded?(module),
      function_exported?(module, function, 0),
      do: {app, module}
end

update = fn app, module, change ->
  Application.put_env(app, module, change.(Application.get_env(app, module, [])), persistent: true)
end

endpoints = configured.(:struct_url)
if endpoints == [] and repos == [], do: raise("phoenix() found no endpoint and no :ecto_repos")

for {app, endpoint} <- endpoints do
  update.(app, endpoint, fn options ->
    http = Keyword.merge(options[:http] || [], ip: {127, 0, 0, 1}, port: 0)
    Keyword.merge(options, server: true, http: http, https: false, watchers: [])
  end)
end

repos = Enum.uniq(for {_, repo} <- repos, do: repo)
databases = for repo <- repos, do: repo.config()[:database]

# A replica is not in :ecto_repos, but names the same database.
for repo <- Enum.uniq(repos ++ Keyword.values(configured.(:__adapter__))),
    old = repo.config(),
    old[:database] in databases do
  database = "#{old[:database]}_#{String.downcase(Path.basename(shared.("")))}"

  # What the test itself has configured.
  own = config[old[:otp_app]][repo]

  update.(old[:otp_app], repo, fn options ->
    options
    |> Enum.reject(&(&1 == {:pool, Ecto.Adapters.SQL.Sandbox} and own[:pool] == nil))
    |> Keyword.replace_lazy(:url, &(&1 && to_string(%{URI.parse(&1) | path: "/" <> database})))
    |> Keyword.put(:database, database)
    # PostgreSQL accepts 100 connections by default, for all tests together.
    |> Keyword.put(:pool_size, own[:pool_size] || 4)
  end)

  if repo.config()[:database] != database do
    raise "#{inspect(repo)}.init/2 chooses the database, so the test cannot have its own"
  end
end

if prepares? do
  for repo <-
        Enum.uniq_by(
          repos,
          &Enum.map([:hostname, :port, :database], fn key -> &1.config()[key] end)
        ),
      reduce: [] do
    created ->
      {adapter, options} = {repo.__adapter__(), repo.config()}
      {:ok, _} = Application.ensure_all_started(:ecto_sql)

      with {:error, reason} <- adapter.storage_up(options) do
        raise "cannot create the database #{options[:database]} of #{inspect(repo)} " <>
                "(#{inspect(reason)}): check that its server runs, and that mix ecto.create works"
      end

      created = [{adapter, options} | created]
      File.write!(shared.("cleanup"), :erlang.term_to_binary(created))
      created
  end

  for repo <- repos, not File.exists?(shared.("unmigrated")) do
    {:ok, _, _} = Ecto.Migrator.with_repo(repo, &Ecto.Migrator.run(&1, :up, all: true))
  end
end
