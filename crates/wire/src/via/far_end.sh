# shellcheck shell=sh disable=SC2015,SC2016,SC2154,SC2317,SC3013,SC3067
# The far end of --via. A shell reads this from stdin, after a line that sets $mark. It writes no
# file, and runs in dash, bash and BusyBox.
#
# An answer is any bytes, a newline, and a line with $mark and a tag. A request is a line with
# $mark, a verb and an argument. The braces make the shell read all code before it answers, so
# whatever arrives later is only data.
{
answer() { printf '\n%s %s\n' "$mark" "$1"; }

# Answers with the command line of each BEAM that has our network. The tag has its process id,
# whether we may take its cookie, and its user.
list_beams() {
    for process in /proc/[0-9]*; do
        read -r program <"$process/comm" || continue
        case $program in beam | beam.*) ;; *) continue ;; esac
        [ ! -e "$process/ns/net" ] || [ "$process/ns/net" -ef /proc/self/ns/net ] || continue
        [ -O "$process" ] || [ "$(id -u)" = 0 ] && access=readable || access=closed
        # The namespace of another user's process is hidden, but each network has its own files.
        [ "$access" = readable ] || [ "$process/net/dev" -ef /proc/self/net/dev ] || continue
        [ ! -O "$process" ] || own="$own $process"
        cat "$process/cmdline"
        answer "${process#/proc/} $access $(stat -c '%u %U' "$process")"
    done 2>/dev/null
}

# Prints the sockets that listen, and the descriptors of the process $1 unless it has many.
list_sockets() {
    grep -h ' 0A ' /proc/net/tcp /proc/net/tcp6
    [ -e "$1/fd/999" ] || ls -l "$1/fd"
}

# Fails unless each of our control groups has $1 MiB left, and $2 MiB for each relay. Others may be
# starting right now, so each names itself before it counts. The page cache counts as free.
has_room() {
    [ -r /proc/self/cgroup ] || return 0
    needed=$(($1 + $2))
    {
        printf beamlink-relay >/proc/$$/comm
        # If memory runs out all the same, the kernel kills us and not the node.
        echo 1000 >/proc/$$/oom_score_adj
        for process in /proc/[0-9]*; do
            read -r program <"$process/comm" && [ "$process" != /proc/$$ ] || continue
            [ "$program" != beamlink-relay ] || needed=$((needed + $2))
        done
    } 2>/dev/null
    while IFS=: read -r _ controllers path; do
        case ,$controllers, in
            ,,) root=/sys/fs/cgroup max=max current=current total= ;;
            *,memory,*)
                root=/sys/fs/cgroup/memory max=limit_in_bytes current=usage_in_bytes total=total_ ;;
            *) continue ;;
        esac
        path=$path/
        while [ -n "$path" ]; do
            path=${path%/*}
            read -r limit <"$root$path/memory.$max" && [ "$limit" != max ] || continue
            read -r used <"$root$path/memory.$current"
            while read -r key bytes; do
                case $key in
                    "$total"active_file | "$total"inactive_file | slab_reclaimable)
                        used=$((used - bytes)) ;;
                esac
            done <"$root$path/memory.stat"
            free=$((limit / 1048576 - used / 1048576))
            [ "$free" -ge "$needed" ] || { answer "full $free $needed"; return 1; }
        done 2>/dev/null
    done </proc/self/cgroup
}

# Each relay connects to $host and $port, answers `open`, and copies from descriptor 4 to the socket
# and from the socket to descriptor 5, until either direction ends.

# The socket is descriptor 3. The third line in the pipe means that one dd has exited. cat will not
# do, because some hold the lock of a pipe while they wait in splice(2). This code runs in a new
# shell, which can remove TMOUT even if it is read-only in ours.
copy='
    printf "\n%s open\n" "$mark" >&5
    exec 2>/dev/null
    unset TMOUT
    one() { dd bs=65536 <&"$1" >&"$2" & echo $!; wait; echo; }
    { one 3 5 & one 4 3 & wait; } | { read -r a; read -r b; read -r c; kill $a $b $c; }'

# bash has no time limit for connecting, so the end of our input must stop it.
by_bash() {
    has_room 6 2 && bash --norc -c '
        { TMOUT=0 read -r _ <&4; kill $$; } &
        exec 3<>"/dev/tcp/$host/$port"
        status=$?
        { kill -9 $!; wait; } 2>/dev/null
        [ $status = 0 ] || exit'"$copy"
}

by_nc() {
    has_room 6 2 && nc -w 7 "$host" "$port" -e sh -c "exec 3<&0 $copy"
}

# Prints the word after $1 in the command line $words.
flag() {
    printf '%s\n' "$words" | while read -r word; do
        [ "$word" != "$1" ] || { read -r word; printf %s "$word"; break; }
    done
}

by_vm() {
    has_room 40 24 || return
    # Some of our own BEAMs may have exited meanwhile, or run in a container.
    for process in $own; do
        words=$(tr '\0' '\n' <"$process/cmdline") && [ "$process/root" -ef / ] && break
    done 2>/dev/null
    bindir=$(flag -bindir) boot=$(flag -boot) lib=$(flag RELEASE_LIB)
    boot=${boot%/*}/start_clean
    [ -e "$boot.boot" ] || boot=no_dot_erlang
    ROOTDIR=$(flag -root) BINDIR=$bindir EMU=beam PROGNAME=erl HOME=/ ERL_CRASH_DUMP=/dev/null \
    "$bindir/erlexec" +S 1 +SDio 1 +P 1024 +Q 1024 +sbwt none +Mea min -noinput -beamlink_relay \
        -boot "$boot" -boot_var RELEASE_LIB "${lib:-/}" -eval '
        [Mark, Host, Port] = [os:getenv(Name) || Name <- ["mark", "host", "port"]],
        Family = case inet:getaddr(Host, inet) of {ok, _} -> inet; _ -> inet6 end,
        Options = [Family, binary, {active, once}, {nodelay, true}, {buffer, 65536}],
        Socket = case gen_tcp:connect(Host, list_to_integer(Port), Options, 7000) of
            {ok, Connected} -> Connected;
            {error, Why} -> io:put_chars(inet:format_error(Why)), halt()
        end,
        process_flag(trap_exit, true),
        Pipes = open_port({fd, 4, 5}, [binary, eof]),
        port_command(Pipes, [10, Mark, " open", 10]),
        Copy = fun Copy() ->
            receive
                {Pipes, {data, Bytes}} -> gen_tcp:send(Socket, Bytes);
                {tcp, _, Bytes} ->
                    Pipes ! {self(), {command, Bytes}},
                    inet:setopts(Socket, [{active, once}]);
                _ -> halt()
            end,
            Copy()
        end,
        Copy().' </dev/null
}

by_nothing() { answer no_relay; }

choose_relay() {
    relay=nothing
    [ -z "$own" ] || relay=vm
    command -v dd || return
    case $(nc --help 2>&1) in *BusyBox*'-e PROG'*) relay=nc ;; esac
    ! command -v bash || relay=bash
}

answer hello
unset own words BASH_ENV ERL_AFLAGS ERL_FLAGS ERL_ZFLAGS
# Remove TMOUT, because bash would take it as the time limit of each `read`. A profile may have made
# it read-only, and without `command`, a failed `unset` would end the shell.
command unset TMOUT 2>/dev/null
export mark host port LC_ALL=C
list_beams
choose_relay >/dev/null
cat /proc/sys/kernel/hostname 2>/dev/null || uname -n
answer "$relay"
# Read again after a timeout, whose status is above 128. Only a read-only TMOUT causes one.
while first=; read -r first verb argument || [ $? -gt 128 ]; do
    [ "$first" = "$mark" ] || continue
    host=${argument% *} port=${argument#* }
    case $verb in
        read)
            # Root in a container may not look into the root directory of another user's process.
            [ -r "$argument" ] || argument=${argument#/proc/*/root}
            if cat -- "$argument" 2>&1 </dev/null; then answer ok; else answer error; fi ;;
        sockets) list_sockets "$argument" 2>/dev/null </dev/null; answer ok ;;
        ask) "by_$relay" 4<&0 5>&1 2>&1; answer closed ;;
        attach) "by_$relay" 4<&0 5>&1 2>&1; break ;;
    esac
done
exit
}
