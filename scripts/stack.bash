# What the scripts of the stack have in common; sourced, with the checkout as the current folder.

compose_folder=interop/ex-esdb
network=ex-esdb-net
# On the network and the volumes that the start has made. What has not got it is somebody else's, whatever its name.
own_label=beamlink.stack
# Longer than a node takes on a loaded machine.
health_limit=${EX_ESDB_HEALTH_LIMIT:-180}
# The next start imports the exports in pending/, and then moves them to restored/. Copies of
# volumes are in volumes/.
exports=${EX_ESDB_EXPORTS:-${XDG_STATE_HOME:-$HOME/.local/state}/beamlink/ex-esdb-exports}
# See beamlink_at.
mounted=''

say() { printf '%s\n' "$*"; }

fail() {
    local status=$1
    shift
    printf '%s\n' "$*" >&2
    exit "$status"
}

# The comment at the head of a script is its help.
help() {
    sed -n '2,/^[^#]/{s/^# \{0,1\}//p}' "$0"
    exit 0
}

need_docker() {
    command -v docker >/dev/null || fail 1 "docker is not here: install it (Debian: docker.io and docker-compose)"
    docker version --format '{{.Server.Version}}' >/dev/null 2>&1 ||
        fail 1 "no Docker daemon answers at ${DOCKER_HOST:-its usual socket}: start it (systemctl start docker), or join the group docker"
}

# Creates the private directory $1 and its parents. Under sudo they belong to the user who has
# chosen the place, by HOME or by EX_ESDB_EXPORTS, because that user's own scripts need them, too.
make_directory() {
    local owner=(--reference ~)
    [ ! -d "$1" ] || return 0
    make_directory "$(dirname "$1")" && (umask 077 && mkdir -p "$1") || return
    [[ -z ${EX_ESDB_EXPORTS:-} || -z ${SUDO_UID:-} ]] || owner=("$SUDO_UID")
    # Some file systems have no owners.
    ((EUID != 0)) || chown --no-dereference "${owner[@]}" "$1" || true
}

# Creates the directory $1 in that of the exports. Exits if this user cannot write to it.
need_directory() {
    make_directory "$exports/$1" && [ -w "$exports/$1" ] && return
    # Any other directory may have the files of other people, which the cure would take from them.
    [[ $exports == ~/* || $exports == */ex-esdb-exports ]] ||
        fail 1 "Cannot write to $exports/$1.
Name a directory of your own in EX_ESDB_EXPORTS. If an earlier run has left pending/, restored/ or
volumes/ in the old directory, copy them into the new one with sudo cp -r, and make the copies yours
with sudo chown -R."
    fail 1 "Cannot write to $exports/$1.
If another user owns it, as after a run under sudo, run this command and then this script again:
  $(printf 'sudo mkdir -p %q && sudo chown -R %q %q' "$exports" "$EUID" "$exports")
Otherwise name another directory in EX_ESDB_EXPORTS. If the old one has pending/, restored/ or
volumes/, copy them into the new one."
}

# Gives the file $1 to the owner of its directory, who may be unable to read it after sudo.
hand_over() { ((EUID != 0)) || chown --no-dereference --reference "${1%/*}" "$1" || true; }

# Waits until no other start or stop script runs. Each would stop nodes that the other exports.
wait_for_other_scripts() {
    need_directory pending
    command -v flock >/dev/null || return 0
    exec 9<"$exports"
    flock --nonblock 9 || { say "Waiting for another start or stop script to finish." && flock 9; }
}

# Runs docker-compose 1.29, or Docker's own compose.
compose_output() {
    local command=(docker-compose)
    docker compose version >/dev/null 2>&1 && command=(docker compose)
    "${command[@]}" --project-directory "$compose_folder" "$@"
}

# The same, but shows the output only after a failure.
compose() {
    local said
    said=$(compose_output "$@" 2>&1) || fail 1 "$said"
}

# The containers of the stack, running or not, in the order in which they start.
containers() {
    local all
    all=$(docker ps --all --filter label=com.docker.compose.project=ex-esdb --format '{{.Names}}')
    grep -E '^ex-esdb[0-9]+$' <<<"$all" | sort -V || true
    grep -Ex 'ex-esdb-gater' <<<"$all" || true
    grep -Ex 'beamlink' <<<"$all" || true
}

# Prints the containers of the ExESDB nodes, running or not.
node_containers() { containers | grep -E '^ex-esdb[0-9]+$' || true; }

# How many ExESDB nodes there are: the highest number and one.
node_count() {
    local last
    last=$(node_containers | tail -1)
    echo $((10#0${last#ex-esdb} + ${last:+1} + 0))
}

# The name of the Erlang node in a container.
node_of() {
    case $1 in
        beamlink) echo zz_maint_beamlink@beamlink0 ;;
        ex-esdb-gater) echo ex_esdb_gater@gater00 ;;
        *) echo "ex_esdb@node${1//[^0-9]/}" ;;
    esac
}

# `running healthy`, `exited`, …
state_of() {
    docker inspect --format '{{.State.Status}}{{with .State.Health}} {{.Status}}{{end}}' "$1"
}

is_running() { [[ $(state_of "$1" 2>/dev/null) == running* ]]; }

# Exits if a node is paused, because it can neither answer nor be started.
need_no_paused_node() {
    local container
    for container in $(node_containers); do
        [[ $(state_of "$container") != paused* ]] || fail 1 "Nothing was stopped, because \
$container is paused. Run \`docker unpause $container\`, and then this script again."
    done
}

# Succeeds if the container or image $1 runs our stand-in instead of ExESDB.
is_stand_in() {
    [ "$(docker inspect --format '{{index .Config.Labels "beamlink.stand-in"}}' "$1")" = ExESDB ]
}

# Prints the words for a verdict, if any container runs our stand-in instead of ExESDB.
stand_ins() {
    local container found=''
    for container in $(containers); do
        if is_stand_in "$container"; then found+=" $container"; fi
    done
    [ -z "$found" ] || say " Our stand-in, not the real ExESDB, runs in:$found."
}

# Prints the containers of the ExESDB nodes that run.
running_nodes() {
    local container
    for container in $(node_containers); do
        if is_running "$container"; then say "$container"; fi
    done
}

# If the given containers all run one image, tags it as `$1:working`. scripts/images uses that image
# if no variable names one. The engine keeps the tag, so it holds in each shell and after a stop.
remember_image() {
    local image
    image=$(docker inspect --format '{{.Image}}' "${@:2}" | sort -u)
    [[ $image == *$'\n'* ]] || docker tag "$image" "$1:working" || true
}

# Prints the environment of the container $1, in the format of `docker run --env-file`.
settings_of() { docker inspect --format '{{range .Config.Env}}{{println .}}{{end}}' "$1"; }

# Runs beamlink in the network of a container and with its settings. It is a container of its own,
# because a node that is about to be replaced may have an older beamlink. If `mounted` names a file,
# beamlink can read it as /mounted.
beamlink_at() {
    local container=$1 settings
    shift
    settings=$(settings_of "$container")
    docker run --rm --interactive --log-driver none --no-healthcheck \
        --network "container:$container" ${mounted:+--user 0 --volume "$mounted:/mounted:ro"} \
        --env-file <(grep -E '^(EX_ESDB|RELEASE|GOSSIP|ERL|BEAMLINK)_' <<<"$settings") \
        beamlink "$@"
}

# Checks once that all nodes are the members of the store, and prints the checks that failed. The
# arguments go to `beamlink validate`.
check_members() {
    local all first said
    mapfile -t all < <(node_containers)
    first=$(running_nodes | sed -n 1p)
    [ -n "$first" ] || { say "no ExESDB node runs" && return 1; }
    if said=$(beamlink_at "$first" validate "$(node_of "$first")" \
        --replicas "${#all[@]}" "$@" 2>&1 </dev/null); then
        remember_image ex-esdb-node "${all[@]}"
    else
        grep FAILED <<<"$said" || say "$said"
        return 1
    fi
}

# Waits up to $1 seconds until all nodes are the members of the store. `validate --wait` would also
# wait for a verdict on Swarm, which an export does not need.
wait_for_members() {
    local end=$((SECONDS + $1)) failed
    until failed=$(check_members); do
        ((SECONDS < end)) || { say "$failed" >&2 && return 1; }
        sleep 1
    done
}

# Evaluates the Elixir code $2 on the node in the container $1, with `stores` bound to their names.
with_stores() {
    # `get_store_ids` makes khepri forget a store that is joining, so khepri's list is read instead.
    beamlink_at "$1" rpc "$(node_of "$1")" "
        known = :persistent_term.get({:khepri, :store_ids}, nil)
        [_ | _] = stores = if known, do: Map.keys(known), else: :khepri_cluster.get_store_ids()
        $2" </dev/null
}

# The Elixir expression that tells whether `store` has a leader with a quorum.
is_led='match?({:ok, _, _}, :ra.consistent_query({store, node()}, {:erlang, :is_atom, []}, 3000))'

# Succeeds if the stores in the container $1 have a leader, and at least $2 members.
has_leader() {
    with_stores "$1" "for store <- stores do
          {:ok, members, _} = :ra.members({:local, {store, node()}}, 3000)
          true = length(members) >= ${2:-1} and $is_led
        end" >/dev/null 2>&1
}

# Succeeds if the node in the container $1 shares a working store with a majority of the nodes.
is_in_majority() { has_leader "$1" $(($(node_containers | wc -l) / 2 + 1)); }

# Exports each store of the container $1 into a new file in pending/. More arguments go to `beamlink
# events export`. Exits if a store changes meanwhile, because the export would then lack events.
export_stores() {
    local container=$1 stores store file part
    shift
    stores=$(with_stores "$container" 'IO.puts(Enum.join(stores, " "))') || return
    read -ra stores <<<"$stores"
    ((${#stores[@]} > 0)) || { say "$container has named no store." >&2 && return 1; }
    need_directory pending
    for store in "${stores[@]}"; do
        # The names sort in the order of the exports.
        printf -v file '%s/pending/%s-%s-%03d-%s.%s.export' "$exports" \
            "$(date -u +%Y%m%dT%H%M%SZ)" $$ "$export_count" "$container" "$store"
        # Two exports of the same records are identical.
        for part in "$file".{part,again}; do
            beamlink_at "$container" events export - --node "$(node_of "$container")" \
                --store "$store" "$@" </dev/null >"$part" 2>"$file.log" && continue
            cat "$file.log" >&2
            rm -f "$file".{part,again,log}
            return 1
        done
        cat "$file.log" >&2
        cmp --silent "$file".{part,again} || {
            rm -f "$file".{part,again,log}
            fail 1 "Nothing was stopped, because $store changed on $container during the export.
Stop all writes, but no node or application that contains ExESDB (docs/EXESDB.md, section 6).
Then run this script again."
        }
        rm "$file".{again,log}
        sync "$file.part" && mv "$file.part" "$file" || return
        hand_over "$file"
        export_count=$((export_count + 1))
        say "Exported: $store to $file"
    done
}
export_count=0

# Kills the nodes in the given containers, and copies their volumes to volumes/. Unlike a graceful
# stop, that leaves their replicas as they are. Sets `copies` to the files. Exits if a copy fails.
kill_and_copy() {
    local container file names
    copies=()
    need_directory volumes
    # Docker refuses to kill a container that has exited.
    docker kill "$@" >/dev/null 2>&1 || true
    for container; do
        file=$exports/volumes/$(date -u +%Y%m%dT%H%M%SZ)-$$-$container.tar
        if is_running "$container" || ! docker cp "$container:/data" - >"$file.part" ||
            ! sync "$file.part" || ! names=$(tar -tf "$file.part"); then
            rm -f "$file.part"
            fail 1 "The volume of $container is unchanged, but was not copied to $exports/volumes.
Remove the cause, such as a full disk, and run this script again."
        elif ! grep -qv '/$' <<<"$names"; then
            rm "$file.part"
        else
            mv "$file.part" "$file"
            hand_over "$file"
            copies+=("$file")
            say "Copied: the volume of $container to $file"
        fi
    done
}

# Removes the container and the network of export_copy.
remove_copy_runner() {
    local container own
    for container in $(docker ps --all --quiet --filter "label=$own_label.copy"); do
        docker rm --force --volumes "$container" >/dev/null
    done
    for own in $(docker network ls --format '{{.Name}}' --filter "label=$own_label.copy"); do
        for container in $(docker ps --all --quiet --filter "network=$own"); do
            docker network disconnect "$own" "$container" || true
        done
    done
    docker network prune --force --filter "label=$own_label.copy" >/dev/null
}

# Prints the container whose volume the copy $1 has.
container_of() { basename "ex-esdb${1##*-ex-esdb}" .tar; }

# Succeeds if the copy $1 is of a stand-in's volume in which ExESDB has left a replica.
hides_a_replica() {
    is_stand_in "$(container_of "$1")" && tar -tf "$1" | grep -Ev '/$|^data/stand-in' >/dev/null
}

# Prints an image that can read the copy $1. The node's own may be the reason why it does not work.
image_for_copy() {
    local node image needs_stand_in=false found
    node=$(container_of "$1")
    if is_stand_in "$node" && ! hides_a_replica "$1"; then needs_stand_in=true; fi
    for image in ex-esdb-node:working "$(docker inspect --format '{{.Image}}' "$node")" ex-esdb-node
    do
        docker image inspect "$image" >/dev/null 2>&1 || continue
        found=$(is_stand_in "$image" && say true || say false)
        [ "$found" != "$needs_stand_in" ] || { say "$image" && return; }
    done
    say "$1 has a replica of the real ExESDB, which the stand-in cannot read." >&2
    return 1
}

# Connects the containers in the further arguments to the network $1, with all their names.
connect_services() {
    local container aliases
    local format='{{range .NetworkSettings.Networks}}{{range .Aliases}}--alias={{.}} {{end}}{{end}}'
    for container in "${@:2}"; do
        # A node of the stack would form a cluster with the copy, and could give up its replica.
        ! grep -qFx "$container" <<<"$(containers)" || fail 2 "$container must not meet the copy."
        read -ra aliases <<<"$(docker container inspect --format "$format" "$container")"
        docker network connect ${aliases[@]+"${aliases[@]}"} "$1" "$container" || return
    done
}

# Exports the replica in the copy $1 of a node's volume. It runs that node once more, with the
# settings of its container, in a network of its own. There it makes the replica a leader, because
# one without a leader may have its last events only in its log. Further arguments name the
# containers of services without which the application does not start.
export_copy() {
    local node end=$((SECONDS + health_limit)) image hosts status=1
    node=$(container_of "$1")
    state_of "$node" >/dev/null && image=$(image_for_copy "$1") || return
    # A BEAM accepts no connection while it looks up a host, so the other members must fail at once.
    mapfile -t hosts < <(printf -- '--add-host=node%s:255.255.255.255\n' {0..98} |
        grep -v "=node${node#ex-esdb}:")
    remove_copy_runner
    docker network create --label "$own_label.copy" "$node-copy" >/dev/null &&
        connect_services "$node-copy" "${@:2}" &&
        docker create --name "$node-copy" --label "$own_label.copy" --network "$node-copy" \
            --hostname "node${node#ex-esdb}" "${hosts[@]}" --init -i --ulimit nofile=4096 \
            --env-file <(settings_of "$node" | grep .) "$image" >/dev/null &&
        docker cp - "$node-copy:/" <"$1" && docker start "$node-copy" >/dev/null
    while is_running "$node-copy" && ((SECONDS < end)); do
        if has_leader "$node-copy"; then
            export_stores "$node-copy" --replica && rm -f "$1.unexported" && status=0
            break
        fi
        with_stores "$node-copy" "for store <- stores, not $is_led,
            do: :ra_server_proc.force_shrink_members_to_current_member({store, node()})" \
            >/dev/null 2>&1 || sleep 1
    done
    ((status == 0)) || say "Not exported: $1. The node's log ends with:
$(docker logs --tail 20 "$node-copy" 2>&1)" >&2
    remove_copy_runner
    return "$status"
}

# Exports the store of the majority, whose nodes go on running. Fails if it has no leader.
export_majority() {
    local container
    for container in $(running_nodes); do
        is_in_majority "$container" || continue
        # If an application writes meanwhile, that must not keep the other nodes from starting.
        (export_stores "$container" --replica --allow-incomplete 2>/dev/null) &&
            has_leader "$container"
        return
    done
    return 1
}

# Exports the replicas in the given containers, kills these nodes, and copies their volumes. A
# replica that had no leader, or was not exported, is then exported from that copy. Until that
# succeeds, the copy has a mark, which later runs see, too. The mark is empty, unless the node was
# down already and the majority's store is exported, so that the copy probably has no further event.
save_replicas() {
    local container copy majority=() outside=() complete=' ' down=' ' has_majority=false
    for container; do
        is_running "$container" || { down+="$container " && continue; }
        is_in_majority "$container" && majority+=("$container") || outside+=("$container")
    done
    # If two streams of one name differ, the one that is imported first keeps the name.
    for container in ${majority[@]+"${majority[@]}"} ${outside[@]+"${outside[@]}"}; do
        if export_stores "$container" --replica --allow-incomplete && has_leader "$container"; then
            complete+="$container "
            [[ " ${majority[*]-} " != *" $container "* ]] || has_majority=true
        fi
    done
    # If a node is healthy, the cause may be on this side.
    for container; do
        ((export_count > 0)) || [ "$(state_of "$container")" != 'running healthy' ] ||
            fail 1 "Nothing was stopped, because no replica could be exported. Remove the cause
above, and run this script again. If the nodes do not work, run \`docker kill $*\` first."
    done
    kill_and_copy "$@"
    for copy in ${copies[@]+"${copies[@]}"}; do
        [[ $complete == *" $(container_of "$copy") "* ]] && ! hides_a_replica "$copy" && continue
        touch "$copy.unexported"
        export_copy "$copy" && continue
        [[ $down == *" $(container_of "$copy") "* ]] && ! hides_a_replica "$copy" || continue
        "$has_majority" || export_majority || continue
        has_majority=true
        say "The node was down already, and the majority's store was exported." >"$copy.unexported"
    done
}

# Reminds the user of the copies that were not exported. Exits if one has an empty mark, because the
# script has then done only a part of its work.
need_all_exported() {
    local marks mark
    marks=$(compgen -G "$exports/volumes/*.unexported") || return 0
    say "These copies of volumes were not exported, and may have further events:
${marks//.tar.unexported/.tar}
A copy runs alone, so a likely cause is an application that needs another service to start, such as
its database. Then run this in the checkout while the stack is up, with that service's container:
  bash -c '. scripts/stack.bash && export_copy \"\$@\"' - COPY.tar CONTAINER
The next start imports the result. stop-cluster.sh --help has the details. To go on without
these copies, delete the files whose names also end in .unexported." >&2
    while read -r mark; do [ -s "$mark" ] || exit 1; done <<<"$marks"
    say "This is only a reminder: these nodes were down, and the majority's store was exported." >&2
}

# Imports the exports in pending/, the oldest first. An import skips what the store has already. $1
# may be --keep-both.
restore_stores() {
    local file store import
    for file in "$exports"/pending/*.export; do
        [ -e "$file" ] || continue
        store=${file##*/}
        store=${store#*.}
        import=(ex-esdb0 events import --node "$(node_of ex-esdb0)" --store "${store%.export}")
        say "Restoring: $file"
        if [ $# = 0 ]; then
            beamlink_at "${import[@]}" - <"$file" || return
        else
            # That option needs a regular file.
            mounted=$(realpath "$file") beamlink_at "${import[@]}" /mounted "$1" </dev/null ||
                return
        fi
        need_directory restored && mv "$file" "$exports/restored/" || return
    done
}
