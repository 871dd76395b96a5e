"""The queue store of a real daemon: full disks, I/O errors and permissions."""
import base64
import contextlib
import json
import os
import pathlib
import random
import shutil
import stat
import subprocess
import tempfile
import time
import unittest

from harness.full_run import FULL, full_only
from harness.paths import temporary_folder
from support import skipping
from support.gateway_daemon import Failed, Gateway, check_store, url_of
from support.preloading import preloading
from support.waiting import eventually

NOISE = base64.b64encode(random.Random(1).randbytes(150_000)).decode()  # does not compress


def accepted(connection, queue, body, **more):
    try:
        connection.send(queue, body, **more)
        return True
    except Failed as failure:
        if failure.status != 503:
            raise
        return False


def table_bytes(data):
    total = 0
    for file in (data / "store").glob("*.sst"):
        with contextlib.suppress(FileNotFoundError):
            total += file.stat().st_size
    return total


class StorageCase(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(temporary_folder())


class Permissions(StorageCase):
    def test_new_and_existing_directories_are_private(self):
        daemon = self.enterContext(Gateway(self.folder))
        directories = [daemon.data / name for name in (".", "log", "store", "groups")]
        for _ in ("new", "existing"):
            self.assertEqual([stat.S_IMODE(d.stat().st_mode) for d in directories], [0o700] * 4)
            for directory in directories:
                directory.chmod(0o755)
            daemon.restart()

    def test_a_shared_directory_keeps_its_mode(self):
        self.folder.chmod(0o1777)
        with Gateway(self.folder, data=self.folder) as daemon:
            self.assertTrue(daemon.says("private to its owner"))
        self.assertEqual(stat.S_IMODE(self.folder.stat().st_mode), 0o1777)
        self.assertEqual(stat.S_IMODE((self.folder / "store").stat().st_mode), 0o700)


class FullDisk(StorageCase):
    MEBIBYTES = 1000 if FULL else 300

    def setUp(self):
        super().setUp()
        mount = self.folder / "disk"
        mount.mkdir()
        prefix = ["unshare", "--mount", "--map-root-user", "sh", "-c",
                  f'mount -t tmpfs -o size={self.MEBIBYTES}m disk "$0" && exec "$@"', str(mount)]
        if subprocess.run([*prefix, "true"], capture_output=True, check=False).returncode:
            self.skipTest("mounting is not allowed here")
        self.daemon = self.enterContext(Gateway(
            self.folder, "--queue", "q", "--queue", "other", "--queue", "q.fifo",
            prefix=prefix, data=mount / "data"))
        self.data = pathlib.Path(f"/proc/{self.daemon.process.pid}/root{mount}/data")
        self.connection = self.enterContext(self.daemon.connect())

    def fill(self, *queues):
        """Sends to the queues in turn until the refusals last. Returns the number sent."""
        sent = 0

        def send_next():
            queue = queues[sent % len(queues)]
            fifo = {"MessageGroupId": str(sent % 7), "MessageDeduplicationId": str(sent)}
            return accepted(self.connection, queue, NOISE, **(fifo if "." in queue else {}))

        while eventually(send_next, 3 if FULL else 0):
            sent += 1
        eventually(lambda: "almost full" in self.daemon.errors())  # another thread writes the log
        self.assertIn("almost full", self.daemon.errors())
        self.filled = table_bytes(self.data)
        return sent

    def expect_recovery(self, share_left):
        start = time.monotonic()
        self.assertTrue(eventually(lambda: accepted(self.connection, "q", "x")))
        seconds = time.monotonic() - start
        self.assertTrue(eventually(lambda: table_bytes(self.data) <= share_left * self.filled),
                        (table_bytes(self.data), self.filled))
        print(f"{self.id()}: {self.filled >> 20} MiB stored, sends resumed after {seconds:.1f} s, "
              f"space returned after {time.monotonic() - start:.1f} s")
        self.assertNotRegex(self.daemon.errors(), "the (log|store) cannot")

    def test_purge(self):
        self.fill("q")
        self.connection.call("PurgeQueue", QueueUrl=url_of("q"))
        self.expect_recovery(0.02)

    def test_a_durable_group_reports_it_at_once_and_can_be_purged(self):
        def canopy(*words):
            # The daemon retries other faults of the storage for longer than this timeout.
            return json.loads(subprocess.run(self.daemon.client("--json", "--timeout", 10, *words),
                                             capture_output=True, check=False).stdout)

        canopy("create", "g", "--mode", "durable")
        canopy("publish", "g", "first")
        filler = self.data.parent / "filler"
        with filler.open("wb") as file:
            os.posix_fallocate(file.fileno(), 0, shutil.disk_usage(self.data).free - (4 << 20))
        self.assertTrue(eventually(lambda: not accepted(self.connection, "q", "x")))
        for words in (["publish", "g", "refused"], ["create", "h", "--mode", "durable"]):
            error = canopy(*words)["error"]
            self.assertEqual((error["code"], error["cause"]), (32, "disk_full"))
            self.assertRegex(error["message"], "gateway '.+' is full.*canopy purge")
        self.assertEqual(canopy("retention", "g", "--max-age", "1h")["max_age_ms"], 3_600_000)
        self.assertEqual(canopy("purge", "g")["removed"], 1)
        filler.unlink()
        self.assertTrue(eventually(lambda: accepted(self.connection, "q", "x")))
        self.assertEqual(canopy("publish", "g", "second")["position"], 2)

    @full_only
    def test_deleting_every_message(self):
        self.assertEqual(self.fill("q"), len(self.connection.take_all("q")))
        self.expect_recovery(0.02)

    @full_only
    def test_deleting_every_fifo_message(self):
        self.assertEqual(self.fill("q.fifo"), len(self.connection.take_all("q.fifo")))
        self.expect_recovery(0.02)

    @full_only
    def test_deleting_one_of_two_queues(self):
        sent = self.fill("other", "q")
        self.connection.call("DeleteQueue", QueueUrl=url_of("other"))
        self.expect_recovery(0.6)
        self.assertEqual(self.connection.take_all("q").count(NOISE), sent // 2)


class IoErrors(StorageCase):
    QUICK = ["fsync */store", "sync_file_range *.sst", "pread *.sst", "fdatasync *.log"]
    OTHERS = ["open *.sst", "open_existing *.sst", "write *.sst", "fdatasync *.sst", "close *.sst",
              "unlink *.sst", "readahead *.sst", "write */MANIFEST-*", "fdatasync */MANIFEST-*",
              "pwritev *.log", "openat spare", "fallocate */spare", "pwritev */spare",
              "fdatasync */spare", "renameat *.log", "renameat spare", "unlinkat *", "fsync */log",
              # The first error starts a recovery, and the second one interrupts it.
              "fsync */store, rename */CURRENT", "fsync */store, open_existing */MANIFEST-*",
              "fsync */store, pread *.log", "fsync */store, ftruncate *.log"]

    def setUp(self):
        super().setUp()
        self.trigger = self.folder / "trigger"
        self.environment = preloading("io_error.c", self.folder)
        self.environment["IO_ERROR_TRIGGER"] = str(self.trigger)

    def survive(self, rules, daemon):
        acknowledged = []

        def send():
            body = f"{len(acknowledged)} {time.monotonic_ns()} {NOISE}"
            if not accepted(connection, "q", body):  # raises if there is no answer
                return False
            acknowledged.append(body)
            return True

        def send_until_injected():
            while self.trigger.is_symlink() and send():
                self.assertLess(len(acknowledged), 2000, "the operation never occurred")
            return not self.trigger.is_symlink()

        with daemon.connect() as connection:
            for rule in rules.split(", "):
                self.trigger.symlink_to(rule)
                self.assertTrue(eventually(send_until_injected))
            for _ in range(40):  # more than the write buffers hold
                self.assertTrue(eventually(send), daemon.errors())
            self.assertTrue(eventually(lambda: connection.get("/health")[0] == 200))
        daemon.restart()
        with daemon.connect() as connection:
            bodies = connection.take_all("q")
        self.assertEqual(len(set(acknowledged) - set(bodies)), 0)
        self.assertEqual(len(set(bodies)), len(bodies))
        self.assertEqual(daemon.stop(), 0)
        self.assertEqual(check_store(daemon.data)[0], 0)

    def test_service_returns_and_nothing_is_lost(self):
        for rules in self.QUICK + (self.OTHERS if FULL else []):
            self.trigger.unlink(missing_ok=True)
            with (self.subTest(rules), tempfile.TemporaryDirectory() as folder,
                  Gateway(folder, "--queue", "q", "--limit-storage-memory", "16MiB",
                          environment=self.environment) as daemon):
                self.survive(rules, daemon)

    def test_a_missing_directory_is_not_replaced_by_an_empty_one(self):
        with (Gateway(self.folder, "--queue", "q", "--limit-storage-memory", "8MiB",
                      environment=self.environment) as daemon, daemon.connect() as connection):
            connection.send("q", "kept")
            self.trigger.symlink_to("fsync */store")
            self.assertTrue(eventually(lambda: not accepted(connection, "q", NOISE)))
            away = daemon.data.rename(self.folder / "away")
            if not daemon.says("store: is missing", 5):
                self.assertFalse(daemon.data.exists())
                self.skipTest("the store was reopened before it could be moved")
            away.rename(daemon.data)
            self.assertTrue(eventually(lambda: accepted(connection, "q", "x")))
            self.assertIn("kept", connection.take_all("q"))

    def test_a_first_peer_with_a_slow_disk_takes_commands_once_it_has_announced_itself(self):
        slow = self.environment | {"IO_ERROR_SLOW_SYNCS": "1"}
        with Gateway(self.folder, environment=slow) as daemon:
            self.assertEqual(daemon.query("status")["state"], "active")

    def test_the_parent_of_a_new_data_directory_is_synced(self):
        self.trigger.symlink_to("fsync */parent")
        daemon = Gateway(self.folder, data=self.folder / "parent/data",
                         environment=self.environment)
        self.addCleanup(daemon.kill)
        self.assertEqual(daemon.run(), 1)
        self.assertIn("parent/data: Input/output error", daemon.errors())


if __name__ == "__main__":
    skipping.run()
