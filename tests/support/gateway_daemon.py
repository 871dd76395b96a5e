"""Starts canopyd with a gateway in a folder of its own, and asks it in AWS JSON."""

import http.client
import json
import os
import pathlib
import subprocess

from harness.clients.sqs import ACCOUNT
from harness.paths import BIN
from support.daemon import Daemon
from support.waiting import DEADLINE_S, eventually


class Failed(Exception):
    """An answer that is an error of the API."""

    def __init__(self, status, code, message):
        super().__init__(f"{status} {code}: {message}")
        self.status = status
        self.code = code


class Connection:
    """One connection of a client. Not thread-safe."""

    def __init__(self, port, host="127.0.0.1"):
        self.http = http.client.HTTPConnection(host, port, timeout=DEADLINE_S)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.http.close()

    def get(self, path, **headers):
        self.http.request("GET", path, headers=headers)
        answer = self.http.getresponse()
        return answer.status, answer.read().decode()

    def call(self, action, **members):
        self.http.request("POST", "/", json.dumps(members), {
            "X-Amz-Target": f"AmazonSQS.{action}", "Content-Type": "application/x-amz-json-1.0"})
        answer = self.http.getresponse()
        body = json.loads(answer.read() or b"{}")
        if answer.status != 200:
            raise Failed(answer.status, body.get("__type", "").split("#")[-1],
                         body.get("message", ""))
        return body

    def send(self, queue, body, **more):
        return self.call("SendMessage", QueueUrl=url_of(queue), MessageBody=body, **more)

    def receive(self, queue, **more):
        """Up to ten messages."""
        return self.call("ReceiveMessage", QueueUrl=url_of(queue), MaxNumberOfMessages=10,
                         **more).get("Messages", [])

    def delete(self, queue, message):
        self.call("DeleteMessage", QueueUrl=url_of(queue), ReceiptHandle=message["ReceiptHandle"])

    def take_all(self, queue):
        """The bodies of all visible messages, in the order in which they come."""
        bodies = []
        while messages := self.receive(queue, VisibilityTimeout=600):
            bodies += [message["Body"] for message in messages]
            self.call("DeleteMessageBatch", QueueUrl=url_of(queue), Entries=[
                {"Id": str(i), "ReceiptHandle": message["ReceiptHandle"]}
                for i, message in enumerate(messages)])
        return bodies


def url_of(queue):
    return f"http://localhost/{ACCOUNT}/{queue}"


class Gateway(Daemon):
    """canopyd with its files in `folder`; its data, too, unless `data` is another directory or
    False: then it has none."""

    def __init__(self, folder, *arguments, data=True, prefix=(), name="a", environment=None):
        folder = pathlib.Path(folder)
        self.environment = {} if environment is None else environment
        super().__init__(name, folder, before=prefix, error_log=folder / f"{name}.err")
        if data is not True:
            self.data = data
        if data:
            self.command += ["--data", str(self.data)]
        self.command += [str(argument) for argument in arguments]
        if "--gateway" not in arguments:
            self.command += ["--gateway", "127.0.0.1:0"]
        if "--credentials" not in arguments:
            self.command += ["--allow-anonymous"]
        self.log = folder / f"{name}.out"
        self.url = None
        self.port = None

    def launch(self):
        # The keys of whoever runs the tests are not the daemon's.
        self.options["env"] = {name: value for name, value in os.environ.items()
                               if not name.startswith(("AWS_", "CANOPY_"))} | self.environment
        self.log.write_bytes(b"")
        super().start()

    def start(self):
        self.launch()
        if not eventually(lambda: self.find_url() or not self.is_running()):
            raise AssertionError(f"not up: {self.errors()}")
        if self.url is None:
            raise AssertionError(f"ended with {self.process.returncode}: {self.errors()}")

    def find_url(self):
        self.url = self.announced("queues at") or None
        self.port = self.url and int(self.url.rpartition(":")[2])
        return self.url is not None

    def run(self):
        """For daemons that end by themselves: their status."""
        self.launch()
        return self.wait()

    def close(self):
        self.kill()

    def restart(self):
        self.kill()
        self.start()

    def connect(self):
        return Connection(self.port)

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


if os.environ.get("CANOPY_TEST_POSTGRES"):
    from support.postgres_owner import with_separate_owner
    Gateway = with_separate_owner(Gateway)


def check_store(directory, *more):
    """What canopyd --check-store says: status and output."""
    result = subprocess.run([BIN / "canopyd", "--check-store", directory, *more],
                            capture_output=True, text=True, timeout=DEADLINE_S, check=False)
    return result.returncode, result.stdout + result.stderr
