#!/usr/bin/env bash
# Checks the stack: each container is healthy, each node lists all others, and `beamlink validate`
# passes, which includes the store and the gossip port. The status is 1 if anything is wrong.
#
#   --wait SECONDS   how long nodes that run may take to find each other and their store (45). The
#                    verdict on a Swarm that has just started takes up to 30 s more
set -euo pipefail
cd "$(dirname "$0")/.."
source scripts/stack.bash

wait=45
while [ $# -gt 0 ]; do
    case $1 in
        --wait) wait=${2:?a number of seconds} && shift ;;
        -h | --help) help ;;
        *) fail 2 "validate-cluster.sh: what is $1? See --help" ;;
    esac
    shift
done

need_docker
mapfile -t all < <(containers)
[ ${#all[@]} -gt 0 ] || fail 1 "There is no cluster: run ./scripts/start-cluster-multicast.sh"

# What a node lists, by the beamlink in its own container.
list() { docker exec "$1" /beamlink nodes "$(node_of "$1")" 2>&1; }

# What is wrong with a node, one line each; nothing where it lists all others that run.
check() {
    local container=$1 listed other state
    state=$(state_of "$container")
    [ "$state" = 'running healthy' ] || say "is not healthy: its container $container is $state"
    listed=$(list "$container") || { say "does not answer: $listed" && return; }
    for other in "${running[@]}"; do
        [ "$other" = "$container" ] || grep -qFx "$(node_of "$other")" <<<"$listed" ||
            say "does not list $(node_of "$other")"
    done
}

running=() broken=no
for container in "${all[@]}"; do
    state=$(state_of "$container")
    case $state in
        running*) running+=("$container") ;;
        *)
            broken=yes
            say "  $(node_of "$container")  is down: its container $container has $state; docker start $container"
            ;;
    esac
done
for container in "${running[@]}"; do
    while faults=$(check "$container") && [ -n "$faults" ] && ((SECONDS < wait)); do sleep 0.5; done
    if [ -n "$faults" ]; then
        broken=yes
        sed "s/^/  $(node_of "$container")  /" <<<"$faults"
    else
        say "  $(node_of "$container")  lists the $((${#running[@]} - 1)) others that run"
    fi
done
if [ -z "$(running_nodes)" ]; then
    broken=yes
    say "  no ExESDB node runs"
elif [ "$broken" = no ]; then
    check_members --wait $((wait > SECONDS ? wait - SECONDS : 1)) >&2 || broken=yes
fi
[ "$broken" = no ] || fail 1 "The cluster is not whole: ${#all[@]} nodes, see above."
say "The cluster is whole: ${#all[@]} nodes, each lists the $((${#all[@]} - 1)) others."
say "The store runs on all $(running_nodes | wc -l) ExESDB nodes.$(stand_ins)"
