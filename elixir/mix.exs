defmodule Beamlink.MixProject do
  use Mix.Project

  @repository "https://example.invalid/beamlink"
  @files ~w(lib templates mix.exs .formatter.exs)

  def project do
    [
      app: :beamlink,
      version: "0.5.0",
      elixir: "~> 1.14",
      description: "Runs Rust programs as nodes under an Elixir supervisor, and the beamlink command from mix",
      package: [licenses: ["MIT", "Apache-2.0"], links: %{"Source" => @repository}, files: @files],
      deps: []
    ] ++ xref()
  end

  # Elixir 1.14 ignores `:no_warn_undefined` in this check, and 1.20 deprecates `:xref`.
  defp xref do
    applications = [:crypto, :httpc, :public_key]
    if Version.match?(System.version(), "< 1.18.0"), do: [xref: [exclude: applications]], else: []
  end

  def application, do: [extra_applications: [:logger | if(Mix.env() == :test, do: [:crypto, :public_key], else: [])]]
end
