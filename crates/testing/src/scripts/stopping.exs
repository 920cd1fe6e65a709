# Returns whether the VM, an application or a server is being stopped. An application
# that has crashed counts as running until all its processes have terminated.
elem(:init.get_status(), 0) == :stopping or
  Enum.any?(Process.list(), fn pid ->
    case Keyword.values(Process.info(pid, [:initial_call, :current_stacktrace]) || []) do
      [_, [{module, _, _, _} | _]] when module in [:supervisor, DynamicSupervisor] -> true
      # This process leaves its loop to call prep_stop/1 and stop/1.
      [{:application_master, :start_it, _}, [{_, function, _, _} | _]] -> function != :loop_it
      # A server that crashes loads the code for its report, deep in its stack.
      [_, [{:code_server, :call, _, _} | _]] -> true
      [_, calls] -> Enum.any?(calls, &(elem(&1, 1) in [:terminate, :try_terminate]))
      [] -> false
    end
  end)
