"""Starts a ring of canopyd processes on the loopback and keeps it up until told to stop.

scripts/run builds the programs and calls this. Every daemon keeps its data, its control socket and
its log in one temporary folder, which also holds the ring's secret and is removed at the end.
"""

import argparse
import json
import os
import pathlib
import secrets
import shlex
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

from harness.clients.sns import SnsClient
from harness.clients.sqs import ACCOUNT, SqsClient
from harness.cluster.daemon import ANY_PORT, Daemon
from harness.cluster.ring import STOP_TIMEOUT_S, UP_TIMEOUT_S, Ring
from harness.command import stop_on
from harness.errors import Failure, Stopped
from harness.process import Words

DELIVERY_TIMEOUT_S = 20
# sockaddr_un has room for this many bytes, the final zero included.
SOCKET_PATH_MAX = 108

GATEWAY_PORT = 9324
CONSOLE_PORT = 7480
NATS_PORT = 4222

STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


class SecretRing(Ring):
    """A ring that admits only the peers that have its newly generated secret."""

    def __init__(self, programs: pathlib.Path, folder: pathlib.Path) -> None:
        super().__init__(programs, folder)
        self.secret_file = folder / "cluster.secret"
        self.secret_file.touch(mode=0o600)
        self.secret_file.write_text(f"{secrets.token_urlsafe(32)}\n", encoding="ascii")

    def launch(self, name: str, arguments: Words, listen: str = ANY_PORT,
               before: Words = ()) -> Daemon:
        return super().launch(name, ["--secret-file", self.secret_file, *arguments], listen, before)


def show_once(ring):
    """Joins a group through the last daemon, publishes through the first, shows what arrives."""
    member, publisher = ring.daemons[-1], ring.daemons[0]
    group, text = "demo", f"hello from {publisher.name}"
    print(f"{member.name} joins the group {group}, {publisher.name} publishes into it")
    notices = ring.folder / "join.log"
    with notices.open("w") as errors:
        join = subprocess.Popen(
            member.client("join", group, "--count", "1", "--timeout", str(DELIVERY_TIMEOUT_S)),
            stdout=subprocess.PIPE, stderr=errors, text=True)
    try:
        # `canopy groups` already lists the member while its join is still on the way to the root.
        ring.wait_for(lambda: join.poll() is not None or f"joined {group}" in notices.read_text(),
                      DELIVERY_TIMEOUT_S, f"{member.name} to become a member of {group}")
        publish = subprocess.run(publisher.client("publish", group, text),
                                 capture_output=True, text=True, timeout=DELIVERY_TIMEOUT_S,
                                 check=False)
        if publish.returncode != 0:
            raise Failure(f"publishing failed: {publish.stderr.strip()}")
        arrived, _ = join.communicate(timeout=DELIVERY_TIMEOUT_S + UP_TIMEOUT_S)
    except subprocess.TimeoutExpired as expired:
        raise Failure(f"timed out: {' '.join(map(str, expired.cmd))}") from expired
    finally:
        if join.poll() is None:
            join.kill()
            join.wait()
    if join.returncode != 0 or text not in arrived:
        raise Failure(f"the message did not arrive: {notices.read_text()}{member.log_tail()}")
    print(f"{member.name} received: {arrived.strip()}")


def show_queue_once(ring):
    """Sends a message to a queue, receives and deletes it."""
    client = SqsClient(ring.daemons[0].queues_url())
    queue = client.create_queue("demo")
    text = "hello from the queue"
    print(f"a message is sent to the queue {queue}")
    client.call("SendMessage", "demo", MessageBody=text)
    bodies = [message["Body"] for message in client.take("demo", wait_s=5)]
    if bodies != [text]:
        raise Failure(f"the queue gave {bodies} instead of what was sent to it")
    print(f"and received from it: {bodies[0]}")


def show_topic_once(ring):
    """Subscribes a queue to a topic, publishes a message and receives it from the queue."""
    client = SnsClient(ring.daemons[0].queues_url())
    topic = client.create_topic("news")
    client.subscribe_new_queue(topic, "inbox", raw=False)
    text = "hello from the topic"
    print(f"a message is published to the topic {topic}")
    client.sns("Publish", TopicArn=topic, Message=text)
    texts = [json.loads(message["Body"])["Message"] for message in client.take("inbox", wait_s=20)]
    if texts != [text]:
        raise Failure(f"the subscribed queue gave {texts} instead of what was published")
    print(f"and delivered to a subscribed queue: {text}")


def gateway_address(port=GATEWAY_PORT):
    """The usual port if nobody has it."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError:
            print(f"port {port} is in use, so the ring takes another one", flush=True)
            return "127.0.0.1:0"
    return f"127.0.0.1:{port}"


def explain(ring, program):
    first, last = (shlex.join([program, "--control", str(daemon.control)])
                   for daemon in (ring.daemons[0], ring.daemons[-1]))
    newcomer = shlex.join([f"{program}d", "--name", "extra", "--listen", ANY_PORT,
                           "--control", str(ring.folder / "extra.sock"),
                           "--join", ring.daemons[0].address,
                           "--secret-file", str(ring.secret_file)])
    print(f"""
A ring of {len(ring.daemons)} peers is up; logs are in {ring.folder}.

Join a group in another terminal, and leave it with Ctrl-C:
  {last} join demo

Publish into it from a third:
  {first} publish demo 'hello'

Inspect the cluster:
  {first} ring
  {first} tree demo

Add a peer:
  {newcomer}""")


def explain_gateway(daemon):
    url = daemon.queues_url()
    queue = f"{url}/{ACCOUNT}/demo"
    print(f"""
The web console is at {daemon.console_url()}

NATS clients connect to {daemon.nats_url()}

Queues are at {url}, for any AWS SDK (any keys, any region), or the AWS CLI:
  export AWS_ACCESS_KEY_ID=x AWS_SECRET_ACCESS_KEY=x AWS_DEFAULT_REGION=us-east-1
  aws --endpoint-url {url} sqs create-queue --queue-name demo
  aws --endpoint-url {url} sqs send-message --queue-url {queue} --message-body hello
  aws --endpoint-url {url} sqs receive-message --queue-url {queue}""")


def stay(ring):
    """Until a signal; tells of daemons that end meanwhile, which the others must survive."""
    ended = set()
    while len(ended) < len(ring.daemons):
        for daemon in ring.daemons:
            if daemon not in ended and not daemon.is_running():
                ended.add(daemon)
                print(daemon.failure(f"ended with status {daemon.process.returncode}"), flush=True)
        time.sleep(0.2)
    raise Failure("no daemon is left")


def run(args, ring_type, show_queue):
    program = os.path.relpath(args.bin / "canopy", args.start_folder)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="canopy-"))
    ring = ring_type(args.bin, folder)
    try:
        longest = folder / f"peer-{args.peers}.sock"
        if len(os.fsencode(longest)) >= SOCKET_PATH_MAX:
            raise Failure(f"{longest} is too long for a socket: set TMPDIR to a shorter folder")
        gateway = None
        if not args.groups_only:
            gateway = "127.0.0.1:0" if args.once else gateway_address()
            ring.console = None if args.once else gateway_address(CONSOLE_PORT)
            ring.nats = None if args.once else gateway_address(NATS_PORT)
        print(f"starting {args.peers} daemon{'s' if args.peers > 1 else ''}", flush=True)
        ring.start(args.peers, gateway)
        if args.once:
            show_once(ring)
            if gateway:
                show_queue(ring)
                show_topic_once(ring)
        else:
            explain(ring, program)
            if gateway:
                explain_gateway(ring.daemons[0])
            print("\nCtrl-C here stops the ring.", flush=True)
            stay(ring)
    finally:
        for number in STOP_SIGNALS:
            signal.signal(number, signal.SIG_IGN)
        print("stopping", flush=True)
        stubborn = ring.stop()
        shutil.rmtree(folder, ignore_errors=True)
    if stubborn:
        raise Failure(f"killed after {STOP_TIMEOUT_S} s for ignoring SIGTERM: "
                      f"{', '.join(stubborn)}")


def main(ring_type=SecretRing, show_queue=show_queue_once, peers=5):
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--bin", type=pathlib.Path, required=True, help="folder of the programs")
    parser.add_argument("--from", dest="start_folder", default=".",
                        help="folder that printed commands are relative to")
    parser.add_argument("--peers", type=int, default=peers)
    parser.add_argument("--once", action="store_true")
    parser.add_argument("--groups-only", action="store_true")
    args = parser.parse_args()
    args.bin = args.bin.resolve()
    stop_on(*STOP_SIGNALS)
    try:
        run(args, ring_type, show_queue)
    except Stopped:
        # That is how a ring in the foreground is meant to end, but a demonstration was cut short.
        return 1 if args.once else 0
    except Failure as failure:
        print(f"run: {failure}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
