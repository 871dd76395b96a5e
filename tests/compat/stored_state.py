"""Opens the released data directory and reads everything in it, with either version."""

import tarfile

from compat_support import FIXTURES, GATEWAY, start_peer

ARCHIVE = FIXTURES / "data-directory.tar.xz"
PEER = "released"


def unpack(ring):
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(ring.folder)


def open_directory(ring, programs):
    return start_peer(ring, programs, PEER, GATEWAY)


def receive_all(client, queue):
    """Receives and deletes the visible messages. Values that depend on the time are removed."""
    messages = []
    while batch := client.sqs("ReceiveMessage", queue, MaxNumberOfMessages=10,
                              AttributeNames=["All"],
                              MessageAttributeNames=["All"]).get("Messages"):
        for message in batch:
            client.sqs("DeleteMessage", queue, ReceiptHandle=message.pop("ReceiptHandle"))
            del message["Attributes"]["ApproximateFirstReceiveTimestamp"]
        messages += batch
    return messages if queue.endswith(".fifo") else sorted(messages, key=lambda m: m["Body"])


def read_state(client):
    """Consumes the messages that it reads."""
    names = sorted(url.rsplit("/", 1)[1] for url in client.sqs("ListQueues")["QueueUrls"])
    bridges = client.json("bridge", "list")
    for bridge in bridges["bridges"]:
        for transient in ("url", "joined", "problem"):
            bridge.pop(transient, None)
    return {
        "cluster_uuid": client.json("status")["cluster_uuid"],
        "groups": [client.json("access", group) for group in ("prices", "audit")],
        "deleted_group": client.json("access", "retired", status=1)["error"]["code"],
        **bridges,
        "queues": [{"name": name,
                    **client.sqs("GetQueueAttributes", name, AttributeNames=["All"]),
                    **client.sqs("ListQueueTags", name),
                    "messages": receive_all(client, name)} for name in names],
    }
