"""Test cases with several gateways in one ring, with or without PostgreSQL."""

import itertools
import json
import subprocess
import unittest

from harness.clients.sqs import ACCOUNT
from harness.cluster.postgres import Cluster
from harness.paths import temporary_folder
from support.gateway_daemon import DEADLINE_S, Daemon, Failed, eventually, url_of


def arn_of(queue):
    return f"arn:aws:sqs:us-east-1:{ACCOUNT}:{queue}"


def redrive_to(queue):
    return json.dumps({"deadLetterTargetArn": arn_of(queue), "maxReceiveCount": 1})


class Gateway(Daemon):
    def cli(self, *words, status=0):
        result = subprocess.run(self.client(*words), capture_output=True, text=True,
                                timeout=DEADLINE_S, check=False)
        assert result.returncode == status, f"{words}: {result}"
        return result.stderr if status else result.stdout

    def query(self, *words):
        return json.loads(self.cli("--json", *words))

    def call(self, action, queue=None, **members):
        with self.connect() as connection:
            return connection.call(action, **({"QueueUrl": url_of(queue)} if queue else {}),
                                   **members)

    def error_of(self, action, queue=None, **members):
        try:
            self.call(action, queue, **members)
        except Failed as failure:
            return failure.code
        return None

    def create(self, queue, **attributes):
        if queue.endswith(".fifo"):
            attributes |= {"FifoQueue": "true", "ContentBasedDeduplication": "true"}
        self.call("CreateQueue", QueueName=queue, Attributes=attributes)

    def send(self, queue, body, **members):
        if queue.endswith(".fifo"):
            members.setdefault("MessageGroupId", "g")
        return self.call("SendMessage", queue, MessageBody=body, **members)

    def receive(self, queue, **members):
        return self.call("ReceiveMessage", queue, **members).get("Messages", [])

    def take_all(self, queue):
        with self.connect() as connection:
            return connection.take_all(queue)

    def depth(self, queue):
        name = "ApproximateNumberOfMessages"
        found = self.call("GetQueueAttributes", queue, AttributeNames=[name])
        return int(found["Attributes"][name])

    def names(self):
        return [url.split("/")[-1] for url in self.call("ListQueues").get("QueueUrls", [])]

    def where(self, queue):
        return self.query("queue", "where", queue)

    def is_ready(self):
        with self.connect() as connection:
            return connection.get("/health")[0] == 200


class RingCase(unittest.TestCase):
    arguments = ["--queue-scope", "ring"]

    def setUp(self):
        self.folder = self.enterContext(temporary_folder())
        self.gateways = {}

    def start(self, name, *more, data=False, arguments=None):
        seeds = [other.peer_address() for other in self.gateways.values() if other.is_running()]
        gateway = Gateway(self.folder, *(self.arguments if arguments is None else arguments), *more,
                          *(["--join", seeds[0]] if seeds else []), name=name, data=data)
        self.gateways[name] = self.enterContext(gateway)
        # A gateway with local queues serves them before its peer is in the ring.
        self.wait(lambda: gateway.is_ready() and gateway.query("status")["state"] == "active")
        return gateway

    def wait(self, condition):
        if not eventually(condition):
            self.fail("timed out\n" + "\n".join(one.errors()[-3000:]
                                                for one in self.gateways.values()))


class PostgresCase(RingCase):
    """Each test has a database of its own on a shared server."""
    standbys = 0
    numbers = itertools.count()

    @classmethod
    def setUpClass(cls):
        cls.cluster = cls.enterClassContext(Cluster(cls.standbys))

    def setUp(self):
        super().setUp()
        self.database = self.new_database()
        self.arguments = [*self.cluster.storage_arguments(self.database), "--storage-partitions", 4]

    def new_database(self):
        name = f"test{next(self.numbers)}"
        self.cluster.create_database(name)
        return name

    def sql(self, statements):
        return self.cluster.sql(statements, self.database).strip()

    def start_pair(self):
        """Two gateways with two partitions each."""
        a, b = self.start("a"), self.start("b")
        self.wait_for_owners(a, "aabb")
        return a, b

    def wait_for_owners(self, gateway, owners, pool="default"):
        self.wait(lambda: sorted(row["owner"] for row in gateway.query("storage", "ls")[
            "partitions"] if row["pool"] == pool and not row["problem"]) == list(owners))

    def queue_of(self, owner, suffix="", **attributes):
        """Creates a queue that the named gateway owns."""
        gateway = self.gateways[owner]
        for name in (f"q{number}{suffix}" for number in self.numbers):
            gateway.create(name, **attributes)
            if gateway.where(name)["owner"] == owner:
                return name
            gateway.call("DeleteQueue", name)
