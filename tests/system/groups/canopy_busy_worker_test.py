"""A busy `canopy join` loses nothing by being slow, and notices losses and restarts at once."""

import subprocess
import unittest

from canopy_worker_stop_test import WorkerCase
from harness.full_run import FULL
from support.daemon_case import add_daemon
from support.waiting import DEADLINE_S, until


class BusyWorkerTest(WorkerCase):
    @classmethod
    def start_daemons(cls):
        first = add_daemon(cls.ring, [])
        cls.ring.add(2, ["--join", first.address, "--flow-wait-timeout", "2s"])
        cls.ring.wait_for(cls.ring.is_complete, DEADLINE_S, "the ring")

    def setUp(self):
        super().setUp()
        self.gate = self.new_file()

    def gated(self, *options, **keywords):
        """A worker whose first job lasts until the gate exists. It prints the jobs' numbers."""
        script = f"until test -e {self.gate}; do kill -0 $PPID || exit; sleep 0.1; done"
        return self.subscribe(self.last, *options, "--exec", f"{script}; tr -d x; echo", **keywords)

    def assert_done(self, worker, count, *more):
        expected = [*map(str, range(count)), *more]
        until(lambda: expected[-1] in self.done(worker), "the last job")
        self.assertEqual(self.done(worker), expected)

    def test_publishers_wait_for_a_long_job(self):
        queue = ("--queue-group", "w")
        ways = [queue, (*queue, "--flow", "wait"), (*queue, "--prefetch", 1), ("--flow", "wait")]
        if not FULL:
            del ways[1:3]
        self.canopy(self.first, "create", "long1", "--mode", "ordered")
        workers = [self.gated(*way, "--fail-on-loss", group=f"long{n}")
                   for n, way in enumerate(ways)]
        lines = self.lines(200, 100_000)
        publishers = [self.publish(self.first, lines, group=f"long{n}") for n in range(len(ways))]
        self.assertRaises(subprocess.TimeoutExpired, publishers[0].wait, 4)
        self.assertEqual([one.poll() for one in publishers], [None] * len(ways))
        self.gate.touch()
        for worker, publisher in zip(workers, publishers):
            self.finish(publisher)
            self.assert_done(worker, 200)

    def test_a_full_worker_does_not_hold_up_the_others(self):
        self.gated("--queue-group", "w")
        self.subscribe(self.first, "--queue-group", "w")
        self.send(30_000, width=1000)

    def test_a_loss_overtakes_the_backlog(self):
        workers = [self.gated(*way, "--flow", "drop", "--fail-on-loss")
                   for way in ((), ("--queue-group", "w"))]
        self.send(20_000, width=1000)
        for worker in workers:
            self.await_text(worker, "reads too slowly")
        self.gate.touch()
        for worker in workers:
            self.assertEqual(worker.wait(DEADLINE_S), 1)
            self.assertLessEqual(len(self.done(worker)), 1)

    def test_it_rejoins_during_a_job(self):
        self.canopy(self.first, "create", self.group, "--mode", "ordered")
        workers = [self.gated("--fail-on-loss", "--count", 47),
                   self.gated("--queue-group", "w", "--fail-on-loss")]
        piped = self.subscribe(self.last, "--count", 47, pipe=True)
        jobs = self.send(45, "--ack", "members", width=40_000)
        for number, text in enumerate(("first", "second"), 1):
            self.stop_daemon(self.last)
            self.start_daemon(self.last)
            for one in workers:
                until(lambda: one.err.read_text().count("rejoined") == number, "a rejoin")
            until(lambda: piped.err.read_text().count("reconnected") == number, "the pipe")
            self.canopy(self.first, "publish", self.group, text)
        self.gate.touch()
        for worker in workers:
            self.assert_done(worker, 45, "first", "second")
        self.assertEqual(piped.stdout.read().decode().split(), [*jobs, "first", "second"])
        self.assertEqual([workers[0].wait(DEADLINE_S), workers[1].poll()], [0, None])

    def test_a_stopping_daemon_sends_what_it_has_queued(self):
        workers = [self.gated(), self.gated("--queue-group", "w")]
        self.send(60, "--ack", "members", width=50_000)
        self.stop_daemon(self.last)
        self.addCleanup(self.start_daemon, self.last)
        self.gate.touch()
        for worker in workers:
            self.assert_done(worker, 60)

    def test_the_last_worker_gets_the_jobs_beyond_its_window(self):
        worker = self.gated("--queue-group", "w")
        self.send(55, width=100_000)
        self.stop_daemon(self.last)
        self.addCleanup(self.start_daemon, self.last)
        self.gate.touch()
        self.assert_done(worker, 55)

    def test_jobs_that_were_handed_back_do_not_run_after_the_rejoin(self):
        worker = self.gated("--queue-group", "w")
        jobs = self.send(45, width=0)
        other = self.subscribe(self.first, "--queue-group", "w", "--count", 44)
        self.stop_daemon(self.last)
        self.start_daemon(self.last)
        self.await_text(worker, "rejoined")
        self.assertEqual(other.wait(DEADLINE_S), 0)
        self.canopy(self.first, "publish", self.group, "last")
        self.gate.touch()
        self.assert_done_once([*jobs, "last"], worker, other)

    def test_a_command_that_fails_hands_its_job_back(self):
        other = self.subscribe(self.first, "--queue-group", "w")
        expected = 0
        for script, done in ("no-such-tool", 10), ("if true; then no-such-tool; fi", 10):
            worker = self.subscribe(self.last, "--queue-group", "w", "--exec", script)
            self.send(10)
            self.assertEqual(worker.wait(DEADLINE_S), 1)
            expected += done
            until(lambda: len(self.done(other)) == expected, "the other jobs")


if __name__ == "__main__":
    unittest.main()
