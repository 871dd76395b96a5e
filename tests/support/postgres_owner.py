"""Puts a test's gateway on PostgreSQL, with a second gateway that owns all of its queues."""

import contextlib
import http.client
import os
import ssl
import uuid

from harness.cluster.postgres import psql
from harness.waiting import wait_until

# The URL of a database on a server where the tests may create more databases.
SERVER_URL = os.environ.get("CANOPY_TEST_POSTGRES")


def without(command, *options):
    """Removes options together with their values."""
    return [word for previous, word in zip(["", *command], command)
            if word not in options and previous not in options]


def database_of(daemon):
    """A database takes the place of the data directory. Without one, each start gets a new one."""
    record = daemon.log.with_suffix(".database")
    if daemon.data and record.exists():
        return record.read_text()
    name = f"test_{uuid.uuid4().hex}"
    psql(SERVER_URL, f"create database {name}")
    url = f"{SERVER_URL.rpartition('/')[0]}/{name}"
    if daemon.data:
        record.write_text(url)
    return url


def is_ready(daemon):
    if daemon.process.poll() is not None:
        raise AssertionError(f"exited with {daemon.process.returncode}: {daemon.errors()}")
    connection = http.client.HTTPConnection("127.0.0.1", daemon.port, timeout=10)
    if daemon.url.startswith("https:"):
        certificate = daemon.command[daemon.command.index("--gateway-certificate") + 1]
        connection = http.client.HTTPSConnection(
            "127.0.0.1", daemon.port, timeout=10,
            context=ssl.create_default_context(cafile=certificate))
    with contextlib.closing(connection):
        connection.request("GET", "/health")
        answer = connection.getresponse()
        answer.read()
        return answer.status == 200


def with_separate_owner(base):
    """Derives a daemon class from `base` that starts and kills both gateways together."""

    class ForwardingDaemon(base):
        owner = None

        def start(self):
            self.kill()
            original = self.command
            shared = [*without(original, "--data"), "--storage", database_of(self),
                      "--storage-allow-unreplicated"]
            try:
                seed = self.start_owner(shared[shared.index("--name"):])
                self.command = [*shared, "--storage-forward-only", "--join", seed]
                super().start()
                wait_until(lambda: is_ready(self), "the forwarding gateway to become ready")
            finally:
                self.command = original

        def start_owner(self, arguments):
            """The owner has the same settings and log file. Returns its peer address."""
            self.owner = base(self.folder, data=False, name=f"{self.name}-owner",
                              environment=self.environment)
            self.owner.command.remove("--allow-anonymous")
            self.owner.command += without(arguments, "--name", "--listen", "--control",
                                          "--gateway", "--queue")
            self.owner.error_log = self.error_log
            self.owner.start()
            wait_until(lambda: is_ready(self.owner), "the owner to become ready")
            return self.owner.peer_address()

        def kill(self):
            super().kill()
            if self.owner:
                self.owner.kill()

    return ForwardingDaemon
