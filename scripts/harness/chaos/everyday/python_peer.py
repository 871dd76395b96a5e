"""A peer that uses the Python package: python_peer.py SEED publish|join NAME [GROUP].

`join` prints events like `canopy join --json`. `publish` reads a batch of messages from each line,
and answers with a line.
"""

import base64
import json
import signal
import sys

import canopy_p2p as canopy


def emit(**fields: object) -> None:
    print(json.dumps(fields), flush=True)


def publish(node: canopy.Node) -> None:
    for line in sys.stdin:
        batch = json.loads(line)
        try:
            for message in batch["messages"]:
                node.publish(batch["subject"], base64.b64decode(message["payload_base64"]),
                             message["headers"], require_storage=batch["require_storage"])
            node.flush()
            emit()
        except canopy.Error as error:
            node.take_failures()  # Otherwise every later flush raises the same error.
            emit(error=str(error))


def join(node: canopy.Node, group: str) -> None:
    with node.subscribe(group, flow="wait",
                        on_loss=lambda lost: emit(event="lost", count=lost.count)) as messages:
        emit(event="joined")
        for message in messages:
            emit(event="message", payload_base64=base64.b64encode(message.data).decode(),
                 headers=[{"key": key, "value": value} for key, value in message.headers.items()])


def main(seed: str, verb: str, name: str, group: str = "") -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    with canopy.Node(join=seed, name=name, listen="127.0.0.1:0") as node:
        if verb == "join":
            join(node, group)
        else:
            publish(node)


if __name__ == "__main__":
    main(*sys.argv[1:])
