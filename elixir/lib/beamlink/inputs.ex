defmodule Beamlink.Inputs do
  @moduledoc false
  # Remembers the files of a crate's last build, for as long as this VM runs. Phoenix asks for each
  # request whether the crate is stale, and cargo may have to wait for an editor's build.

  alias Beamlink.Program

  # Cargo looks for these in the directories above a source, and does not list them as inputs.
  @settings ~w(Cargo.toml Cargo.lock build.rs .cargo/config.toml .cargo/config rust-toolchain.toml
               rust-toolchain)

  @doc "Notes the inputs of `built`, which a run of cargo has checked from the second `begun` on."
  @spec remember(keyword(), Path.t(), Path.t(), integer()) :: :ok
  def remember(options, crate, built, begun) do
    with {:ok, rule} <- File.read(built <> ".d"),
         [_, listed] <- String.split(rule, ": ", parts: 2),
         paths = Enum.map(words(listed), &Path.expand(&1, crate)),
         stamps = stamps(Enum.flat_map(paths, &within/1) ++ settings(paths)),
         # A stamp has whole seconds, so it could miss a second change of a file that is so new.
         false <- Enum.any?(stamps, &match?({_, {_, _, changed}} when changed >= begun, &1)) do
      :persistent_term.put(key(options), {built, environment(), stamps([built]) ++ stamps})
    else
      _ -> :persistent_term.put(key(options), nil)
    end
  end

  @doc "Returns what cargo would, if no input has changed since `remember/4`, and otherwise nil."
  @spec unchanged(keyword()) :: {:ok, Path.t(), true, []} | nil
  def unchanged(options) do
    with {built, environment, stamps} <- :persistent_term.get(key(options), nil) do
      now = stamps(Enum.map(stamps, &elem(&1, 0)))
      if now == stamps and environment == environment(), do: {:ok, built, true, []}
    end
  end

  defp key(options), do: {__MODULE__, File.cwd!(), options}
  defp environment, do: :erlang.phash2(System.get_env())
  defp stamps(paths), do: Enum.map(paths, &{&1, Program.stamp(&1)})

  # A backslash protects a space in a path.
  defp words(listed) do
    for word <- Regex.split(~r/(?<!\\)\s+/, listed, trim: true) do
      String.replace(word, "\\ ", " ")
    end
  end

  # A build script can name a directory.
  defp within(path) do
    case File.ls(path) do
      {:ok, names} -> [path | Enum.flat_map(names -- ["target"], &within(Path.join(path, &1)))]
      {:error, _} -> [path]
    end
  end

  defp settings(paths) do
    directories = paths |> Enum.flat_map(&ancestors/1) |> Enum.uniq()
    for directory <- directories, name <- @settings, do: Path.join(directory, name)
  end

  defp ancestors(path) do
    parent = Path.dirname(path)
    if parent == path, do: [], else: [parent | ancestors(parent)]
  end
end
