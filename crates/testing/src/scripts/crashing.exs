# Returns whether the top supervisor of an application is terminating or has terminated, although
# nobody has stopped the application. Until its master exits, it still counts as running.
info = fn pid, key -> elem(Process.info(pid, key) || {key, []}, 1) end
calls = fn pid -> for {m, f, _, _} <- info.(pid, :current_stacktrace), do: {m, f} end
links = fn pid -> Enum.filter(info.(pid, :links), &(is_pid(&1) and node(&1) == node())) end

# The master is linked to a process that has started the top supervisor. That process leaves its
# loop only to call prep_stop/1 and stop/1.
lost_top? = fn starter ->
  # start/2 may have linked servers beside the supervisor, or returned one in its place.
  supervisor? = &match?({:supervisor, _, _}, :proc_lib.translate_initial_call(&1))
  tops = with [] <- Enum.filter(links.(starter), supervisor?), do: links.(starter)

  not match?([{:application_master, :loop_it} | _], calls.(starter)) or
    Enum.any?(tops, &({:gen_server, :try_terminate} in calls.(&1)))
end

crashing? = fn master ->
  starter? = &match?({:application_master, :start_it, _}, info.(&1, :initial_call))

  match?([{:application_master, :main_loop} | _], calls.(master)) and
    Enum.any?(links.(master), &(starter?.(&1) and lost_top?.(&1)))
end

Enum.any?(Application.loaded_applications(), fn {app, _, _} ->
  master = :application_controller.get_master(app)
  is_pid(master) and crashing?.(master)
end)
