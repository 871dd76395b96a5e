# Makes the daemons of compose.yaml require the API tokens and access keys in ./private/secrets.
x-auth: &auth
  environment:
    CANOPY_NATS_ALLOW_ANONYMOUS: "false"
    CANOPY_HTTP_ALLOW_ANONYMOUS: "false"
    CANOPY_ALLOW_ANONYMOUS: "false"
    CANOPY_HTTP_TOKEN_FILE: /etc/canopy/secrets/tokens
    CANOPY_CREDENTIALS: /etc/canopy/secrets/credentials
    CANOPY_GATEWAY_SECRET_FILE: /etc/canopy/secrets/gateway-secret
  volumes: ["./private/secrets:/etc/canopy/secrets:ro,z"]

services:
  canopy1: *auth
  canopy2: *auth
  canopy3: *auth
