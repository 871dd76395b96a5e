"""A database whose disk fills up. It is in a tablespace on a small, private tmpfs."""
import ctypes
import os
import shutil
import subprocess
import unittest

from harness.cluster.postgres import ROLE, SUPERUSER, run
from harness.full_run import FULL, full_only
from support.cluster_case import PostgresCase
from support.gateway_daemon import Failed
from support.waiting import DEADLINE_S, eventually

CLONE_NEWNS = 0x20000
RESUME_S = 30
DISK_MIB = 80 if FULL else 60


def random_body(size=200_000):
    return os.urandom(size // 2).hex()


class FullDatabase(PostgresCase):
    @classmethod
    def setUpClass(cls):
        if os.geteuid() != 0 or ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
            raise unittest.SkipTest("mounting a file system for the server needs root")
        run("mount", "--make-rprivate", "/")
        super().setUpClass()

    def new_database(self):
        name = f"small{next(self.numbers)}"
        self.disk = self.cluster.folder / name
        self.disk.mkdir()
        run("mount", "-t", "tmpfs", "-o", f"size={DISK_MIB}m,mode=700", "tmpfs", self.disk)
        self.addCleanup(run, "umount", "--lazy", self.disk)
        shutil.chown(self.disk, SUPERUSER, SUPERUSER)
        self.cluster.sql(f"create tablespace {name} location '{self.disk}';"
                         f"create database {name} owner {ROLE} tablespace {name}")
        self.addCleanup(self.cluster.sql, f"drop database {name} with (force)")
        return name

    def fill(self, gateway, *queues):
        """Sends until that has failed for three seconds. Returns the acknowledged bodies."""
        sent, refusals = [], []

        def send():
            for body in random_body(), "x":
                try:
                    gateway.send(queues[len(sent) % len(queues)], body)
                except Failed as failure:
                    self.assertEqual(failure.code, "ServiceUnavailable")
                    refusal = str(failure)
                else:
                    sent.append(body)
                    refusals.clear()
                    return True
            refusals.append((refusal, gateway.is_ready()))
            return False

        # After a purge, sends resume while the rest of the space is still being reclaimed.
        while eventually(send, 3 if len(sent) > 50 else RESUME_S):
            pass
        self.assertGreater(len(sent), 50)
        # A compaction can free space at any time, so this looks at a moment between two refusals.
        refusal, was_ready = refusals[-2]
        self.assertIn("disk is full", refusal)
        self.assertFalse(was_ready)
        return sent

    def assert_sends_resume(self, gateway, queue):
        self.assertTrue(eventually(
            lambda: gateway.error_of("SendMessage", queue, MessageBody=random_body()) is None,
            RESUME_S), gateway.errors()[-3000:])

    @full_only
    def test_a_backlog_can_be_purged_or_deleted(self):
        a = self.start("a", "--queue", "q", "--queue", "other", "--queue", "doomed")
        a.send("other", "waiting")
        self.fill(a, "q")
        self.assertEqual(a.take_all("other"), ["waiting"])
        a.call("PurgeQueue", "q")
        self.assert_sends_resume(a, "doomed")

        self.fill(a, "doomed")
        a.restart()
        self.wait(lambda: a.error_of("ReceiveMessage", "doomed") is None)
        a.call("DeleteQueue", "doomed")
        self.assert_sends_resume(a, "other")

    def test_vacuum_full_causes_no_warning(self):
        a = self.start("a", "--queue", "q")

        def has_reserve():
            a.send("q", "x")
            return self.sql("select pg_relation_size('canopy.file_reserve') > 0") == "t"

        self.wait(has_reserve)
        self.sql("vacuum full canopy.file_reserve, canopy.log_reserve, canopy.log")
        self.wait(has_reserve)
        self.assertNotIn("the database's disk", a.output())

    def start_on_a_tiny_full_disk(self):
        """The log holds more than the store has room to flush."""
        a = self.start("a", "--queue", "q", "--topic", "t")
        a.cli("create", "g", "--mode", "durable")
        self.wait(lambda: self.sql("select pg_relation_size('canopy.file_reserve') > 0") == "t")
        (self.disk / "filler").write_bytes(bytes(shutil.disk_usage(self.disk).free - (15 << 20)))
        self.wait(lambda: a.error_of("SendMessage", "q", MessageBody=random_body(150_000)))
        return a

    def test_sends_resume_when_a_backlog_that_cannot_be_flushed_is_purged(self):
        a = self.start_on_a_tiny_full_disk()
        a.call("PurgeQueue", "q")
        self.assert_sends_resume(a, "q")
        self.assertEqual(a.stop(), 0)

    @unittest.skipUnless(FULL, "waits for the handover to time out")
    def test_a_gateway_stops_while_its_full_database_hangs(self):
        a = self.start_on_a_tiny_full_disk()
        self.cluster.primary.pause()
        self.addCleanup(self.cluster.primary.resume)
        self.assertEqual(a.stop(), 0)

    def test_a_durable_group_reports_it_and_can_be_purged(self):
        a = self.start("a", "--queue", "q")
        a.cli("create", "g", "--mode", "durable")
        a.cli("publish", "g", "first")
        self.fill(a, "q")
        # A compaction can still free space. A thousand of these exceed the whole disk.
        for stored in range(1, 1000):
            publish = subprocess.run(
                a.client("--timeout", 10, "publish", "g", random_body(120_000)),
                capture_output=True, text=True, timeout=DEADLINE_S, check=False)
            if publish.returncode != 0:
                break
        self.assertEqual(publish.returncode, 1)
        self.assertIn("gateway 'a' is full", publish.stderr)
        self.assertEqual(a.query("purge", "g")["removed"], stored)

    def test_a_backlog_in_several_partitions_can_be_received(self):
        a = self.start("a")
        queues = [self.queue_of("a") for _ in range(6)]
        sent = self.fill(a, *queues)
        for number, queue in enumerate(queues):
            self.assertTrue(a.take_all(queue) == sent[number::len(queues)])
        self.assert_sends_resume(a, queues[0])

    @unittest.skipUnless(FULL, "takes half a minute")
    def test_two_gateways_work_on_a_disk_that_another_program_has_filled(self):
        a, b = self.start_pair()
        queues = [self.queue_of("a"), self.queue_of("b")]
        bodies = [random_body(2_000) for _ in range(300)]
        for queue in queues:
            for body in bodies:
                a.send(queue, body)
        self.wait(lambda: self.sql("select pg_relation_size('canopy.file_reserve') > 0") == "t")
        with self.assertRaisesRegex(OSError, "No space"):
            (self.disk / "filler").write_bytes(bytes(DISK_MIB << 20))
        for gateway, queue in zip((a, b), queues):
            self.wait(lambda: gateway.error_of("SendMessage", queue, MessageBody=random_body()))
        for queue in queues:
            for body in bodies:
                (message,) = b.receive(queue)
                self.assertTrue(message["Body"] == body)
                b.call("DeleteMessage", queue, ReceiptHandle=message["ReceiptHandle"])
        (self.disk / "filler").unlink()
        for queue in queues:
            self.assert_sends_resume(a, queue)


if __name__ == "__main__":
    unittest.main()
