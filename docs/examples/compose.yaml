# Starts three members that find each other by their common name, serf:
#
#     make oci && docker load -i bin/serf_*.oci.tar    # prints the name of the image, serf:VERSION
#     export SERF_VERSION=VERSION
#     (umask 077; docker run --rm serf:$SERF_VERSION keygen >gossip.key)
#     sudo chown 65532 gossip.key && sudo chmod 400 gossip.key    # the user in the container must read it
#     docker compose up --detach
#     docker compose exec serf1 serf members
x-agent: &agent
  image: serf:${SERF_VERSION:?Set it to the version that docker load printed.}
  environment:
    SERF_AGENT_RETRY_JOIN: dns+serf
    SERF_AGENT_RETRY_INTERVAL: 5s
    SERF_AGENT_LEAVE_ON_TERMINATE: "true"
    SERF_AGENT_ENCRYPT_KEY_FILE: /run/secrets/gossip_key
    SERF_AGENT_SNAPSHOT_PATH: /var/lib/serf/snapshot # the values are saved next to it
  networks: {default: {aliases: [serf]}}
  secrets: [gossip_key]
  # A container is healthy when its agent has joined the cluster.
  healthcheck: {test: [CMD, /usr/bin/serf, members, -strict], interval: 10s, timeout: 5s, start_period: 10s}

# An upgrade replaces all containers at the same time. To keep the values, each member needs its own
# name and volume, so add a service instead of using --scale.
services:
  serf1: {<<: *agent, hostname: serf1, volumes: ["serf1:/var/lib/serf"]}
  serf2: {<<: *agent, hostname: serf2, volumes: ["serf2:/var/lib/serf"]}
  serf3: {<<: *agent, hostname: serf3, volumes: ["serf3:/var/lib/serf"]}

volumes: {serf1: {}, serf2: {}, serf3: {}}

secrets:
  gossip_key: {file: ./gossip.key}
