# shellcheck shell=sh
# Kills the processes of a test when stdin closes, which also happens if the test is killed.
# Each line on stdin lists the test's living children. $1 is an entry of their environment, by which
# Linux also finds the programs that they have started.
# It then removes the directory $2, if given. If that has a file `cleanup`, it first runs the other
# arguments as a command, and exits with its status.
pids=
# Turn TMOUT off for `read`, because bash would take it as a time limit. The cleanup still gets the
# original value.
while TMOUT=0 read -r line; do pids=$line; done

for _ in 1 2 3 4 5 6 7 8 9 10; do
    # shellcheck disable=SC2013
    for file in $(command -p grep -Fls -- "$1" /proc/[0-9]*/environ); do
        file=${file#/proc/}
        pids="$pids ${file%/environ}"
    done
    [ -n "$pids" ] || break
    # shellcheck disable=SC2086
    kill -s KILL $pids
    pids=
done

[ $# -gt 1 ] || exit 0
directory=$2
shift 2
status=0
[ ! -e "$directory/cleanup" ] || "$@" || status=$?
command -p rm -rf -- "$directory"
exit $status
