defmodule Beamlink.BuildTest do
  # Builds a crate without dependencies. It prints its version and then runs the usual program.
  use ExUnit.Case, async: true

  import Helper

  @main ~S"""
  use std::os::unix::process::CommandExt as _;
  fn main() {
      std::fs::write("version", option_env!("VERSION").unwrap_or("first")).unwrap();
      let _ = std::process::Command::new(env!("PROGRAM")).exec();
  }
  """

  @script ~S"""
  Mix.start()
  defmodule Shop.MixProject do
    use Mix.Project
    @quick [prune_code_paths: false, consolidate_protocols: false]
    def project, do: [app: :shop, version: "0.1.0"] ++ @quick
  end
  compile = fn -> Mix.Task.clear(); Mix.Task.run("compile", ["--return-errors"]) end
  {:ok, _} = compile.()
  {:ok, _} = Supervisor.start_link([Shop.Pricing], strategy: :one_for_one, max_restarts: 0)
  server = Process.whereis(Shop.Pricing)
  # The sources must be older than a run of cargo. After that run, nothing needs cargo.
  Process.sleep(1100)
  compile.()
  File.rename!("crate/build", "crate/away")
  false = Shop.Pricing.__mix_recompile__?()
  File.rename!("crate/away", "crate/build")
  {"first", ^server} = {File.read!("version"), Process.whereis(Shop.Pricing)}

  File.write!("crate/build.rs", ~s|fn main() { println!("cargo::rustc-env=VERSION=second") }|)
  {:ok, _} = compile.()
  "second" = File.read!("version")

  File.write!("crate/build.rs", "fn main() { no_such_name }")
  {:error, diagnostics} = compile.()
  true = Enum.any?(diagnostics, &(&1.message =~ "cannot find value `no_such_name`"))
  IO.puts("all done")
  """

  if !System.find_executable("cargo") do
    # scripts/test lists such lines in its summary.
    IO.puts("SKIPPED building a program on OTP #{System.otp_release()}: there is no cargo")
    @tag :skip
  end

  test "cargo decides about a build, the program restarts, and errors have rustc's message" do
    folder = folder()

    for {path, text} <- %{
          "crate/Cargo.toml" => ~s([package]\nname = "pricing"\nedition = "2024"\n),
          "crate/src/main.rs" => @main,
          "lib/pricing.ex" => """
          defmodule Shop.Pricing do
            use Beamlink, otp_app: :shop, crate: "pricing", path: "crate"
          end
          """
        } do
      File.mkdir_p!(Path.dirname(Path.join(folder, path)))
      File.write!(Path.join(folder, path), text)
    end

    cargo = ~w(CARGO_TARGET_DIR=target CARGO_BUILD_BUILD_DIR=build)
    env = ~w(-u MIX_BUILD_PATH MIX_ENV=dev) ++ cargo ++ ["PROGRAM=#{rust()}"]
    code = "File.cd!(#{inspect(folder)})\n" <> @script
    line(vm(["--cookie", cookie()], code, env), ~r/^all done/)
  end

  test "a program that another VM has replaced restarts, also after one that did not start" do
    {program, name} = {Path.join(folder(), "program"), name()}

    install = fn text ->
      File.write!(program <> ".new", "#!/bin/sh\n#{text}")
      File.chmod!(program <> ".new", 0o755)
      File.rename!(program <> ".new", program)
    end

    install.("exec '#{rust()}'")
    child = {Beamlink.Server, program: program, name: name, reload: true}
    {:ok, supervisor} = Supervisor.start_link([child], strategy: :one_for_one, max_restarts: 0)
    assert sum(name, 5) == 5
    install.("exit 1")
    Beamlink.Reloader.sync(name)
    assert %{active: 0} = Supervisor.count_children(supervisor)
    install.("exec '#{rust()}'")
    until(fn -> Supervisor.count_children(supervisor).active == 1 end)
    assert sum(name, 1) == 1
  end
end
