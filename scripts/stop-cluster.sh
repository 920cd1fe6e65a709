#!/usr/bin/env bash
# Stops the stack that start-cluster-multicast.sh started, and removes its containers and its own
# network. It also removes the volumes of the nodes whose data it has saved.
#
# An ExESDB node deletes its replica when it stops. So this script first exports the events and
# snapshots, and the next start imports them. If the nodes are not all members of one store, it
# exports each replica, kills the nodes, and copies their volumes. Without any export, it removes
# nothing.
#
# If the scripts cannot export their copy of a node's volume, they keep that copy, because it may
# have events that the store lacks. Both scripts then name it at each run, and exit with 1.
#
# They exit with 0 instead if that node was already down, and they have exported the store from a
# majority of the nodes that had a leader. That export has all events of the common store. But if
# the node had run a separate store before it went down, the events of that store are only in the
# copy.
#
# To get the events of a copy, start the stack with an image that can read it. Then export the copy,
# and run the start script again, which imports that export:
#
#   bash -c '. scripts/stack.bash && export_copy "$@"' - COPY.tar CONTAINER...
#
# The copy runs in a network of its own, so an application that needs another service, such as its
# database, does not start there. Name the containers of those services, or none if it needs none.
# They join that network during the export, and the application can write to them as at any start.
# To give up a copy, delete the file beside it whose name ends in `.unexported`.
#
#   --volumes   delete the data: export nothing, and remove the volumes, exports and copies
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
wait_for_other_scripts
remove_copy_runner
mapfile -t all < <(containers | tac)
saved=()
[ "$volumes" = yes ] || mapfile -t saved < <(node_containers)
if [ ${#saved[@]} -gt 0 ]; then
    need_no_paused_node
    # Nodes that have just started need 30 s to count as members.
    if [ "$(running_nodes)" = "$(node_containers)" ] && wait_for_members $((health_limit / 4)); then
        export_stores "${saved[0]}" || fail 1 "Nothing was stopped, because the events are not \
exported, and a node deletes its replica when it stops.
Remove the cause above, and try again. --volumes deletes the data and all exports."
    else
        save_replicas "${saved[@]}"
        if ((export_count == 0 && ${#copies[@]} > 0)); then
            rm -f "${copies[@]/%/.unexported}"
            fail 1 "No replica could be exported, so the nodes and their volumes are still there.
Run start-cluster-multicast.sh with an image and settings that work, and try again.
--volumes deletes the data and all exports."
        fi
    fi
fi
mapfile -t running < <(running_nodes)
if [ ${#all[@]} -gt 0 ]; then
    # All at once: nodes that go one after the other make those that are left restart their stores.
    docker stop "${all[@]}" >/dev/null
    # The export of a stand-in lacks the replica that ExESDB may have left in the same volume.
    for container in ${running[@]+"${running[@]}"}; do
        if [ "$volumes" = no ] && is_stand_in "$container"; then save_replicas "$container"; fi
    done
    # Volumes without a name too; a named one may hold a replica that was not exported.
    docker rm --force --volumes "${all[@]}" >/dev/null
    say "Removed: ${all[*]}"
fi
# A node that was killed has kept its replica, and would stay outside the next store.
for container in ${saved[@]+"${saved[@]}"}; do
    volume=$(docker volume ls --quiet --filter "label=$own_label" \
        --filter "name=^ex-esdb_$container-data\$")
    [ -n "$volume" ] || continue
    # If Compose is interrupted while it replaces a container, it leaves one under another name.
    for left in $(docker ps -aq --filter "volume=$volume" --filter "name=_$container\$"); do
        docker rm --force "$left" >/dev/null
    done
    docker volume rm "$volume" >/dev/null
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
    for file in "$exports"/{pending,restored}/*.export{,.*} "$exports"/volumes/*.tar{,.*}; do
        [ ! -e "$file" ] || { rm "$file" && say "Removed: export $file"; }
    done
fi
need_all_exported
