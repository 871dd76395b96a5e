"""Opens the data that a release stored and reads everything in it, with any version."""

import json
import tarfile
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

from compat_support import (FIRST_RELEASE, FIXTURES, GATEWAY, RELEASES, SEVENTH_RELEASE,
                            SIXTH_RELEASE, THIRD_RELEASE, TIMEOUT_S, is_at_least, load_fixture,
                            start_peer, temporary_ring)
from databases import Databases
from harness.clients.sqs import SqsClient

# "postgres" is a data directory with storage.json, and a dump of each of two pools.
# "backup" is what `canopy backup` has copied from an embedded store.
STORES = {FIRST_RELEASE: ["embedded"], **dict.fromkeys(RELEASES[1:], ["embedded", "postgres"]),
          SEVENTH_RELEASE: ["embedded", "postgres", "backup"]}
PEER = "released"
HOSTS = "hosts"  # beside the data directory; it has receivers' directories, named by group
TOPICS = "arn:aws:sns:us-east-1:000000000000"
WORKING_QUEUE = "working"
PHASES = ("flushed", "logged")
MESSAGE_GROUPS = [f"c{number:03}" for number in range(300)]
MANY_NAMES = [f"name-{number:02}" for number in range(34)]  # a catalog's first list holds 32


class StoredData:
    def __init__(self, release, store, ring, databases):
        self.release, self.store, self.ring, self.databases = release, store, ring, databases
        self.archive = FIXTURES / release / store / "data.tar.xz"

    @classmethod
    @contextmanager
    def unpacked(cls, release, store, rebooted=False):
        with ExitStack() as stack:
            databases = stack.enter_context(Databases()) if store == "postgres" else None
            data = cls(release, store, stack.enter_context(temporary_ring()), databases)
            with tarfile.open(data.archive) as archive:
                archive.extractall(data.ring.folder)
            # The release was killed, so its bridges report a loss if the machine has restarted.
            if (mark := data.ring.folder / PEER / "bridge-backlog").exists():
                boot = Path("/proc/sys/kernel/random/boot_id").read_text()
                flag = mark.read_text().split()[0]
                mark.write_text(f"{flag} an-earlier-boot\n" if rebooted else f"{flag} {boot}")
            if databases:
                databases.restore(data.ring.folder)
            yield data

    def load(self, name):
        return load_fixture(self.release, self.store, name)

    def start(self, programs, *arguments, before=()):
        """Without --storage: the daemon must find its database in storage.json."""
        prefix = [*(self.databases.prefix if self.databases else []), *before]
        client = start_peer(self.ring, programs, PEER, [*GATEWAY, *arguments], prefix)

        def is_available():
            report = self.ring.ask(client.daemon, "storage", "ls")
            return report and not any(row["problem"] for row in report["partitions"])

        if self.databases:
            self.ring.wait_for(is_available, TIMEOUT_S, "the partitions to be taken over")
        return client


def token_file(ring):
    """The token that may join the group "vault"."""
    path = ring.folder / "vault.token"
    path.touch(0o600)
    path.write_text("vault-token-0123456789abcdef")
    return path


def wait_for_message(ring, client, queue, text):
    def has_arrived():
        peeked = client.sqs("PeekMessage", queue, MaxNumberOfMessages=10).get("Messages", [])
        return any(text in message["Body"] for message in peeked)

    ring.wait_for(has_arrived, TIMEOUT_S, f"'{text}' in the queue {queue}")


def connect(client):
    """Requests to the gateway are much cheaper than starting the command for each."""
    return closing(SqsClient(client.daemon.queues_url(), TIMEOUT_S))


def receive_all(client, queue):
    """Receives and deletes the visible messages. Values that depend on the time are removed."""
    messages = []
    with connect(client) as sqs:
        while batch := sqs.receive(queue, AttributeNames=["All"], MessageAttributeNames=["All"]):
            deleted = sqs.delete(queue, batch)
            assert len(deleted) == len(batch), deleted
            messages += batch
    for message in messages:
        del message["ReceiptHandle"], message["Attributes"]["ApproximateFirstReceiveTimestamp"]
    # The sort is stable, so each message group keeps its order.
    fifo = queue.endswith(".fifo")
    return sorted(messages, key=lambda m: m["Attributes"]["MessageGroupId"] if fifo else m["Body"])


def read_queue(client, name):
    """The many messages of "customers*" have their own test."""
    with connect(client) as sqs:
        return {"name": name, **sqs.call("GetQueueAttributes", name, AttributeNames=["All"]),
                **sqs.call("ListQueueTags", name),
                "messages": [] if name.startswith("customers") else receive_all(client, name)}


def read_topics(client):
    return [{**client.sns("GetTopicAttributes", TopicArn=arn),
             **client.sns("ListTagsForResource", ResourceArn=arn),
             "subscriptions": [
                 client.sns("GetSubscriptionAttributes", SubscriptionArn=row["SubscriptionArn"])
                 if row["SubscriptionArn"].startswith("arn:") else row
                 for row in client.sns("ListSubscriptionsByTopic", TopicArn=arn)["Subscriptions"]]}
            for arn in sorted(topic["TopicArn"] for topic in client.sns("ListTopics")["Topics"])]


def read_durable_group(client, group):
    history = client.json("history", group)
    events = client.run("--json", "join", group, "--from", "earliest",
                        "--count", str(history["last"] - history["first"] + 1))
    return {"definition": client.json("access", group), "history": history,
            "messages": [event for event in map(json.loads, events.splitlines())
                         if event["event"] == "message"]}


def read_definitions(client, phase):
    """`create` with the stored settings changes nothing, and would fail if they differed."""
    group = f"recreated-{phase}"
    again = client.json("create", group, "--mode", "ordered", "--flow", "drop")
    return {"deletion": client.json("access", f"deleted-{phase}", status=1)["error"]["cause"],
            "access": client.json("call", "access", group),
            "existed": again["existed"], "not_applied": again.get("not_applied", [])}


def read_placement(client, queues):
    report = client.json("storage", "ls")
    return {"pools": report["pools"], "pins": report["pins"],
            "homes": {name: [f"{shard['pool']}/{shard['partition']}"
                             for shard in client.json("queue", "where", name)["shards"]]
                      for name in queues}}


def read_state(data, client):
    """Consumes the messages that it reads."""
    names = sorted(url.rsplit("/", 1)[1] for url in client.sqs("ListQueues")["QueueUrls"])
    bridges = client.json("bridge", "list")
    for bridge in bridges["bridges"]:
        for transient in ("url", "joined", "problem"):
            bridge.pop(transient, None)
    state = {
        "cluster_uuid": client.json("status")["cluster_uuid"],
        "groups": [client.json("access", group) for group in ("prices", "audit")],
        "deleted_group": client.json("access", "retired", status=1)["error"]["code"],
        **bridges,
        # The queue "late" gets a message at start-up, with a new id each time.
        "queues": [read_queue(client, name) for name in names if name != "late"],
    }
    if data.release != FIRST_RELEASE:
        state["topics"] = read_topics(client)
        state["durable_groups"] = [read_durable_group(client, group)
                                   for group in ("ledger", "ledger-flushed", "ledger-logged")]
        state["deleted_durable_groups"] = [
            client.json("history", f"closed-{phase}", status=1)["error"]["code"]
            for phase in PHASES]
    if is_at_least(data.release, THIRD_RELEASE):
        state["durable_groups"].append(read_durable_group(client, "sales"))
    if is_at_least(data.release, SIXTH_RELEASE):
        state["durable_groups"].append(read_durable_group(client, "trades"))
        state["definitions"] = [read_definitions(client, phase) for phase in PHASES]
        # A restricted group answers only after some seconds, and its list is never in a database.
        groups = ["releases", "replacing", *([] if data.databases else ["restricted"])]
        groups += ["many"] if is_at_least(data.release, SEVENTH_RELEASE) else []
        state["transfers"] = {group: client.json("file", "status", group)["transfers"]
                              for group in groups}
    if data.databases:
        state["placement"] = read_placement(client, names)
    return state
