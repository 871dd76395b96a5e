"""Fills a released daemon with one of everything that it can store.

Most functions run twice: in the phase "flushed", which ends with a clean shutdown, and in the phase
"logged", which ends with SIGKILL and so exists only in the log.
"""

import json

from compat_support import TIMEOUT_S
from databases import Databases
from received_files import KEEPING, hotfix_sends, make_version, receiver
from stored_state import (HOSTS, MANY_NAMES, MESSAGE_GROUPS, PEER, TOPICS, WORKING_QUEUE,
                          token_file, wait_for_message)

ATTRIBUTES = {"text": {"DataType": "String", "StringValue": "Grüße <&>"},
              "number": {"DataType": "Number", "StringValue": "12.5"},
              "bytes": {"DataType": "Binary", "BinaryValue": "AAH/"}}


def create_groups(client):
    client.run("create", "prices")
    client.run("create", "audit", "--mode", "ordered", "--allow-publish", "peer:auditor")
    client.run("create", "retired")
    client.run("delete", "retired")


def add_bridge(ring, client, group, *arguments):
    """A bridge that existed before a restart may not have joined its group again yet."""
    client.run("bridge", "add", group, *arguments)
    ring.wait_for(lambda: all(row["joined"] for row in client.json("bridge", "list")["bridges"]
                              if row["group"] == group), TIMEOUT_S, f"the bridge from {group}")


def send_and_receive(client, queue, body, visibility=43200):
    client.sqs("SendMessage", queue, MessageBody=body)
    (message,) = client.sqs("ReceiveMessage", queue, VisibilityTimeout=visibility)["Messages"]
    return message["ReceiptHandle"]


def fill_queues(ring, client, phase):
    """Makes one change of each kind and returns the receipt handles of messages in flight."""
    queue = f"jobs-{phase}"
    redrive = {"deadLetterTargetArn": "arn:aws:sqs:us-east-1:000000000000:dead",
               "maxReceiveCount": 1}
    for name in ("dead", "feed", "removed", queue):
        client.sqs("CreateQueue", QueueName=name)
    client.sqs("DeleteQueue", "removed")
    client.sqs("SetQueueAttributes", queue, Attributes={"RedrivePolicy": json.dumps(redrive)})
    client.sqs("TagQueue", queue, Tags={"phase": phase})
    client.sqs("AddPermission", queue, Label="partner", AWSAccountIds=["111122223333"],
               Actions=["SendMessage"])
    client.sqs("SendMessage", queue, MessageBody="purged")
    client.sqs("PurgeQueue", queue)
    client.sqs("DeleteMessage", queue, ReceiptHandle=send_and_receive(client, queue, "deleted"))
    send_and_receive(client, queue, f"dead letter {phase}", visibility=0)
    client.sqs("ReceiveMessage", queue)
    wait_for_message(ring, client, "dead", f"dead letter {phase}")
    handle = send_and_receive(client, queue, "in flight")
    client.sqs("SendMessage", queue, MessageBody="delayed", DelaySeconds=900)
    client.sqs("SendMessage", queue, MessageBody="visible", MessageAttributes=ATTRIBUTES)

    held = f"held-{phase}.fifo"
    for name in ("orders.fifo", held):
        client.sqs("CreateQueue", QueueName=name,
                   Attributes={"FifoQueue": "true", "ContentBasedDeduplication": "true"})
    for body in ("in flight", "visible"):
        client.sqs("SendMessage", held, MessageBody=body, MessageGroupId="customer")
    (in_flight,) = client.sqs("ReceiveMessage", held, VisibilityTimeout=43200)["Messages"]
    client.run("queue", "send", "orders.fifo", "-", "--lines", "--group", "customer",
               stdin=f"{phase} 1\n{phase} 2\n")

    add_bridge(ring, client, "prices", "feed")
    client.run("publish", "prices", phase, "--header", "source=test")
    wait_for_message(ring, client, "feed", phase)
    return {queue: handle, held: in_flight["ReceiptHandle"]}


def fill_topics(ring, client, phase):
    for name in (f"paid-{phase}", f"envelopes-{phase}", "late"):
        client.run("queue", "create", name)
    topic = client.sns("CreateTopic", Name=f"news-{phase}", Attributes={"DisplayName": "Grüße"},
                       Tags=[{"Key": "phase", "Value": phase}])["TopicArn"]
    client.sns("AddPermission", TopicArn=topic, Label="partner", AWSAccountId=["111122223333"],
               ActionName=["Publish"])
    client.run("topic", "subscribe", topic, "sqs", f"paid-{phase}", "--raw",
               "--filter", '{"kind": ["paid"]}')
    client.run("topic", "subscribe", topic, "sqs", f"envelopes-{phase}")
    client.sns("Subscribe", TopicArn=topic, Protocol="email", Endpoint="nobody@example.invalid")
    ended = client.sns("Subscribe", TopicArn=topic, Protocol="sqs", Endpoint="late")
    client.sns("Unsubscribe", **ended)
    for kind in ("open", "paid"):
        client.run("topic", "publish", topic, f"{kind} {phase}", "--attribute", f"kind={kind}")
    for queue in (f"paid-{phase}", f"envelopes-{phase}"):
        wait_for_message(ring, client, queue, f"paid {phase}")
    client.run("topic", "create", "removed")
    client.run("topic", "rm", "removed")

    client.sqs("CreateQueue", QueueName="payments.fifo", Attributes={"FifoQueue": "true"})
    client.sns("CreateTopic", Name="payments.fifo", Attributes={"FifoTopic": "true"})
    client.run("topic", "subscribe", "payments.fifo", "sqs", "payments.fifo", "--raw")
    client.sns("Publish", TopicArn=f"{TOPICS}:payments.fifo", Message=phase,
               MessageGroupId="customer", MessageDeduplicationId=phase)
    wait_for_message(ring, client, "payments.fifo", phase)

    for name in ("relayed", "waiting"):
        client.run("topic", "create", name)
    client.run("queue", "create", "relayed")
    client.run("topic", "subscribe", "relayed", "sqs", "relayed", "--raw")
    client.run("topic", "subscribe", "waiting", "sqs", "late", "--raw")
    client.run("create", "alerts", "--mode", "ordered")
    add_bridge(ring, client, "alerts", "topic:relayed")
    client.run("publish", "alerts", phase)
    wait_for_message(ring, client, "relayed", phase)


def leave_undelivered_job(client):
    client.sns("ManageService", Task="StopWorker")
    client.run("topic", "publish", "waiting", "undelivered")


def fill_durable_groups(client, phase):
    for group in ("ledger", f"ledger-{phase}", f"closed-{phase}"):
        client.run("create", group, "--mode", "durable", "--max-age", "30d", "--max-size", "1MiB")
        client.run("publish", group, "--lines", "--header", f"phase={phase}",
                   stdin=f"{phase} 1\n{phase} 2\n")
    client.run("delete", f"closed-{phase}")
    for consumer in ("billing", phase, "forgotten"):
        client.run("join", "ledger", "--consumer", consumer, "--from", "earliest", "--count", "1")
    client.run("history", "ledger", "--forget", "forgotten")


def start_restricted_bridge(ring, client):
    """The bridge works only while the daemon has the token, so it can be left behind its group."""
    client.run("create", "vault", "--mode", "durable", "--allow-join", f"token:{token_file(ring)}")
    client.run("queue", "create", "vault.fifo", "--fifo")
    client.run("publish", "vault", "before the bridge")
    client.run("bridge", "add", "vault", "vault.fifo")
    client.run("publish", "vault", "bridged")
    wait_for_message(ring, client, "vault.fifo", "bridged")


def fill_shards(client, phase):
    shards = {"NumberOfShards": "3"}
    client.sqs("CreateQueue", QueueName="sharded", Attributes=shards)
    client.sqs("CreateQueue", QueueName="sharded.fifo", Attributes={
        **shards, "FifoQueue": "true", "ContentBasedDeduplication": "true",
        "DeduplicationScope": "messageGroup"})
    for number in range(4):
        client.sqs("SendMessage", "sharded", MessageBody=f"{phase} {number}")
        client.sqs("SendMessage", "sharded.fifo", MessageBody=phase, MessageGroupId=f"g{number}")


def fill_subjects(ring, client, phase):
    """Each phase adds an epoch. The first message is purged, which leaves its publish id."""
    client.run("create", "sales", "--mode", "durable", "--subjects", "sales.>")
    client.run("queue", "create", "sales-eu")
    client.run("bridge", "add", "sales", "sales-eu", "--filter", "sales.eu")
    for region in ("us", "eu"):
        client.run("publish", f"sales.{region}", f"{region} {phase}", "--id", f"{region}-{phase}")
    client.run("publish", "sales", "--lines", "--id", phase, stdin=f"{phase} 1\n{phase} 2\n")
    wait_for_message(ring, client, "sales-eu", phase)
    client.run("purge", "sales", "--before", "2")
    client.run("retention", "sales", "--max-age", "40d" if phase == "flushed" else "50d")


def fill_message_groups(client, phase):
    client.sqs("CreateQueue", QueueName="customers")
    client.sqs("CreateQueue", QueueName="customers.fifo",
               Attributes={"FifoQueue": "true", "ContentBasedDeduplication": "true"})
    for queue in ("customers", "customers.fifo"):
        for first in range(0, len(MESSAGE_GROUPS), 10):
            client.sqs("SendMessageBatch", queue, Entries=[
                {"Id": group, "MessageGroupId": group, "MessageBody": f"{group} {phase}"}
                for group in MESSAGE_GROUPS[first:first + 10]])


def fill_keys_and_filters(ring, client, phase):
    """Adds a bridge that takes keys as message groups, and consumers with and without a filter."""
    client.run("create", "trades", "--mode", "durable", "--subjects", "trades.>")
    client.run("queue", "create", "trades.fifo", "--fifo")
    add_bridge(ring, client, "trades", "trades.fifo", "--filter", "trades.eu", "--by-key")
    for region in ("us", "eu"):
        client.run("publish", f"trades.{region}", f"{region} {phase}", "--key", f"key-{phase}")
    wait_for_message(ring, client, "trades.fifo", f"eu {phase}")
    join = ("join", "trades", "--from", "earliest", "--count", "1", "--consumer")
    client.run(*join, f"eu-{phase}", "--filter", "trades.eu")
    client.run(*join, f"all-{phase}")


def fill_definitions(client, phase):
    """Leaves a deleted group, and one that was created again with other settings."""
    for group in (f"deleted-{phase}", f"recreated-{phase}"):
        client.run("create", group, "--allow-publish", "peer:former")
        client.run("delete", group)
    client.run("create", f"recreated-{phase}", "--mode", "ordered", "--flow", "drop")
    client.run("access", f"recreated-{phase}", "--allow-join", "peer:reader")


def fill_releases(ring, client):
    """Stores a list of transfers with a hotfix, and a restricted group's with a withdrawal."""
    hosts, sends = ring.folder / HOSTS, hotfix_sends(ring.folder)
    hosts.mkdir()
    with receiver(client, "releases", hosts / "releases", *KEEPING):
        for words, _ in sends:
            client.run("file", "send", "releases", *words)
    client.run("create", "restricted", "--allow-publish", f"peer:{PEER}")
    with receiver(client, "restricted", ring.folder / "restricted", *KEEPING):
        client.run("file", "send", "restricted", *sends[0][0])
        client.run("file", "withdraw", "restricted", "tree")


def send_many_names(ring, client):
    """Stores a list of transfers that is too long for the first field of its announcement."""
    with receiver(client, "many", ring.folder / HOSTS / "many"):
        for name in MANY_NAMES:
            (ring.folder / name).write_text(name)
            client.run("file", "send", "many", ring.folder / name)


def replace_original(ring, client):
    """Stores a list whose only transfer has replaced a directory that the host had before."""
    into = ring.folder / HOSTS / "replacing"
    (into / "tree").mkdir(parents=True)
    (into / "tree/own").write_text("original")
    with receiver(client, "replacing", into, *KEEPING):
        client.run("file", "send", "replacing", make_version(ring.folder, 2), "--replace")


def hold_messages(client):
    """An orderly stop stores these receives. Returns the handles of "held" and "returned"."""
    client.sqs("CreateQueue", QueueName=WORKING_QUEUE)
    send_and_receive(client, WORKING_QUEUE, "held", visibility=0)
    (again,) = client.sqs("ReceiveMessage", WORKING_QUEUE, VisibilityTimeout=43200)["Messages"]
    return again["ReceiptHandle"], send_and_receive(client, WORKING_QUEUE, "returned")


def attach_pools(client):
    """Leaves one queue in the embedded store, and migrates another with a message in flight."""
    for name in ("embedded", "migrated"):
        client.sqs("CreateQueue", QueueName=name)
    handle = send_and_receive(client, "migrated", "in flight")
    for name in ("embedded", "migrated"):
        client.sqs("SendMessage", name, MessageBody="visible")
    client.run("storage", "attach", Databases.URLS["default"], "--partitions", "2",
               "--storage-allow-unreplicated")
    client.run("storage", "add", "big", Databases.URLS["big"], "--partitions", "2",
               "--weight", "0", "--zone", "west")
    client.run("storage", "pin", "111122223333", "big")
    client.run("queue", "migrate", "migrated", "--to", "big")
    return {"migrated": handle}


def switch_pools(client):
    """Everything that is created afterwards goes to the second pool."""
    client.run("storage", "weight", "big", "3")
    client.run("storage", "weight", "default", "0")
    client.run("queue", "migrate", "orders.fifo", "--to", "big")
