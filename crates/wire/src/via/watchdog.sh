# shellcheck shell=sh
# Leads the process group of the command of --via, and stops that group once our program has exited.
#
# The input ends when the program exits. It has a line with the id of the command if that has
# started. Such a command gets two seconds to pass on its last bytes and exit by itself, which ssh
# never does on a dead link. What it has left running, such as ssh's ControlMaster, then stays.
# A zombie counts as exited, because process 1 may reap it late, or never.
# An empty line ends only this script.
trap '' HUP TERM
# Remove TMOUT, because bash would take it as the time limit of each `read`.
unset TMOUT
if read -r command; then
    [ -n "$command" ] || exit
    read -r _
    tenths=20
    while [ $((tenths -= 1)) -ge 0 ]; do
        kill -0 "$command" || exit
        ! grep -qs '^State:.Z' "/proc/$command/status" || exit
        sleep 0.1
    done
fi
kill -s TERM 0
kill -s CONT 0
sleep 1
kill -s KILL 0
