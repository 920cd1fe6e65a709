# Five ExESDB nodes that find each other by libcluster's Gossip. Started one after the other, since nodes that start together
# dead-lock each other in Swarm. scripts/start-cluster-multicast.sh does all that this needs; by hand:
#
#   ../../scripts/images
#   docker network create --driver bridge --subnet 172.20.0.0/16 ex-esdb-net
#   docker-compose -f ex-esdb-cluster.yaml --profile cluster up -d
#
# A node deletes its replica when it stops, so `docker-compose stop`, `restart` and `down` erase the
# store, and `up` may after a change. Use the scripts, which export it first.

x-node: &node
  # scripts/images makes it: EX_ESDB_IMAGE, or the fixture that stands in for it, and /beamlink.
  image: ex-esdb-node
  profiles: [cluster]
  networks: [ex-esdb-net]
  env_file: ["${EX_ESDB_ENV_FILE:-.env.cluster}"]
  stdin_open: true
  # Process 1 reaps the daemons that a BEAM starts.
  init: true
  restart: unless-stopped
  stop_grace_period: 30s
  # A BEAM makes a table with a row for each file that it may open.
  ulimits: {nofile: 4096}
  # A store of 100,000 events needs about 800 MB on each node (docs/BACKUP.md).
  mem_limit: "${EX_ESDB_MEMORY:-1g}"
  cpus: 1.0
  # The release's own check boots a second BEAM, which takes more than the rest of an idle node.
  # A failed check must not restart a node, because that deletes its replica. Plain Compose restarts
  # nothing, but Docker Swarm does: see docs/OPERATIONS.md#health-checks.
  healthcheck: &health
    # A node starts with a store of its own, and is healthy once it has joined that of the others.
    # Only node0 may be alone, until it sees another node. A brace would end Compose's default value.
    # khepri's own function to list the stores would forget one whose server is restarting. So it
    # is called only where khepri has no list that it could change, as on our stand-in.
    test: ["CMD", "/beamlink", "rpc", "ex_esdb", "${EX_ESDB_READY:-known =
      :persistent_term.get(List.to_tuple([:khepri, :store_ids]), nil);
      [store | _] = known && Enum.filter(Map.keys(known), &Process.whereis/1) ||
      :khepri_cluster.get_store_ids();
      server = List.to_tuple([:local, List.to_tuple([store, node()])]);
      true = length(elem(:ra.members(server, 3000), 1)) > 1 or (node() == :ex_esdb@node0 and
      not Enum.any?(Node.list(), &String.starts_with?(to_string(&1), ~s(ex_esdb@))))}"]
    interval: "${EX_ESDB_HEALTH_INTERVAL:-5s}"
    timeout: 5s
    retries: 5
    start_period: 60s
  logging: &logging
    driver: json-file
    options: {max-size: 10m, max-file: "3"}

services:
  ex-esdb0:
    <<: *node
    container_name: ex-esdb0
    hostname: node0
    environment: {RELEASE_NODE: ex_esdb@node0}
    volumes: ["ex-esdb0-data:/data"]

  ex-esdb1:
    <<: *node
    container_name: ex-esdb1
    hostname: node1
    environment: {RELEASE_NODE: ex_esdb@node1}
    volumes: ["ex-esdb1-data:/data"]
    depends_on: {ex-esdb0: {condition: service_healthy}}

  ex-esdb2:
    <<: *node
    container_name: ex-esdb2
    hostname: node2
    environment: {RELEASE_NODE: ex_esdb@node2}
    volumes: ["ex-esdb2-data:/data"]
    depends_on: {ex-esdb1: {condition: service_healthy}}

  ex-esdb3:
    <<: *node
    container_name: ex-esdb3
    hostname: node3
    environment: {RELEASE_NODE: ex_esdb@node3}
    volumes: ["ex-esdb3-data:/data"]
    depends_on: {ex-esdb2: {condition: service_healthy}}

  ex-esdb4:
    <<: *node
    container_name: ex-esdb4
    hostname: node4
    environment: {RELEASE_NODE: ex_esdb@node4}
    volumes: ["ex-esdb4-data:/data"]
    depends_on: {ex-esdb3: {condition: service_healthy}}

networks:
  ex-esdb-net: {external: true, name: ex-esdb-net}

# The label is what `stop-cluster.sh --volumes` goes by: data of others is not its business.
volumes:
  ex-esdb0-data: {labels: [beamlink.stack]}
  ex-esdb1-data: {labels: [beamlink.stack]}
  ex-esdb2-data: {labels: [beamlink.stack]}
  ex-esdb3-data: {labels: [beamlink.stack]}
  ex-esdb4-data: {labels: [beamlink.stack]}
