# What the scripts of the stack have in common; sourced, with the checkout as the current folder.

compose_folder=interop/ex-esdb
network=ex-esdb-net
# On the network and the volumes that the start has made. What has not got it is somebody else's, whatever its name.
own_label=beamlink.stack
# Longer than a node takes on a loaded machine.
health_limit=${EX_ESDB_HEALTH_LIMIT:-180}
# The next start imports the exports in pending/, and then moves them to restored/.
exports=${EX_ESDB_EXPORTS:-${XDG_STATE_HOME:-$HOME/.local/state}/beamlink/ex-esdb-exports}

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

# How many ExESDB nodes there are: the highest number and one.
node_count() {
    local last
    last=$(containers | grep -E '^ex-esdb[0-9]+$' | tail -1)
    echo $((10#0${last#ex-esdb} + ${last:+1} + 0))
}

# The name of the Erlang node in a container.
node_of() {
    case $1 in
        beamlink) echo zz_maint_beamlink@beamlink0 ;;
        ex-esdb-gater) echo ex_esdb_gater@gater00 ;;
        *) echo "ex_esdb@node${1#ex-esdb}" ;;
    esac
}

# `running healthy`, `exited`, …
state_of() {
    docker inspect --format '{{.State.Status}}{{with .State.Health}} {{.Status}}{{end}}' "$1"
}

is_running() { [[ $(state_of "$1" 2>/dev/null) == running* ]]; }

# Prints the words for a verdict, if any container runs our stand-in instead of ExESDB.
stand_ins() {
    local found
    found=$(docker ps --all --filter label=com.docker.compose.project=ex-esdb \
        --filter label=beamlink.stand-in --format '{{.Names}}' | sort -V | xargs)
    [ -z "$found" ] || say " Our stand-in, not the real ExESDB, runs in: $found."
}

# Prints the containers of the ExESDB nodes that run.
running_nodes() {
    local container
    for container in $(containers); do
        if [[ $container == ex-esdb[0-9]* ]] && is_running "$container"; then say "$container"; fi
    done
}

# Runs beamlink in the network of a container and with its settings. It is a container of its own,
# because a node that is about to be replaced may have an older beamlink.
beamlink_at() {
    local container=$1 settings
    shift
    settings=$(docker inspect --format '{{range .Config.Env}}{{println .}}{{end}}' "$container")
    docker run --rm --interactive --log-driver none --no-healthcheck \
        --network "container:$container" \
        --env-file <(grep -E '^(EX_ESDB|RELEASE|GOSSIP|ERL|BEAMLINK)_' <<<"$settings") \
        beamlink "$@"
}

# Waits up to $1 seconds until the nodes that run are exactly the members of the store. Otherwise it
# prints the checks that failed.
wait_for_members() {
    local running said
    mapfile -t running < <(running_nodes)
    said=$(beamlink_at "${running[0]}" validate "$(node_of "${running[0]}")" \
        --replicas "${#running[@]}" --wait "$1" 2>&1 </dev/null) && return
    grep FAILED <<<"$said" >&2 || say "$said" >&2
    return 1
}

# Exports each store into a new file in pending/. Fails if a stream has grown meanwhile, because the
# export would then lack events.
export_stores() {
    local container node stores store file events before after
    container=$(running_nodes | sed -n 1p)
    node=$(node_of "$container")
    # `get_store_ids` makes khepri forget a store that is joining, so khepri's list is read instead.
    stores=$(beamlink_at "$container" rpc "$node" '
        known = :persistent_term.get({:khepri, :store_ids}, nil)
        stores = if known, do: Map.keys(known), else: :khepri_cluster.get_store_ids()
        IO.puts(Enum.join(stores, " "))' </dev/null) || return
    read -ra stores <<<"$stores"
    (umask 077 && mkdir -p "$exports/pending") || return
    for store in "${stores[@]}"; do
        file=$exports/pending/$(date -u +%Y%m%dT%H%M%SZ)-$$.$store.export
        events=(--node "$node" --store "$store")
        before=$(beamlink_at "$container" events streams "${events[@]}" </dev/null) || return
        if ! beamlink_at "$container" events export - "${events[@]}" </dev/null >"$file.part" ||
            ! after=$(beamlink_at "$container" events streams "${events[@]}" </dev/null); then
            rm -f "$file.part"
            return 1
        elif [ "$before" != "$after" ]; then
            rm -f "$file.part"
            say "Events were appended to $store during the export: stop the writers first." >&2
            return 1
        fi
        sync "$file.part" && mv "$file.part" "$file" || return
        say "Exported: $store to $file"
    done
}

# Imports the exports in pending/, the oldest first. An import skips what the store has already.
restore_stores() {
    local file store
    for file in "$exports"/pending/*.export; do
        [ -e "$file" ] || continue
        store=${file##*/}
        store=${store#*.}
        say "Restoring: $file"
        beamlink_at ex-esdb0 events import - --node "$(node_of ex-esdb0)" \
            --store "${store%.export}" <"$file" || return
        (umask 077 && mkdir -p "$exports/restored") && mv "$file" "$exports/restored/" || return
    done
}
