defmodule Beamlink.Cargo do
  @moduledoc false
  # Builds the crate of `use Beamlink` while its module is compiled. Failures raise `Mix.Error`.

  @typedoc "The installed binary with its size and time, and each source file with its digest."
  @type fingerprint :: {{Path.t(), term()}, [{Path.t(), term()}]}

  @doc "Builds and installs the binary. Returns its path within the application."
  @spec build!(keyword()) :: {Path.t(), fingerprint()}
  def build!(options) do
    options = check!(options)
    crate = Path.expand(options[:path] || "native/#{options[:crate]}")
    program = "priv/native/#{options[:crate]}"
    begin = System.os_time(:second)
    built = cargo!(crate, options)
    install!(built, program)
    # This links priv into the build directory, or copies it there.
    Mix.Project.build_structure()
    files = [Path.join(crate, "Cargo.toml") | sources(built, crate)]
    digests = for file <- files, do: {file, edited?(file, begin) || digest(file)}
    lock = Path.join(crate, "Cargo.lock")
    installed = Path.expand(program)
    {program, {{installed, stamp(installed)}, [{lock, digest(lock)} | digests]}}
  end

  @doc "Returns whether a source has changed, or the binary was removed or replaced."
  @spec stale?(fingerprint()) :: boolean()
  def stale?({{program, stamp}, digests}) do
    stamp(program) != stamp or Enum.any?(digests, fn {file, digest} -> digest(file) != digest end)
  end

  defp check!(options) do
    profile = if Mix.env() == :prod, do: "release", else: "dev"
    known = [:otp_app, :crate, :path, profile: profile, cargo_args: []]
    options = Keyword.validate!(options, known)

    if options[:otp_app] == nil or not is_binary(options[:crate]) do
      Mix.raise(~s(use Beamlink needs options such as otp_app: :my_app, crate: "pricing"))
    end

    options
  end

  defp cargo!(crate, options) do
    cargo = System.find_executable("cargo") || Mix.raise("cargo is not on the PATH: install Rust")

    if not File.exists?(Path.join(crate, "Cargo.toml")) do
      Mix.raise("#{crate} has no Cargo.toml: check the options :crate and :path of use Beamlink")
    end

    # Cargo's own messages go to stderr, and so to the user.
    arguments = ~w(build --message-format json-render-diagnostics --profile #{options[:profile]})
    arguments = arguments ++ ["--bin", options[:crate] | options[:cargo_args]]

    with {output, 0} <- System.cmd(cargo, arguments, cd: crate),
         [_, path] <- Regex.run(~r/"executable":"((?:[^"\\]|\\.)+)"/, output) do
      String.replace(path, ~r/\\(.)/, "\\1")
    else
      _ -> Mix.raise("cargo did not build #{Path.relative_to_cwd(crate)}: see its messages above")
    end
  end

  # A rename is atomic, and also works while the old binary runs.
  defp install!(built, program) do
    if File.read(program) != {:ok, File.read!(built)} do
      partial = "#{program}.#{System.pid()}"
      File.mkdir_p!(Path.dirname(program))
      File.cp!(built, partial)
      File.rename!(partial, program)
    end
  end

  # Cargo lists the sources in the syntax of make.
  defp sources(built, crate) do
    [_target, files] = String.split(File.read!(built <> ".d"), ": ", parts: 2)

    for file <- String.split(files, ~r/(?<!\\)\s/, trim: true) do
      file |> String.replace("\\ ", " ") |> Path.expand(crate)
    end
  end

  # Cargo may have read the file before this edit.
  defp edited?(file, begin), do: match?({_size, time} when time > begin, stamp(file))

  defp stamp(file) do
    case File.stat(file, time: :posix) do
      {:ok, stat} -> {stat.size, stat.mtime}
      {:error, _} -> nil
    end
  end

  # A build script can name a directory.
  defp digest(path) do
    case File.read(path) do
      {:ok, bytes} -> :erlang.md5(bytes)
      {:error, :eisdir} -> for name <- Enum.sort(File.ls!(path)), do: digest(Path.join(path, name))
      {:error, _} -> nil
    end
  end
end
