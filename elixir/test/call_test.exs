defmodule Service do
  @moduledoc "The functions of interop/examples/service.rs, as `use Beamlink` would define them."

  import Beamlink, only: [defrust: 2, defstream: 2]

  defrust quote(factor \\ 1, order) when is_map(order), timeout: 60_000
  defrust parse(text), timeout: 60_000
  defrust fail(how, term), timeout: 60_000
  defrust counts(), timeout: :infinity
  defrust missing, timeout: 60_000
  defstream numbers(count, ending), timeout: 60_000
end

defmodule Beamlink.CallTest do
  use ExUnit.Case, async: true

  import Helper

  alias Beamlink.{Call, Error, Server}

  setup_all do
    start_supervised!({Server, program: service(), name: Service, follow: false})
    :ok
  end

  defp running, do: elem(Service.counts(), 1)
  defp call(name, arguments, limit), do: Call.call(Service, {Service, name, arguments}, limit)

  test "a function returns its value, and leaves no message or monitor" do
    assert Service.quote(%{prices: [1, 2]}) == 3
    assert Service.quote(2, %{prices: [1, 2]}) == 6
    assert Process.info(self(), [:messages, :monitors]) == [messages: [], monitors: []]
  end

  test "a wrong argument is named with its field" do
    message = ~r/Service.quote\/2: .*float.*, in prices\[1\] of argument 2$/
    assert_raise ArgumentError, message, fn -> Service.quote(%{prices: [1, 2.5]}) end

    assert {:badrpc, {:EXIT, {:badarg, [{Service, :parse, 1, place}]}}} =
             :rpc.call(Server.node(Service), Service, :parse, [:one])

    assert place[:message] =~ "in argument 1"
  end

  test "failures are ordinary exceptions" do
    error = assert_raise Error, ~r/invalid digit/, fn -> Service.parse("x") end
    assert error.reason == :rust_error
    error = assert_raise Error, ~r/as ordered/, fn -> Service.fail(:panic, 0) end
    assert error.reason == :panic
    assert %{reason: :undefined} = assert_raise(Error, &Service.missing/0)
    assert_raise KeyError, "no key", fn -> Service.fail(:raise, %KeyError{message: "no key"}) end
    assert catch_throw(Service.fail(:throw, 1)) == 1
    assert catch_exit(Service.fail(:exit, 2)) == 2
    assert_raise Error, ~r/add Nobody to/, fn -> Call.call(Nobody, {Nobody, :f, []}, :infinity) end
  end

  test "a late answer is dropped" do
    assert %{reason: :timeout} = assert_raise(Error, fn -> call(:sleep, [500, :late], 20) end)
    assert call(:sleep, [700, :next], 60_000) == :next
    refute_received _
  end

  test "a blocking function learns that its caller timed out or exited" do
    node = Server.node(Service)

    for call <- [&call(:spin, [], &1), &:erpc.call(node, Service, :spin, [], &1)] do
      caller = spawn(fn -> call.(:infinity) end)
      until(fn -> running() == 1 end)
      Process.exit(caller, :kill)
      until(fn -> running() == 0 end)
      catch_error(call.(300))
      until(fn -> running() == 0 end)
    end
  end

  test "a timeout is reported as one, also if the program notices it first" do
    cancelled = &call(:fail, [:exit, :cancelled], &1)
    for _ <- 1..200, do: assert(assert_raise(Error, fn -> cancelled.(1) end).reason == :timeout)
    assert catch_exit(cancelled.(60_000)) == :cancelled
  end

  test "blocking functions are limited to the cores, and one without a caller never starts" do
    cores = call(:cores, [], 60_000)
    {before, _, _} = Service.counts()
    spin = fn count -> for _ <- 1..count, do: spawn(fn -> call(:spin, [], :infinity) end) end
    first = spin.(cores)
    until(fn -> running() == cores end)
    waiting = spin.(3)
    Process.sleep(300)
    assert running() == cores

    for callers <- [waiting, first] do
      Enum.each(callers, &Process.exit(&1, :kill))
      Process.sleep(300)
    end

    until(fn -> running() == 0 end)
    assert elem(Service.counts(), 0) == before + cores
  end

  test "a stream is lazy, in order, and can be enumerated twice at once" do
    numbers = Service.numbers(1000, :done)
    assert Enum.zip(numbers, numbers) == Enum.zip(0..999, 0..999)
    assert Enum.to_list(Service.numbers(0, :done)) == []
    until(fn -> running() == 0 end)
    assert Process.info(self(), [:messages, :monitors]) == [messages: [], monitors: []]
  end

  test "a stream waits for its consumer, and is dropped when that halts or exits" do
    {_, _, before} = Service.counts()
    endless = Service.numbers(1_000_000_000, :done)
    assert endless |> Stream.each(fn _ -> Process.sleep(100) end) |> Enum.take(3) == [0, 1, 2]
    until(fn -> running() == 0 end)
    assert (elem(Service.counts(), 2) - before) in 3..66
    stuck = Stream.each(endless, fn _ -> Process.sleep(:infinity) end)

    for stream <- [stuck, Service.numbers(0, :hang)] do
      consumer = spawn(fn -> Stream.run(stream) end)
      until(fn -> running() == 1 end)
      Process.exit(consumer, :kill)
      until(fn -> running() == 0 end)
    end
  end

  test "a stream raises after its items" do
    consume = fn -> Enum.each(Service.numbers(2, :error), &send(self(), &1)) end
    assert_raise Error, ~r/invalid digit/, consume
    assert Process.info(self(), :messages) == {:messages, [0, 1]}
    assert_raise ArgumentError, fn -> Stream.run(Service.numbers(:many, :done)) end
    hanging = Call.stream(Service, {Service, :numbers, [1, :hang]}, 200)
    assert %{reason: :timeout} = assert_raise(Error, fn -> Stream.run(hanging) end)
    until(fn -> running() == 0 end)
  end

  test "a stream that panics raises after its items" do
    consume = fn -> Enum.each(Service.numbers(3, :panic), &send(self(), &1)) end
    assert_raise Error, ~r/the stream broke/, consume
    assert Process.info(self(), :messages) == {:messages, [0, 1, 2]}
  end

  test "the wrong kind of declaration is named" do
    assert_raise Error, ~r/defstream/, fn -> call(:numbers, [1, :done], 60_000) end
    stream = Call.stream(Service, {Service, :cores, []}, 60_000)
    assert_raise Error, ~r/defrust/, fn -> Stream.run(stream) end
    until(fn -> running() == 0 end)
  end
end
