# Three daemons for development. They accept every client, so their ports are published only on
# this machine's loopback address. compose.auth.yaml adds tokens and TLS. See docs/containers.md.
x-daemon: &daemon
  image: ${CANOPY_IMAGE:-localhost/canopy}
  restart: unless-stopped
  stop_grace_period: 90s
  cap_drop: [ALL]
  # The first daemon to start generates the cluster's secret, in a volume that all of them share.
  entrypoint:
    - sh
    - -ec
    - |
      flock /etc/canopy/cluster sh -c \
        'test -s "$$CANOPY_SECRET_FILE" || canopy secret > "$$CANOPY_SECRET_FILE"'
      exec canopyd "$$@"
    - sh
  environment:
    CANOPY_SECRET_FILE: /etc/canopy/cluster/secret
    CANOPY_LISTEN: 0.0.0.0:7400
    CANOPY_JOIN: canopy1:7400,canopy2:7400,canopy3:7400
    CANOPY_GROUP_OPERATORS: anyone
    CANOPY_AUTO_RELOAD: "true"
    CANOPY_NATS: 0.0.0.0:4222
    CANOPY_NATS_ALLOW_ANONYMOUS: "true"
    # Clients outside this network cannot reach the containers' own addresses.
    CANOPY_NATS_NO_ADVERTISE: "true"
    CANOPY_HTTP: 0.0.0.0:7480
    CANOPY_HTTP_ALLOW_ANONYMOUS: "true"
    CANOPY_HTTP_HOST: canopy1,canopy2,canopy3
    CANOPY_GATEWAY: 0.0.0.0:9324
    CANOPY_ALLOW_ANONYMOUS: "true"
    CANOPY_QUEUE_SCOPE: ring
  healthcheck:
    test: canopy --json status | grep -q ready.:true
    interval: 3s
    start_period: 30s

services:
  canopy1:
    <<: *daemon
    container_name: canopy1
    command: [--name=canopy1, "--advertise=canopy1:7400"]
    ports: ["127.0.0.1:4222:4222", "127.0.0.1:7480:7480", "127.0.0.1:9324:9324"]
    volumes: ["canopy1:/var/lib/canopy", "secret:/etc/canopy/cluster:z"]
  canopy2:
    <<: *daemon
    container_name: canopy2
    command: [--name=canopy2, "--advertise=canopy2:7400"]
    ports: ["127.0.0.1:4223:4222", "127.0.0.1:7481:7480", "127.0.0.1:9325:9324"]
    volumes: ["canopy2:/var/lib/canopy", "secret:/etc/canopy/cluster:z"]
  canopy3:
    <<: *daemon
    container_name: canopy3
    command: [--name=canopy3, "--advertise=canopy3:7400"]
    ports: ["127.0.0.1:4224:4222", "127.0.0.1:7482:7480", "127.0.0.1:9326:9324"]
    volumes: ["canopy3:/var/lib/canopy", "secret:/etc/canopy/cluster:z"]

volumes:
  canopy1:
  canopy2:
  canopy3:
  secret:
