defmodule Beamlink.CommandTest do
  use ExUnit.Case, async: true

  import Helper

  alias Beamlink.Command

  setup do
    folder = folder()
    name = "beamlink-#{Command.target()}-v1.2.3"
    File.write!("#{folder}/beamlink", "#!/bin/sh\nprintf '<%s>' \"$@\"; exit 3\n")
    File.chmod!("#{folder}/beamlink", 0o755)
    archive = "#{folder}/#{name}.tar.gz"
    :ok = :erl_tar.create(archive, [{~c"#{name}/beamlink", ~c"#{folder}/beamlink"}], [:compressed])
    checksums = %{Command.target() => Base.encode16(:crypto.hash(:sha256, File.read!(archive)))}
    [folder: folder, archive: archive, config: [version: "1.2.3", from: folder, checksums: checksums]]
  end

  defp serve(listener, folder) do
    {:ok, socket} = :gen_tcp.accept(listener)
    {:ok, {:http_request, :GET, {:abs_path, path}, _}} = :gen_tcp.recv(socket, 0)
    until(fn -> :gen_tcp.recv(socket, 0) == {:ok, :http_eoh} end)
    {status, body} = if File.exists?(folder <> path), do: {200, File.read!(folder <> path)}, else: {404, ""}

    :gen_tcp.send(socket, [
      "HTTP/1.1 #{status} -\r\nconnection: close\r\ncontent-length: #{byte_size(body)}\r\n\r\n",
      body
    ])

    :gen_tcp.close(socket)
  end

  test "the task passes arguments, output and status through", %{folder: folder} do
    env = [{"PATH", "#{folder}:#{System.get_env("PATH")}"}]
    assert System.cmd("mix", ["beamlink", "rpc", "a $b", "--json"], env: env) == {"<rpc><a $b><--json>", 3}
  end

  test "a version is fetched by HTTP, once", %{folder: folder, archive: archive, config: config} do
    {:ok, listener} = :gen_tcp.listen(0, ip: :loopback, packet: :http_bin, active: false)
    {:ok, port} = :inet.port(listener)
    spawn_link(fn -> for _ <- 1..2, do: serve(listener, folder) end)
    config = Keyword.put(config, :from, "http://me:hush@127.0.0.1:#{port}/")
    path = Command.path!(config, "#{folder}/cache")
    assert System.cmd(path, ["doctor"]) == {"<doctor>", 3}
    File.rm!(archive)
    assert Command.path!(config, "#{folder}/cache") == path
    error = assert_raise Mix.Error, ~r/404/, fn -> Command.path!(config, "#{folder}/other") end
    refute error.message =~ "hush"
  end

  test "nothing is installed without the right checksum", %{folder: folder, archive: archive, config: config} do
    cache = "#{folder}/cache"
    assert_raise Mix.Error, ~r/needs checksums/, fn -> Command.path!(Keyword.delete(config, :checksums), cache) end
    File.write!(archive, <<0>>, [:append])
    assert_raise Mix.Error, ~r/has the SHA-256/, fn -> Command.path!(config, cache) end
    refute File.exists?(cache)
  end
end
