# Makes the daemons of compose.yaml admit only peers that have a certificate from the CA in
# ./private/peers. See docs/containers.md.
x-tls: &tls
  CANOPY_TLS_CA: /etc/canopy/peer/ca.pem
  CANOPY_TLS_CRL: /etc/canopy/peer/crl.pem
  CANOPY_TLS_CERTIFICATE: /etc/canopy/peer/peer.pem
  CANOPY_TLS_KEY: /etc/canopy/peer/peer.key

services:
  canopy1:
    environment: *tls
    volumes: ["./private/peers/canopy1:/etc/canopy/peer:ro,z"]
  canopy2:
    environment: *tls
    volumes: ["./private/peers/canopy2:/etc/canopy/peer:ro,z"]
  canopy3:
    environment: *tls
    volumes: ["./private/peers/canopy3:/etc/canopy/peer:ro,z"]
