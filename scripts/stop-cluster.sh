#!/usr/bin/env bash
# Stops the stack that start-cluster-multicast.sh started, and removes its containers and its own
# network. It also removes the volumes of the nodes whose data it has exported.
#
# An ExESDB node deletes its replica when it stops. So this script first exports the events and
# snapshots, and the next start imports them. If the export fails, it stops nothing.
#
#   --volumes   delete the data: export nothing, and remove the volumes and all earlier exports
#
# Variable: EX_ESDB_EXPORTS, the directory of the exports (~/.local/state/beamlink/ex-esdb-exports).
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/stack.bash

volumes=no
for argument; do
    case $argument in
        --volumes) volumes=yes ;;
        -h | --help) help ;;
        *) fail 2 "stop-cluster.sh: what is $argument? See --help" ;;
    esac
done

need_docker
mapfile -t all < <(containers | tac)
exported=()
# Nodes that are paused or were killed hold replicas, too.
if [ "$volumes" = no ] && [[ " ${all[*]-}" == *" ex-esdb"[0-9]* ]]; then
    mapfile -t exported < <(running_nodes)
    # A node outside the store would export its own empty one.
    { [ ${#exported[@]} -gt 0 ] && wait_for_members 5 && export_stores; } || fail 1 "Nothing was \
stopped: the events are not exported, and a node deletes its replica when it stops.
Run start-cluster-multicast.sh to start missing nodes, and try again.
--volumes deletes the data and all exports."
fi
if [ ${#all[@]} -gt 0 ]; then
    # All at once: nodes that go one after the other make those that are left restart their stores.
    docker stop "${all[@]}" >/dev/null
    # Volumes without a name too; a named one may hold a replica that was not exported.
    docker rm --force --volumes "${all[@]}" >/dev/null
    say "Removed: ${all[*]}"
fi
# A node that Docker had to kill has kept its replica, and would stay outside the next store.
for container in ${exported[@]+"${exported[@]}"}; do
    volume=$(docker volume ls --quiet --filter "label=$own_label" \
        --filter "name=^ex-esdb_$container-data\$")
    [ -z "$volume" ] || docker volume rm "$volume" >/dev/null
done
if docker network inspect "$network" >/dev/null 2>&1; then
    if [ -z "$(docker network ls --quiet --filter "name=^$network\$" --filter "label=$own_label")" ]; then
        say "Kept: network $network, which start-cluster-multicast.sh did not make"
    elif docker network rm "$network" >/dev/null 2>&1; then
        say "Removed: network $network"
    else
        say "Kept: network $network, which others use"
    fi
fi
if [ "$volumes" = yes ]; then
    mapfile -t kept < <(docker volume ls --quiet --filter "label=$own_label")
    [ ${#kept[@]} -eq 0 ] || say "Removed: volumes $(docker volume rm "${kept[@]}" | tr '\n' ' ')"
    for file in "$exports"/{pending,restored}/*.export{,.part}; do
        [ ! -e "$file" ] || { rm "$file" && say "Removed: export $file"; }
    done
fi
