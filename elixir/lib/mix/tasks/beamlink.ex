defmodule Mix.Tasks.Beamlink do
  @shortdoc "Runs the beamlink command"
  @moduledoc """
  Runs the command `beamlink` with the given arguments, and exits with its status.

      mix beamlink doctor app@localhost

  The task uses the command on the `PATH`, unless a version is configured. It fetches that version once into `_build`:

      config :beamlink,
        version: "0.1.0",
        from: "https://files.example/beamlink/v0.1.0",
        checksums: %{"x86_64-unknown-linux-gnu" => "the archive's SHA-256, from SHA256SUMS"}

  `:from` is the URL or the path of a release folder.

  The command gets no input, because the VM owns stdin. `mix beamlink --which` prints its path, so that you can run
  `remote` and `top` directly.
  """

  use Mix.Task

  @impl true
  def run(["--which"]), do: IO.puts(path())

  def run(arguments) do
    case Beamlink.Program.run([path() | arguments]) do
      0 -> :ok
      status -> exit({:shutdown, status})
    end
  end

  defp path do
    Beamlink.Command.path!(Application.get_all_env(:beamlink), Path.join(Mix.Project.build_path(), "beamlink"))
  end
end
