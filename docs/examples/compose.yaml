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
    secrets: [gossip_key]
    # A container is healthy when its agent has joined the cluster.
    healthcheck: {test: [CMD, /usr/bin/serf, members, -strict], interval: 10s, timeout: 5s, start_period: 10s}

secrets:
  gossip_key: {file: ./gossip.key}

# If a container needs to join members outside its Docker network, set it up as follows:
#
# * Give it the same encryption key (../keys.md) as the other agents, and list their addresses in
#   `retry_join` (../joining.md#join-a-cluster).
# * Publish port 7946 for UDP and TCP.
# * Set `SERF_AGENT_ADVERTISE` to the Docker host's exact address. A range such as `10.0.0.0/24`,
#   which you would use on a host (../install.md#start-a-cluster), does not work here, because a
#   container with bridged networking cannot see its host's addresses. A container with host
#   networking (`--network=host`) can see them, so it can use a range.
# * Set `SERF_AGENT_NODE_NAME`. Otherwise the agent is named after the container ID, so the cluster
#   treats each new container as a new member.
# * Mount a volume at `/var/lib/serf`, and point `snapshot_path` and `keyring_file` to files in that
#   directory. A new container then inherits the old container's known members and current
#   encryption keys.
