# beamlink in the cluster, once the nodes are up: a node that is connected before Swarm starts is taken into its ring.

services:
  beamlink:
    image: beamlink
    profiles: [beamlink]
    container_name: beamlink
    hostname: beamlink0
    networks: [ex-esdb-net]
    env_file: ["${EX_ESDB_ENV_FILE:-.env.cluster}"]
    environment:
      RUST_LOG: "${RUST_LOG:-info}"
      BEAMLINK_DIST_PORT: 9100
      # Within the container on all interfaces; of this host, on loopback alone.
      BEAMLINK_HTTP: 0.0.0.0:4000
      BEAMLINK_READY_WHEN: "${BEAMLINK_READY_WHEN:-1}"
    ports: ["127.0.0.1:${BEAMLINK_HTTP_PORT:-4000}:4000"]
    healthcheck:
      test: ["CMD", "/beamlink", "health"]
      interval: "${EX_ESDB_HEALTH_INTERVAL:-5s}"
      timeout: 4s
      retries: 3
      start_period: 30s
    restart: unless-stopped
    stop_grace_period: 15s
    mem_limit: 64m
    cpus: 0.5
    # Where it left off, so that a quick restart waits out what ExESDB takes for flapping.
    volumes: ["beamlink-state:/state"]
    read_only: true
    cap_drop: [ALL]
    security_opt: ["no-new-privileges:true"]
    logging:
      driver: json-file
      options: {max-size: 10m, max-file: "3"}

networks:
  ex-esdb-net: {external: true, name: ex-esdb-net}

volumes:
  beamlink-state: {labels: [beamlink.stack]}
