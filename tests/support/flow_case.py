"""Subscribers that write to files, and publishers that read from files, for flow control tests."""

import json
import os
import subprocess

from support.canopy_case import CanopyCase
from support.waiting import until

FULL = os.environ.get("CANOPY_TEST_FULL") == "1" and not os.environ.get("CANOPY_SANITIZE")
TRANSFER_S = 300


class FlowCase(CanopyCase):
    files = 0

    def setUp(self):
        super().setUp()
        self.group = self.id().rsplit(".", 1)[-1]

    def new_file(self):
        FlowCase.files += 1
        path = self.ring.folder / f"file-{FlowCase.files}"
        self.addCleanup(path.unlink, missing_ok=True)
        return path

    def lines(self, count, width=100):
        """A file of numbered lines."""
        path = self.new_file()
        with path.open("w") as out:
            out.writelines(str(number).ljust(width, "x") + "\n" for number in range(count))
        return path

    def spawn(self, command, **options):
        process = subprocess.Popen(command, **options)
        self.addCleanup(process.__exit__, None, None, None)
        self.addCleanup(process.kill)
        return process

    def subscribe(self, daemon, *options, group=None, pipe=False):
        """A `canopy join` that has joined. Its files are `.out` and `.err`."""
        out, err = self.new_file(), self.new_file()
        with out.open("wb") as stdout, err.open("wb") as stderr:
            process = self.spawn(
                daemon.client("join", group or self.group, *map(str, options)),
                stdout=subprocess.PIPE if pipe else stdout, stderr=stderr, bufsize=0)
        process.out, process.err = out, err
        until(lambda: "joined" in (out if "--json" in options else err).read_text(), "a join")
        return process

    def publish(self, daemon, path, *options, group=None):
        with path.open("rb") as lines:
            return self.spawn(
                daemon.client("publish", group or self.group, "--lines", *options),
                stdin=lines, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def finish(self, publisher):
        said = publisher.communicate(timeout=TRANSFER_S)[0].decode()
        self.assertEqual(publisher.returncode, 0, said)
        return said

    def assert_received(self, subscriber, path):
        self.assertEqual(subscriber.wait(TRANSFER_S), 0, subscriber.err.read_text())
        self.output_of(["cmp", path, subscriber.out])
        subscriber.out.unlink()

    def events(self, subscriber, *kinds):
        whole = subscriber.out.read_text().rpartition("\n")[0]
        return [event for event in map(json.loads, whole.splitlines()) if event["event"] in kinds]

    def root(self, group=None):
        name = self.ask(self.first, "tree", group or self.group)["nodes"][0]["name"]
        return next(daemon for daemon in self.ring.daemons if daemon.name == name)

    def counter(self, daemon, name):
        return self.ask(daemon, "status", "--counters")["counters"][name]
