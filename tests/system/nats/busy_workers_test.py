"""Jobs of NATS clients that have to wait for a full queue group."""

import time
import unittest

from harness.clients.nats import Message, pub
from nats_case import ANONYMOUS, NatsCase
from support.waiting import DEADLINE_S, until


class BusyWorkers(NatsCase):
    def setUp(self):
        prefix = self.id().rsplit("_")[-1]
        self.start_ring(ANONYMOUS, names=[f"{prefix}-{number}" for number in range(2)])
        for daemon in self.daemons:
            self.addCleanup(daemon.kill)
        self.gate = self.folder / f"{prefix}-gate"

    def worker(self, name, queue="w"):
        """Its first job lasts until the gate exists."""
        wait = f"until test -e {self.gate}; do kill -0 $PPID || exit; sleep 0.1; done"
        return self.background(1, "join", name, "--queue-group", queue, "--prefetch", "1",
                               "--exec", f"{wait}; tr -d x; echo")

    def jobs(self, name, count, size=0):
        return [pub(name, str(number).ljust(size, "x").encode()) for number in range(count)]

    def await_published(self, count):
        until(lambda: self.daemons[0].counters()["nats.messages_published"] >= count, "the jobs")

    def assert_done(self, worker, count):
        self.gate.touch()
        until(lambda: worker.output().count("\n") >= count, "all jobs")
        self.assertCountEqual(map(int, worker.output().split()), range(count))

    def test_a_stopping_daemon_passes_them_to_a_neighbour(self):
        self.canopy(1, "create", "ordered", "--mode", "ordered")
        workers = [self.worker("jobs"), self.worker("jobs", "other"), self.worker("ordered")]
        large = self.worker("large")
        client = self.client()
        client.send(*self.jobs("jobs", 60), *self.jobs("ordered", 60))
        self.await_published(120)
        client.close()
        self.client().send(*self.jobs("large", 44, 100_000))  # more than its window
        self.assertTrue(self.daemons[0].terminate(DEADLINE_S))
        for worker in workers:
            self.assert_done(worker, 60)
        self.assert_done(large, 44)

    def test_unread_jobs_outlast_a_reset(self):
        worker = self.worker("jobs")
        client, other = self.client(0, "SUB news 1"), self.client()
        first, *large = self.jobs("jobs", 5, 2**20)
        client.flush(first)  # the worker has it, so the next four fill the window
        client.send(*large, *self.jobs("jobs", 9)[5:])
        self.await_published(5)
        client.close()
        for _ in range(8):  # for longer than a connection lingers
            other.flush(pub("news"))
            time.sleep(0.5)
        self.assert_done(worker, 9)

    def test_they_leave_room_for_other_clients(self):
        worker = self.worker("jobs")
        reader, other = self.client(1, "SUB news 1", "SUB service w 2"), self.client()
        for job in self.jobs("jobs", 40, 2**20):
            self.client().send(job)
        self.await_published(10)
        for _ in range(20):
            self.assertEqual(other.flush(pub("news"), pub("service")), [])
            self.assertCountEqual([reader.next(), reader.next()],
                                  [Message("news", "1", b""), Message("service", "2", b"")])
        self.assert_done(worker, 40)


if __name__ == "__main__":
    unittest.main()
