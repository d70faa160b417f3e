# Starts members that find each other by the name of the service:
#
#     make oci && docker load -i bin/serf_*.oci.tar    # prints the name of the image, serf:VERSION
#     export SERF_VERSION=VERSION
#     (umask 077; docker run --rm serf:$SERF_VERSION keygen >gossip.key)
#     sudo chown 65532 gossip.key && sudo chmod 400 gossip.key    # the user in the container must read it
#     docker compose up --scale serf=5
#     docker compose exec serf serf members
services:
  serf:
    image: serf:${SERF_VERSION:?Set it to the version that docker load printed.}
    environment:
      SERF_AGENT_RETRY_JOIN: dns+serf
      SERF_AGENT_RETRY_INTERVAL: 5s
      SERF_AGENT_LEAVE_ON_TERMINATE: "true"
      SERF_AGENT_ENCRYPT_KEY_FILE: /run/secrets/gossip_key
      SERF_AGENT_SNAPSHOT_PATH: /var/lib/serf/snapshot # the values are saved next to it
    secrets: [gossip_key]
    # A container is healthy when its agent has joined the cluster.
    healthcheck: {test: [CMD, /usr/bin/serf, members, -strict], interval: 10s, timeout: 5s, start_period: 10s}

secrets:
  gossip_key: {file: ./gossip.key}
