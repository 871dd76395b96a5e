"""Regenerates tests/data/compat with the programs of the release.

The daemon writes its data 75 years ahead. The clock of the queues never goes back, so a daemon
that opens the data continues from then: no retention period, delay or timeout has passed.
"""

import argparse
import json
import tarfile
from pathlib import Path

from command_line import list_flags, list_json_fields
from compat_support import FIXTURES, GATEWAY, TIMEOUT_S, run, start_peer, temporary_ring
from stored_state import ARCHIVE, PEER, open_directory, read_state, unpack

# libfaketime cannot be used: it also shifts the daemon's boot-clock timers, which then fail.
FUTURE_CLOCK = """
#include <chrono>
#include <ctime>
using namespace std::chrono;
system_clock::time_point system_clock::now() noexcept {
  timespec real;
  clock_gettime(CLOCK_REALTIME, &real);
  return time_point(seconds(real.tv_sec) + nanoseconds(real.tv_nsec) + hours(75 * 365 * 24));
}
"""
ATTRIBUTES = {"text": {"DataType": "String", "StringValue": "Grüße <&>"},
              "number": {"DataType": "Number", "StringValue": "12.5"},
              "bytes": {"DataType": "Binary", "BinaryValue": "AAH/"}}


def create_groups(client):
    client.run("create", "prices")
    client.run("create", "audit", "--mode", "ordered", "--allow-publish", "peer:auditor")
    client.run("create", "retired")
    client.run("delete", "retired")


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

    def bridged():
        return phase in client.run("queue", "peek", "feed")

    client.run("bridge", "add", "prices", "feed")
    client.run("publish", "prices", phase, "--header", "source=test")
    ring.wait_for(bridged, TIMEOUT_S, "the bridge to deliver")
    return {queue: handle, held: in_flight["ReceiptHandle"]}


def write_archive(programs):
    with temporary_ring() as ring:
        library = ring.folder / "future_clock.so"
        run("g++", "-shared", "-fPIC", "-xc++", "-", "-o", library, stdin=FUTURE_CLOCK)
        future = ["env", f"LD_PRELOAD={library}"]
        client = start_peer(ring, programs, PEER, GATEWAY, future)
        create_groups(client)
        handles = fill_queues(ring, client, "flushed")
        # A clean shutdown flushes the store. After the kill, the second phase is only in the log.
        assert not ring.stop()
        ring.daemons.clear()
        client = start_peer(ring, programs, PEER, GATEWAY, future)
        handles |= fill_queues(ring, client, "logged")
        client.daemon.process.kill()
        client.daemon.process.wait()
        with tarfile.open(ARCHIVE, "w:xz") as archive:
            archive.add(ring.folder / PEER, PEER,
                        filter=lambda entry: None if "/LOG" in entry.name else entry)
    return handles


def save(name, value):
    (FIXTURES / name).write_text(json.dumps(value, indent=1) + "\n")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path, help="directory with the release's four programs")
    programs = parser.parse_args().programs.resolve()
    save("receipt-handles.json", write_archive(programs))
    with temporary_ring() as ring:
        unpack(ring)
        save("stored-state.json", read_state(open_directory(ring, programs)))
    flags = {}
    for program in ("canopyd", "canopy", "canopy-sim", "canopy-bench"):
        flags |= list_flags(programs, program)
    save("flags.json", flags)
    save("json-fields.json", list_json_fields(programs))


if __name__ == "__main__":
    main()
