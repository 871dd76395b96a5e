"""`canopy backup`, and daemons that start from its copies."""

import random
import re
import subprocess
import unittest

from harness.paths import BIN
from support.daemon_case import add_daemon, start
from support.flow_case import FlowCase
from support.waiting import until

GATEWAY = ("--gateway", "127.0.0.1:0")


class BackupTest(FlowCase):
    @classmethod
    def start_daemons(cls):
        add_daemon(cls.ring, GATEWAY)

    def setUp(self):
        super().setUp()
        self.copy = self.ring.folder / self.group[:24] / self.first.name

    def start_in(self, folder, *arguments):
        folder.mkdir(exist_ok=True)
        ring, daemon = start(folder, *arguments)
        self.addCleanup(ring.stop)
        until(ring.is_complete, "the daemon")
        return daemon

    def assert_snapshot_removed(self):
        staging = self.ring.folder / self.first.name / ".backup-staging"
        until(lambda: not list(staging.iterdir()), "the removal of the snapshot")

    def test_a_copy_under_load_is_a_prefix_with_everything_acknowledged(self):
        large = [random.Random(seed).randbytes(400_000).hex() for seed in range(4)]
        self.canopy(self.first, "create", "orders", "--mode", "ordered")
        for queue in "large", "jobs":
            self.canopy(self.first, "queue", "create", queue)
        self.canopy(self.first, "bridge", "add", "orders", "jobs")
        for body in large:
            self.canopy(self.first, "queue", "send", "large", "-", data=body.encode())
        self.canopy(self.first, "queue", "receive", "large", "--delete")
        source, acks = self.spawn(["seq", "30000"], stdout=subprocess.PIPE), self.new_file()
        with acks.open("w") as out:
            sender = self.spawn(
                self.first.client("queue", "send", "jobs", "-", "--lines", "--json"),
                stdin=source.stdout, stdout=out)
        until(acks.read_text, "traffic")
        acknowledged = acks.read_text().count("\n")
        result = self.ask(self.first, "backup", str(self.copy))
        sender.kill()

        files = [path.stat() for path in self.copy.rglob("*") if path.is_file()]
        self.assertEqual(result, {"directory": str(self.copy), "files": len(files),
                                  "bytes": sum(file.st_size for file in files)})
        self.assertEqual({(file.st_nlink, file.st_mode & 0o777) for file in files}, {(1, 0o600)})
        self.assert_snapshot_removed()
        report = self.output_of([BIN / "canopyd", "--check-store", self.copy])
        records = re.search(r"with (?:no records|records (\d+) to (\d+));", report)
        self.assertLessEqual(*map(int, records.groups("0")))

        restored = self.start_in(self.copy.parent, *GATEWAY)
        got = self.canopy(restored, "queue", "receive", "jobs", "--max", "99999", "--raw",
                          "--visibility", "3600").split()
        self.assertGreaterEqual(len(got), acknowledged)
        self.assertEqual(sorted(map(int, got)), list(range(1, len(got) + 1)))
        self.assertEqual(self.ask(restored, "access", "orders")["mode"], "ordered")
        self.assertEqual(len(self.ask(restored, "bridge", "list")["bridges"]), 1)
        # The copy's log must continue where its store ends.
        self.canopy(restored, "queue", "send", "large", "new")
        restored.process.kill()
        restored.process.wait()
        restored = self.start_in(self.copy.parent, *GATEWAY)
        got = self.canopy(restored, "queue", "receive", "large", "--max", "9", "--delete").split()
        self.assertTrue(got == [*large[1:], "new"])

    def test_failures_leave_nothing_and_overwrite_nothing(self):
        backup = self.first.client("backup", str(self.copy))
        self.output_of(["prlimit", "--fsize=500", *backup], status=1)
        self.assertIn("no backup was made: cannot write", self.complaint)
        self.assertFalse(self.copy.exists())
        self.assert_snapshot_removed()
        self.copy.mkdir()
        self.output_of(backup)
        before = sorted(self.copy.rglob("*"))
        for path, text in (self.copy, "not empty"), (self.copy / "node.json", "Not a directory"):
            self.canopy(self.first, "backup", str(path), status=1)
            self.assertIn(text, self.complaint)
        self.assertEqual(sorted(self.copy.rglob("*")), before)

    def test_queues_that_are_not_open_are_not_left_out_silently(self):
        self.canopy(self.first, "backup", str(self.copy))
        self.canopy(self.start_in(self.copy.parent), "backup", f"{self.copy}-2", status=1)
        self.assertIn("--gateway", self.complaint)

    def test_a_daemon_without_queues(self):
        plain = self.start_in(self.ring.folder / "plain")
        self.canopy(plain, "create", "kept", "--mode", "ordered")
        self.canopy(plain, "backup", str(self.copy))
        self.assertTrue(self.ask(self.start_in(self.copy.parent), "access", "kept")["created"])


if __name__ == "__main__":
    unittest.main()
