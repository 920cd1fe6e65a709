defmodule Beamlink.MixProject do
  use Mix.Project

  def project do
    [
      app: :beamlink,
      version: "0.1.0",
      elixir: "~> 1.14",
      description: "Runs Rust programs as nodes under an Elixir supervisor, and the command beamlink from mix",
      package: [licenses: ["MIT", "Apache-2.0"], links: %{}],
      deps: []
    ]
  end

  def application, do: [extra_applications: [:logger | if(Mix.env() == :test, do: [:crypto, :public_key], else: [])]]
end
