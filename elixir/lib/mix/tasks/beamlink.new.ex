defmodule Mix.Tasks.Beamlink.New do
  @shortdoc "Generates a Rust program, and the module that calls it"
  @moduledoc """
  Generates a Rust program, the Elixir module that builds and calls it, and a test.

      mix beamlink.new pricing

  In `:my_app` this creates the crate `native/pricing` and the module `MyApp.Pricing`.
  The crate gets beamlink from the same source as `mix.exs` does. No file is overwritten.
  It adds a call of `Beamlink.start_distribution/0` to `config/runtime.exs`.
  """

  use Mix.Task

  @directory Path.expand("../../../templates", __DIR__)
  @templates Map.new(~w(Cargo.toml main.rs module.ex test.exs), fn name ->
               path = Path.join(@directory, name <> ".template")
               Module.put_attribute(__MODULE__, :external_resource, path)
               {name, File.read!(path)}
             end)

  # Cargo refuses these names for a binary, or an application already has them.
  @reserved ~w(application beamlink build deps examples incremental serde supervisor)

  # The other applications of an umbrella read the same file, perhaps without beamlink.
  @start """
  # Rust programs need this VM to be a node. It must become one before any application starts.
  if Code.ensure_loaded?(Beamlink), do: Beamlink.start_distribution()
  """

  @impl true
  @spec run([String.t()]) :: :ok
  def run([name]) do
    app = Mix.Project.config()[:app] || Mix.raise("run this in an application, not in an umbrella")

    if not (name =~ ~r/\A[a-z][a-z0-9_]*\z/) or name in @reserved do
      Mix.raise("#{inspect(name)} is not a valid program name: use one such as pricing or image_tools")
    end

    module = "#{Macro.camelize("#{app}")}.#{Macro.camelize(name)}"
    values = %{"$APP" => "#{app}", "$NAME" => name, "$MODULE" => module, "$SOURCE" => source()}
    render = fn file -> String.replace(@templates[file], Map.keys(values), &values[&1]) end

    files = [
      {"native/#{name}/Cargo.toml", render.("Cargo.toml")},
      {"native/#{name}/src/main.rs", render.("main.rs")},
      {"native/#{name}/.gitignore", "/target\n"},
      {"lib/#{app}/#{name}.ex", render.("module.ex")},
      {"test/#{app}/#{name}_test.exs", render.("test.exs")}
    ]

    for {path, _} <- files, File.exists?(path), do: Mix.raise("#{path} exists: choose another name")
    for {path, text} <- files, do: Mix.Generator.create_file(path, text)
    join_workspace("native/#{name}/Cargo.toml")
    ignore = "priv/native/.gitignore"
    if not File.exists?(ignore), do: Mix.Generator.create_file(ignore, "*\n!.gitignore\n")
    configure(Path.dirname(Mix.Project.config()[:config_path]))

    Mix.shell().info("""

    Add this child to your supervisor, usually in lib/#{app}/application.ex,
    before the children that call it:

        #{module}

    Then call #{module}.add(1, 2) in iex -S mix. The first build takes a minute or two.
    With import_deps: [:beamlink] in .formatter.exs, mix format adds no parentheses to defrust.
    """)
  end

  def run(_), do: Mix.raise("give one name, as in: mix beamlink.new pricing")

  # The crate is a workspace of its own, unless one above lists it. Only a root may have profiles.
  defp join_workspace(path) do
    alone = File.read!(path)
    [member | _] = String.split(alone, "\n# Keeps builds quick")
    File.write!(path, member)
    arguments = ~w(locate-project --workspace --message-format plain --manifest-path) ++ [path]
    cargo = System.find_executable("cargo")
    found = cargo && System.cmd(cargo, arguments, stderr_to_stdout: true)
    member? = match?({_, 0}, found) and not String.contains?(elem(found, 0), path)
    if not member?, do: File.write!(path, alone)
  end

  defp configure(directory) do
    path = Path.join(directory, "runtime.exs")
    text = if File.exists?(path), do: File.read!(path), else: "import Config\n"
    # Mix builds no release if both files exist.
    outdated? = File.exists?(Path.join(directory, "releases.exs"))

    if not (outdated? or text =~ "Beamlink.start_distribution") do
      new = String.replace(text, ~r/^import Config\r?\n/m, "\\0\n" <> @start, global: false)
      File.mkdir_p!(directory)
      File.write!(path, if(new == text, do: @start <> "\n" <> text, else: new))
      Mix.shell().info([:green, "* updating ", :reset, Path.relative_to_cwd(path)])
    end
  end

  # Returns the keys of Cargo.toml that name the same beamlink as mix.exs does.
  defp source do
    directory = Mix.Project.deps_paths()[:beamlink]
    checkout = directory && Path.dirname(directory)

    case {Mix.Project.deps_scms()[:beamlink], Mix.Dep.Lock.read()[:beamlink]} do
      {Mix.SCM.Git, {:git, url, revision, _}} ->
        "git = #{toml(git_url(url))}, rev = #{toml(revision)}"

      {Mix.SCM.Path, _} ->
        crate = Path.join(checkout, "crates/node")
        crate? = File.exists?(Path.join(crate, "Cargo.toml"))
        if crate?, do: "path = #{toml(from_crate(crate))}", else: version()

      _ ->
        version()
    end
  end

  # Returns the path from native/NAME, which also works in another checkout of the application.
  defp from_crate(directory) do
    {here, there} = {Path.split(File.cwd!()), Path.split(directory)}
    common = Enum.zip(here, there) |> Enum.take_while(fn {a, b} -> a == b end) |> length()
    Path.join(List.duplicate("..", length(here) - common + 2) ++ Enum.drop(there, common))
  end

  defp version do
    Application.load(:beamlink)
    ~s(version = "#{Application.spec(:beamlink, :vsn)}")
  end

  # Git also accepts `host:path` and directories. Cargo needs a URL.
  defp git_url(url) do
    cond do
      url =~ "://" -> url
      url =~ ~r{\A[^/]+:} -> "ssh://" <> String.replace(url, ":", "/", global: false)
      true -> "file://" <> URI.encode(Path.expand(url), &(URI.char_unreserved?(&1) or &1 == ?/))
    end
  end

  defp toml(text), do: ~s("#{String.replace(text, ["\\", "\""], &("\\" <> &1))}")
end
