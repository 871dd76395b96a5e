# Makes the daemons of compose.yaml require API tokens and access keys, and serve their clients over
# TLS. docs/containers.md shows how to create the files in ./private/secrets.
x-auth: &auth
  environment:
    CANOPY_NATS_ALLOW_ANONYMOUS: "false"
    CANOPY_HTTP_ALLOW_ANONYMOUS: "false"
    CANOPY_ALLOW_ANONYMOUS: "false"
    CANOPY_HTTP_TOKEN_FILE: /etc/canopy/secrets/tokens
    CANOPY_CREDENTIALS: /etc/canopy/secrets/credentials
    CANOPY_NATS_CERTIFICATE: /etc/canopy/secrets/peer.pem
    CANOPY_NATS_KEY: /etc/canopy/secrets/peer.key
    CANOPY_HTTP_CERTIFICATE: /etc/canopy/secrets/peer.pem
    CANOPY_HTTP_KEY: /etc/canopy/secrets/peer.key
    CANOPY_GATEWAY_CERTIFICATE: /etc/canopy/secrets/peer.pem
    CANOPY_GATEWAY_KEY: /etc/canopy/secrets/peer.key
  volumes: ["./private/secrets:/etc/canopy/secrets:ro,z"]

services:
  canopy1: *auth
  canopy2: *auth
  canopy3: *auth
