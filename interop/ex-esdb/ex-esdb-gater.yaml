# The gateway of ExESDB, once the nodes are up.

services:
  ex-esdb-gater:
    # scripts/images makes it: EX_ESDB_GATER_IMAGE, or the fixture that stands in for it, and /beamlink.
    image: ex-esdb-gater-node
    profiles: [gater]
    container_name: ex-esdb-gater
    hostname: gater00
    networks: [ex-esdb-net]
    env_file: ["${EX_ESDB_ENV_FILE:-.env.cluster}"]
    environment: {RELEASE_NODE: ex_esdb_gater@gater00}
    stdin_open: true
    init: true
    restart: unless-stopped
    stop_grace_period: 10s
    ulimits: {nofile: 4096}
    mem_limit: 256m
    cpus: 0.5
    healthcheck:
      # True of the fixture, and of a release once all of its applications have started.
      test: ["CMD", "/beamlink", "rpc", "ex_esdb_gater", "${EX_ESDB_GATER_READY:-true = is_pid(Process.whereis(:fixture)) or
        (elem(:init.get_status(), 1) == :started and
        Enum.any?(Application.started_applications(), &(elem(&1, 0) in [:ex_esdb, :reg_gh, :ex_esdb_gater])))}"]
      interval: "${EX_ESDB_HEALTH_INTERVAL:-5s}"
      timeout: 5s
      retries: 5
      start_period: 60s
    logging:
      driver: json-file
      options: {max-size: 10m, max-file: "3"}

networks:
  ex-esdb-net: {external: true, name: ex-esdb-net}
