"""`queue_server.py HOST` bridges the group "orders" into the queue "jobs", until it is killed."""

import signal
import sys

import canopy_p2p as canopy

with canopy.Node(listen=f"{sys.argv[1]}:7400", data="server-data",
                 secret_file="cluster.secret") as node:
    node.open_gateway(f"{sys.argv[1]}:9324", queue="jobs", allow_anonymous=True)
    node.add_bridge("orders", "jobs")
    print("serving", flush=True)
    signal.pause()
