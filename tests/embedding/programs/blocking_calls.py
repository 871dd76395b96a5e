"""`blocking_calls.py PORT` prints the name of each call that then blocks, and "interrupted" when
SIGINT has ended it. Something that never answers must be listening on the port."""

import asyncio
import os
import signal
import sys

import canopy_p2p as canopy

# A background job of a shell starts with SIGINT ignored.
signal.signal(signal.SIGINT, signal.default_int_handler)

node = canopy.Node(flow_wait_timeout="1h")
quiet = node.subscribe("quiet")
other = canopy.Node(join=node.address, flow_wait_timeout="1h")
stuck = other.subscribe("stuck", flow="wait", prefetch=1)
busy = node.subscribe("busy", requests=1)


def fill():
    while True:
        node.publish("stuck", bytes(1 << 20))


CALLS = {
    "open": lambda: canopy.Node(join=f"127.0.0.1:{sys.argv[1]}", timeout=None),
    "receive": quiet.receive,
    "receive_async": lambda: asyncio.run(quiet.receive_async()),
    "request": lambda: node.request("busy", timeout=600),
    "send_files": lambda: node.send_files("files", __file__),
    "receive_files": lambda: list(node.receive_files("others", "into")),
    "publish": fill,
    "flush": node.flush,
    "close": lambda: node.close(None),
}

for name, call in CALLS.items():
    try:
        print(name, flush=True)
        call()
        sys.exit(f"{name} has returned")
    except KeyboardInterrupt:
        print("interrupted", flush=True)
os._exit(0)  # the node is still closing
