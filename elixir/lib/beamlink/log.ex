defmodule Beamlink.Log do
  @moduledoc false
  # Forwards the output of a program to Logger.

  require Logger

  # `level` is that of a long line whose rest is still to come, or of a panic whose message is.
  # `frames` are the lines of an incomplete backtrace, the last one first.
  defstruct [:name, :level, dropped: 0, frames: []]

  # A port cannot slow its program down. Lines are dropped while more than this many wait.
  @backlog 1000

  @levels %{"ERROR" => :error, "WARN" => :warning, "INFO" => :info, "DEBUG" => :debug, "TRACE" => :debug}

  @doc "Logs a line from the port, or a piece of a long one."
  def output(%{frames: frames} = log, {:eol, " " <> _ = text}) when length(frames) in 1..500 do
    %{log | frames: [text | frames]}
  end

  def output(log, {:eol, "stack backtrace:" = text}), do: %{flush(log) | frames: [text]}
  def output(log, line), do: log |> flush() |> line(line)

  @doc "Logs the lines of a backtrace as one entry."
  def flush(%{frames: []} = log), do: log

  def flush(log) do
    write(log, :error, log.frames |> Enum.reverse() |> Enum.map_intersperse("\n", &escape/1))
    %{log | frames: []}
  end

  defp line(log, {ending, text}) do
    case Process.info(self(), :message_queue_len) do
      {_, waiting} when waiting > @backlog ->
        %{log | dropped: log.dropped + 1, level: nil}

      _ ->
        if log.dropped > 0, do: write(log, :warning, "dropped #{log.dropped} lines: the program writes too fast")
        level = log.level || level(text)
        if text != "", do: write(log, level, escape(text))
        %{log | dropped: 0, level: if(ending == :noeol or panic?(text), do: level)}
    end
  end

  @doc "Logs `text` under the name of the server."
  def write(log, level, text), do: Logger.log(level, [inspect(log.name), ": ", text], beamlink: log.name)

  defp panic?(text), do: String.starts_with?(text, "thread '") and String.ends_with?(text, ":")

  # Rust prints this if `main` returns an error.
  defp level("Error: " <> _), do: :error
  defp level("thread '" <> _), do: :error

  # tracing and env_logger write the level first, or after the time.
  defp level(text) do
    text |> String.splitter([" ", "[", "]"], trim: true) |> Enum.take(2) |> Enum.find_value(:info, &@levels[&1])
  end

  # Logger needs valid UTF-8, and control characters would reach the reader's terminal.
  defp escape(<<char::utf8, rest::binary>>) when char == ?\t or char in 0x20..0x7E or char > 0x9F,
    do: [<<char::utf8>> | escape(rest)]

  defp escape(<<byte, rest::binary>>), do: ["\\x", Base.encode16(<<byte>>) | escape(rest)]
  defp escape(<<>>), do: []
end
