defmodule Beamlink.Cargo do
  @moduledoc false
  # Builds the crate of `use Beamlink` while its module is compiled. Failures raise `Mix.Error`.

  alias Beamlink.{Inputs, Program, Reloader}

  @typedoc "What a module remembers of its build: the stamps of cargo's binary and of its copy."
  @type fingerprint :: %{module: module(), options: keyword(), stamps: [term()]}

  @doc "Builds and installs the binary of `module`. Returns its path within the application."
  @spec build!(module(), keyword()) :: {Path.t(), fingerprint()}
  def build!(module, options) do
    options = check!(options)

    case cargo(options) do
      {:ok, built, _fresh?, messages} ->
        IO.write(:stderr, messages)
        install!(built, program(options))
        # This links priv into the build directory, or copies it there.
        Mix.Project.build_structure()
        Reloader.sync(module)
        {program(options), %{module: module, options: options, stamps: stamps(built, options)}}

      # Editors and Phoenix's error page show the message of the exception.
      {:error, messages} ->
        Mix.raise("cargo did not build #{directory(options)}:\n\n#{messages}")

      {:missing, message} ->
        Mix.raise(message)
    end
  end

  @doc """
  Returns whether `build!/2` has work to do. It runs cargo, which alone knows all inputs, unless
  this VM has done so before and none of the files that cargo named has changed since.
  """
  @spec stale?(fingerprint()) :: boolean()
  def stale?(%{module: module, options: options, stamps: stamps}) do
    case Inputs.unchanged(options) || cargo(options) do
      {:ok, built, true, _} ->
        # Another VM may have built and installed it a moment ago.
        Reloader.sync(module)
        stamps(built, options) != stamps

      # An image may contain the compiled project without Rust.
      {:missing, message} ->
        Mix.shell().error("warning: #{program(options)} may be out of date: #{message}")
        not File.exists?(program(options))

      _ ->
        true
    end
  end

  defp program(options), do: "priv/native/#{options[:crate]}"
  defp directory(options), do: options[:path] || "native/#{options[:crate]}"
  defp stamps(built, options), do: Enum.map([built, program(options)], &Program.stamp/1)

  defp check!(options) do
    profile = if Mix.env() == :prod, do: "release", else: "dev"
    known = [:otp_app, :crate, :path, profile: profile, cargo_args: []]
    options = Keyword.validate!(options, known)

    if options[:otp_app] == nil or not is_binary(options[:crate]) do
      Mix.raise(~s(use Beamlink needs options such as otp_app: :my_app, crate: "pricing"))
    end

    options
  end

  defp cargo(options) do
    cargo = System.find_executable("cargo")
    crate = Path.expand(directory(options))

    cond do
      cargo == nil -> {:missing, "cargo is not on the PATH: install Rust"}
      File.exists?(Path.join(crate, "Cargo.toml")) -> run(cargo, crate, options)
      true -> {:error, "it has no Cargo.toml: check the options :crate and :path of use Beamlink"}
    end
  end

  defp run(cargo, crate, options) do
    args = ~w(build --message-format json-render-diagnostics --profile #{options[:profile]})
    args = args ++ ["--bin", options[:crate] | options[:cargo_args]]
    settings = [line: 65_536, args: args, cd: crate, env: [{~c"CARGO_TERM_COLOR", ~c"never"}]]
    settings = [:binary, :exit_status, :stderr_to_stdout | settings]
    begun = System.os_time(:second)
    {status, lines} = read(Port.open({:spawn_executable, cargo}, settings), "", [])
    {json, messages} = Enum.split_with(lines, &String.starts_with?(&1, ~s({"reason":)))
    json = Enum.join(json)

    case {status, Regex.run(~r/"executable":"((?:[^"\\]|\\.)+)"/, json)} do
      {0, [_, path]} ->
        built = String.replace(path, ~r/\\(.)/, "\\1")
        Inputs.remember(options, crate, built, begun)
        {:ok, built, not (json =~ ~s("fresh":false)), messages}

      _ ->
        {:error, messages}
    end
  end

  # Prints the progress at once. Cargo repeats its warnings in each run, so those are returned.
  defp read(port, begun, lines) do
    receive do
      {^port, {:data, {:noeol, text}}} ->
        read(port, begun <> text, lines)

      {^port, {:data, {:eol, text}}} ->
        line = begun <> text <> "\n"
        progress? = line =~ ~r/^ +(Blocking|Compiling|Download\w+|Locking|Updating) /
        if progress?, do: IO.write(:stderr, line)
        read(port, "", if(progress? or line =~ ~r/^ +Finished /, do: lines, else: [line | lines]))

      {^port, {:exit_status, status}} ->
        {status, Enum.reverse(lines)}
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
end
