# Makes the daemons of compose.yaml serve their clients over TLS, with the certificates that
# compose.tls.yaml mounts. See docs/containers.md.
x-clients-tls: &clients-tls
  environment:
    CANOPY_NATS_CERTIFICATE: /etc/canopy/peer/peer.pem
    CANOPY_NATS_KEY: /etc/canopy/peer/peer.key
    CANOPY_HTTP_CERTIFICATE: /etc/canopy/peer/peer.pem
    CANOPY_HTTP_KEY: /etc/canopy/peer/peer.key
    CANOPY_GATEWAY_CERTIFICATE: /etc/canopy/peer/peer.pem
    CANOPY_GATEWAY_KEY: /etc/canopy/peer/peer.key

services:
  canopy1: *clients-tls
  canopy2: *clients-tls
  canopy3: *clients-tls
