defmodule Fixture.MixProject do
  use Mix.Project

  def project do
    [
      app: :fixture,
      version: "0.1.0",
      elixir: ">= 1.14.0",
      deps: deps(),
      elixirc_paths: sources(),
      # Tests start more applications, and implement protocols, while a node runs.
      prune_code_paths: false,
      consolidate_protocols: false
    ]
  end

  def application, do: [extra_applications: [:crypto, :logger]]

  # Nothing by default, so that it compiles without a network. Tests start what they need.
  defp deps do
    if System.get_env("FIXTURE_HEX") == "1",
      do: [{:libcluster, "~> 3.5", runtime: false}, {:phoenix_pubsub, "~> 2.1", runtime: false}],
      else: []
  end

  # The real libcluster as sources, not as a dependency: its own mix.exs wants Hex. That jason is missing, which only
  # its Kubernetes strategies call, is a warning.
  defp sources do
    case System.get_env("LIBCLUSTER_PATH") do
      nil -> ["lib"]
      path -> ["lib", "telemetry", Path.expand("lib", path)]
    end
  end
end
