defmodule Beamlink.Call do
  @moduledoc false
  # Calls the functions of a supervised program.
  # crates/node/src/otp/direct.rs describes the messages.

  alias Beamlink.Server

  @type call :: {module(), atom(), [term()]}

  # The milliseconds between two checks of a program that is not ready.
  @pause 10

  @doc "Calls a function of the program of `server`, and returns its value."
  @spec call(atom(), call(), timeout()) :: term()
  def call(server, call, timeout) do
    case request(server, call, deadline(timeout)) do
      {:return, value} ->
        value

      {:items, stream, _} ->
        halt(stream)
        fail(call, :undefined, "it returns a stream: declare it with defstream")

      failure ->
        fail(call, failure)
    end
  end

  @doc "Returns the items of a function as a lazy enumerable. Each enumeration calls it."
  @spec stream(atom(), call(), timeout()) :: Enumerable.t()
  def stream(server, call, timeout) do
    Stream.resource(fn -> open(server, call, timeout) end, &next(&1, call, timeout), &halt/1)
  end

  defp open(server, call, timeout) do
    case request(server, call, deadline(timeout)) do
      {:items, stream, []} -> stream
      {:return, _} -> fail(call, :undefined, "it does not return a stream: declare it with defrust")
      failure -> fail(call, failure)
    end
  end

  defp next({tag, pid} = stream, call, timeout) do
    deadline = deadline(timeout)
    _ = deliver(pid, fn -> :next end, deadline)

    case await(tag, left(deadline)) do
      {:items, _, items} -> {items, stream}
      {:return, _} -> {:halt, stream}
      failure -> fail(call, failure)
    end
  end

  defp halt({tag, pid}) do
    Process.send(pid, :halt, [:noconnect])
    close(tag)
  end

  # Repeats the request only if the function is known not to have started.
  defp request(server, call, deadline) do
    with {:exit, {:shutdown, :not_started}} <- attempt(server, call, left(deadline)) do
      cond do
        Server.readiness(server) == nil and Process.whereis(server) == nil ->
          {:failed, :not_running, "add #{inspect(server)} to the children of a supervisor"}

        left(deadline) == 0 ->
          {:failed, :not_running, "the program is not running: see the log of #{inspect(server)}"}

        true ->
          Process.sleep(@pause)
          request(server, call, deadline)
      end
    end
  end

  defp attempt(server, call, timeout) do
    case {Process.whereis(server), Server.readiness(server)} do
      {pid, :ready} when pid != nil -> direct(pid, Server.node(server), call, timeout)
      _ -> {:exit, {:shutdown, :not_started}}
    end
  end

  defp direct(server, node, {module, function, arguments}, timeout) do
    tag = :erlang.monitor(:process, server, alias: :demonitor)
    deadline = deadline(timeout)
    message = fn -> {self(), tag, left(deadline), module, function, arguments} end

    case deliver({:beamlink_calls, node}, message, deadline) do
      :noconnect ->
        close(tag)
        {:exit, {:shutdown, :not_started}}

      _ ->
        # The program cancels a call at its deadline, and its answer can overtake our timer.
        with {:exit, :cancelled} = answer <- await(tag, left(deadline)) do
          if left(deadline) in [0, 1], do: timed_out(), else: answer
        end
    end
  end

  # A full connection would suspend the caller beyond its deadline.
  defp deliver(to, message, :infinity), do: :erlang.send(to, message.(), [:noconnect])

  defp deliver(to, message, deadline) do
    with :nosuspend <- :erlang.send(to, message.(), [:noconnect, :nosuspend]),
         true <- left(deadline) > 0 do
      Process.sleep(1)
      deliver(to, message, deadline)
    end
  end

  # The monitor stays only for a stream.
  defp await(tag, timeout) do
    receive do
      {^tag, :items, pid, items} ->
        {:items, {tag, pid}, items}

      {^tag, :error, reason, stack} ->
        Process.demonitor(tag, [:flush])
        {:error, reason, stack}

      {^tag, class, value} ->
        Process.demonitor(tag, [:flush])
        {class, value}

      {:DOWN, ^tag, _, _, reason} ->
        {:failed, :exited, "the program exited during the call (#{inspect(reason)})"}
    after
      timeout ->
        close(tag)
        timed_out()
    end
  end

  defp close(tag) do
    Process.demonitor(tag, [:flush])

    receive do
      answer when elem(answer, 0) == tag -> close(tag)
    after
      0 -> :ok
    end
  end

  defp timed_out, do: {:failed, :timeout, "no answer in time: increase its :timeout option"}

  defp deadline(:infinity), do: :infinity
  defp deadline(timeout), do: System.monotonic_time(:millisecond) + timeout

  defp left(:infinity), do: :infinity
  defp left(deadline), do: max(deadline - System.monotonic_time(:millisecond), 0)

  @spec fail(call(), tuple()) :: no_return()
  defp fail(call, {:failed, reason, text}), do: fail(call, reason, text)
  defp fail(_call, {:throw, value}), do: throw(value)
  defp fail(_call, {:exit, reason}), do: exit(reason)

  defp fail(call, {:error, reason, stack}) do
    {_, [_ | callers]} = Process.info(self(), :current_stacktrace)
    :erlang.raise(:error, exception(call, reason, stack), stack ++ callers)
  end

  @spec fail(call(), Beamlink.Error.reason(), String.t()) :: no_return()
  defp fail(call, reason, text), do: raise(error(call, reason, text))

  defp exception(call, :badarg, [{_, _, _, [{:message, text} | _]} | _]) do
    ArgumentError.exception("#{name(call)}: #{text}")
  end

  defp exception(call, :undef, _), do: error(call, :undefined, "the program does not export it")

  defp exception(call, {:rust_error, text}, _) when is_binary(text) do
    error(call, :rust_error, text)
  end

  defp exception(call, {:panic, text}, _) when is_binary(text) do
    error(call, :panic, "panicked: #{text}")
  end

  defp exception(_call, reason, _), do: reason

  defp error(call, reason, text) do
    %Beamlink.Error{reason: reason, message: "#{name(call)}: #{text}"}
  end

  defp name({module, function, arguments}) do
    Exception.format_mfa(module, function, length(arguments))
  end
end
