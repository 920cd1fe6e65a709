defmodule Beamlink.Command do
  @moduledoc false
  # Finds the command `beamlink` for `mix beamlink`, or fetches it. Failures raise `Mix.Error`.

  # These are started only for a download, so that they do not become part of every release.
  @compile {:no_warn_undefined, [:crypto, :httpc, :public_key]}

  @doc "Returns the path of the command. Fetched commands are kept in the folder `cache`."
  def path!(config, cache) do
    if config[:version] do
      fetched!(config, cache)
    else
      System.find_executable("beamlink") ||
        Mix.raise("beamlink is not on the PATH: install it, or configure a download (mix help beamlink)")
    end
  end

  @doc "Returns Rust's name for this machine, which is part of the archive's name."
  def target do
    [cpu | _] = :system_architecture |> :erlang.system_info() |> to_string() |> String.split("-")

    case :os.type() do
      {:unix, :linux} -> "#{cpu}-unknown-linux-gnu"
      {:unix, :darwin} -> "#{if cpu == "x86_64", do: cpu, else: "aarch64"}-apple-darwin"
      {_, system} -> Mix.raise("beamlink has no archive for #{system}: build it, and remove :version from the config")
    end
  end

  defp fetched!(config, cache) do
    name = "beamlink-#{target()}-v#{config[:version]}"
    checksum = checksum!(config[:checksums], name)
    path = Path.join([cache, name, checksum, "beamlink"])

    if not File.exists?(path) do
      from = config[:from] || Mix.raise("config :beamlink needs :from, the URL or directory that has #{name}.tar.gz")
      Enum.each([:crypto, :asn1, :public_key, :ssl, :inets], &start!/1)
      archive = read!("#{String.trim_trailing(from, "/")}/#{name}.tar.gz")
      found = Base.encode16(:crypto.hash(:sha256, archive), case: :lower)

      if found != checksum,
        do: Mix.raise("#{name}.tar.gz has the SHA-256 #{found}, not #{checksum}: check :from and :checksums")

      install!(unpack!(archive, name), path)
    end

    path
  end

  defp checksum!(checksums, name) do
    checksum = is_map(checksums) && checksums[target()]

    if is_binary(checksum) and checksum =~ ~r/\A[[:xdigit:]]{64}\z/,
      do: String.downcase(checksum),
      else: Mix.raise(~s(config :beamlink needs checksums: %{"#{target()}" => "the SHA-256 of #{name}.tar.gz"}))
  end

  defp start!(app) do
    # Since Elixir 1.15, Mix removes unused applications from the code path.
    if function_exported?(Mix, :ensure_application!, 1), do: apply(Mix, :ensure_application!, [app])

    with {:error, reason} <- Application.ensure_all_started(app),
         do: Mix.raise("fetching beamlink needs the OTP application #{app}: #{inspect(reason)}")
  end

  defp read!(place) do
    uri = URI.parse(place)

    case if(uri.scheme in ["http", "https"], do: download(uri), else: File.read(place)) do
      {:ok, archive} ->
        archive

      {:error, reason} ->
        Mix.raise("cannot fetch #{%{uri | userinfo: nil}}: #{inspect(reason)}; check :from and :version")
    end
  end

  defp download(uri) do
    options = [connect_timeout: 30_000, timeout: 600_000, ssl: tls(uri.scheme)]

    case :httpc.request(:get, {to_charlist(URI.to_string(uri)), []}, options, body_format: :binary) do
      {:ok, {{_, 200, _}, _, body}} -> {:ok, body}
      {:ok, {{_, status, _}, _, _}} -> {:error, {:http_status, status}}
      error -> error
    end
  end

  # Plain HTTP must work on a host without certificates. The checksum protects the content.
  defp tls("http"), do: [verify: :verify_none]

  defp tls("https") do
    match = :public_key.pkix_verify_hostname_match_fun(:https)
    [verify: :verify_peer, cacerts: :public_key.cacerts_get(), customize_hostname_check: [match_fun: match]]
  end

  defp unpack!(archive, name) do
    case :erl_tar.extract({:binary, archive}, [:compressed, :memory, files: [~c"#{name}/beamlink"]]) do
      {:ok, [{_, binary}]} -> binary
      _ -> Mix.raise("#{name}.tar.gz does not contain #{name}/beamlink: check :from")
    end
  end

  # Rename last, so that another `mix beamlink` never runs half a file.
  defp install!(binary, path) do
    partial = "#{path}.#{System.pid()}"
    File.mkdir_p!(Path.dirname(path))
    File.write!(partial, binary)
    File.chmod!(partial, 0o755)
    File.rename!(partial, path)
  end
end
