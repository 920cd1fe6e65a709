% Returns the names of all scopes of pg, and the wanted ones with their groups and members. Wanted
% is the name of a scope as a binary, or `all`.
%
% A scope is a process that has a table of the same name, and was started by `pg`, or on OTP 29 by
% `data_publisher`. Everything is read from these tables: no process is asked.
Scopes = [Scope || Scope <- lists:sort(registered()),
                   Pid <- [whereis(Scope)], is_pid(Pid), ets:info(Scope, owner) =:= Pid,
                   {dictionary, Dictionary} <- [process_info(Pid, dictionary)],
                   {'$initial_call', {Module, init, 1}} <- Dictionary,
                   lists:member(Module, [pg, data_publisher])],
{Scopes,
 [{Scope, Group, pg:get_members(Scope, Group)}
  || Scope <- Scopes, Wanted =:= all orelse Wanted =:= atom_to_binary(Scope),
     Group <- pg:which_groups(Scope)]}.
