"""Daemons and CLIs of the release work in one ring with current ones.

Runs only if CANOPY_TEST_FULL=1 or CANOPY_RELEASED_BIN_DIR is set.
"""

import itertools
import os
import subprocess
import sys
import unittest
from contextlib import ExitStack, contextmanager

from compat_support import CURRENT, GATEWAY, RELEASE, TIMEOUT_S, Client, start_peer, temporary_ring
from released_build import released_programs

SKIPPED = 77
MODES = ("best-effort", "ordered")
# A released peer tracks at most 4,096 recent publishes with --ack members.
BURST_LINES = {"none": 3000, "root": 3000, "members": 200}


class MixedRingTest(unittest.TestCase):
    released = None
    numbers = itertools.count()

    @classmethod
    def setUpClass(cls):
        cls.ring = cls.enterClassContext(temporary_ring())
        cls.clients = {}
        seed = []
        # Each peer joins through one of the other version.
        for name in ("old-1", "new-1", "old-2", "new-2"):
            programs = cls.released if name.startswith("old") else CURRENT
            cls.clients[name] = start_peer(cls.ring, programs, name, GATEWAY + seed)
            seed = ["--join", cls.clients[name].daemon.address]
        cls.clients["old-cli"] = Client(cls.released, cls.clients["new-2"].daemon)

    def create_group(self, root, mode):
        """Creates a group with the given root, through a peer of the other version."""
        group = next(name for name in (f"group-{number}" for number in self.numbers)
                     if not self.clients[root].json("route", "--group", name)["hops"])
        self.clients["new-2" if root == "old-1" else "old-2"].run("create", group, "--mode", mode)
        return group

    @contextmanager
    def member(self, name, *command):
        """Runs `join` or `reply` and yields a function that waits for lines of its output."""
        output, errors = (self.ring.folder / f"{name}.{kind}" for kind in ("out", "err"))
        with output.open("w") as stdout, errors.open("w") as stderr:
            process = subprocess.Popen([*self.clients[name].command, *command],
                                       stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr)

        def lines(count):
            def arrived():
                self.assertEqual(errors.read_text().splitlines()[1:], [], f"warnings of {name}")
                return output.read_text().count("\n") >= count

            self.ring.wait_for(arrived, TIMEOUT_S, f"{count} lines at {name}")
            return output.read_text().splitlines()

        try:
            self.ring.wait_for(lambda: "joined" in errors.read_text(), TIMEOUT_S, f"{name} to join")
            yield lines
        finally:
            process.kill()
            process.wait()

    def assert_same_lines(self, received, expected, context):
        for line, wanted in itertools.zip_longest(received, expected):
            self.assertEqual(line, wanted, context)

    def check_bursts(self, root, mode, stack):
        group = self.create_group(root, mode)
        members = {name: stack.enter_context(self.member(name, "join", group))
                   for name in self.clients}
        total = 0
        for publisher, (ack, count) in itertools.product(self.clients, BURST_LINES.items()):
            burst = [f"{publisher} {ack} {number:05} {'x' * 60}" for number in range(count)]
            required = ["--require", str(len(self.ring.daemons))] if ack == "members" else []
            self.clients[publisher].run("publish", group, "--lines", "--ack", ack, *required,
                                        stdin="\n".join(burst) + "\n")
            for name, lines in members.items():
                received = lines(total + count)[total:]
                # A best-effort group does not promise an order.
                self.assert_same_lines(received if mode == "ordered" else sorted(received), burst,
                                       f"at {name}")
            total += count
        for client in self.clients.values():
            self.assertEqual(client.run("join", group, "--last", "--count", "1"), burst[-1] + "\n")
            self.assertTrue(client.json("tree", group)["complete"])

    def test_every_subscriber_gets_every_burst_once(self):
        for root, mode in itertools.product(("old-1", "new-1"), MODES):
            with self.subTest(root=root, mode=mode), ExitStack() as stack:
                self.check_bursts(root, mode, stack)

    def test_patterns_match_unless_publisher_and_root_are_both_old(self):
        # Each first segment has its directory at other peers, old ones among them.
        for publisher, root in 3 * [("new-1", "old-1"), ("old-2", "new-1"), ("old-cli", "old-2")]:
            group = next(name for name in (f"space-{number}.eu" for number in self.numbers)
                         if not self.clients[root].json("route", "--group", name)["hops"])
            with (self.subTest(publisher=publisher, root=root),
                  self.member("new-2", "join", "--pattern", group.replace("eu", "*")) as lines):
                burst = [str(number) for number in range(200)]
                self.clients[publisher].run("publish", group, "--lines", stdin="\n".join(burst))
                self.assertCountEqual(lines(len(burst)), [f"{group}\t{line}" for line in burst])

    def test_pattern_on_an_old_daemon_is_an_error(self):
        client = Client(CURRENT, self.clients["old-1"].daemon)
        result = subprocess.run([*client.command, "join", "--pattern", "orders.*"],
                                capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
        self.assertEqual(result.returncode, 1)
        self.assertIn("does not support patterns", result.stderr)

    def test_requests_get_replies(self):
        for root, mode, replier in itertools.product(("old-1", "new-1"), MODES,
                                                     ("old-2", "new-2", "old-cli")):
            group = self.create_group(root, mode)
            peer = self.clients[replier].daemon.name
            with (self.subTest(root=root, mode=mode, replier=replier),
                  self.member(replier, "reply", group, "--exec", "tr a-z A-Z")):
                for client in self.clients.values():
                    self.assertEqual(client.run("request", group, "one").strip(), "ONE")
                    self.assertEqual(client.run("request", group, "all", "--all").split(),
                                     [peer, "ALL"])

    def test_messages_to_one_member_arrive(self):
        for root, name in itertools.product(("old-1", "new-1"), ("old-2", "new-2", "old-cli")):
            group = self.create_group(root, "best-effort")
            with self.subTest(root=root, member=name), self.member(name, "join", group) as lines:
                for sender, client in self.clients.items():
                    client.run("publish", group, sender, "--to-one")
                self.assertEqual(lines(len(self.clients)), list(self.clients))

    def test_old_cli_uses_the_queues_and_bridges_of_a_new_daemon(self):
        client = self.clients["old-cli"]
        group = self.create_group("old-1", "ordered")
        client.run("queue", "create", "feed")
        client.run("bridge", "add", group, "feed")
        self.clients["old-2"].run("publish", group, "bridged", "--header", "source=old")
        (message,) = client.sqs("ReceiveMessage", "feed", WaitTimeSeconds=20,
                                MessageAttributeNames=["All"])["Messages"]
        self.assertEqual(message["Body"], "bridged")
        self.assertEqual(message["MessageAttributes"]["source"]["StringValue"], "old")


if __name__ == "__main__":
    if os.environ.get("CANOPY_TEST_FULL") != "1" and not os.environ.get("CANOPY_RELEASED_BIN_DIR"):
        print("skipped: run scripts/test --full, or set CANOPY_RELEASED_BIN_DIR")
        sys.exit(SKIPPED)
    MixedRingTest.released = released_programs()
    if not MixedRingTest.released:
        print(f"skipped: the git history lacks {RELEASE}; set CANOPY_RELEASED_BIN_DIR")
        sys.exit(SKIPPED)
    unittest.main()
