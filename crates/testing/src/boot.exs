# Runs in `mix run --no-start`, and reports each step to the test on stdout (project.rs).
IO.puts("@@beamlink compiled")
Mix.Task.rerun("app.start")
IO.puts("@@beamlink started")

Enum.each(IO.stream(:stdio, :line), fn
  "flush\n" ->
    try do
      Logger.flush()
    catch
      # The application may have stopped Logger.
      _, _ -> :ok
    end

    IO.puts("@@beamlink flushed")

  _ ->
    :ok
end)

System.halt()
