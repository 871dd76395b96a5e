"""Workers and their daemons that stop in an orderly way lose no job, and keep their keys."""

import itertools
import json
import os
import re
import signal
import subprocess
import threading
import unittest

from harness.process import suspend
from support.flow_case import FULL, FlowCase
from support.waiting import DEADLINE_S, until

QUEUE = ("--queue-group", "w")
SLOW = ("--exec", 'read job; sleep 0.05; echo "$job"')
HUNG = ("--exec", "echo running >&2; sleep 600")


def delay_background_threads(process):
    """They then rarely run unless the main thread waits. One of them is the tunnel of --server."""
    for thread in map(int, os.listdir(f"/proc/{process.pid}/task")):
        os.sched_setaffinity(thread, {min(os.sched_getaffinity(0))})
        os.sched_setscheduler(thread, os.SCHED_BATCH, os.sched_param(0))


class WorkerCase(FlowCase):
    def ways(self):
        """Yields the options of `join` and `publish` for each way of sharing work."""
        yield ("--queue-group", self.group), ()
        self.group += "-to-one"
        yield (), ("--to-one", "--wait", "--timeout", "60")

    def send(self, count, *options, width=8, daemon=None):
        path = self.lines(count, width)
        self.finish(self.publish(daemon or self.first, path, *options))
        return path.read_text().splitlines()

    def stop(self, worker, how=signal.SIGTERM, status=0):
        worker.send_signal(how)
        self.assertEqual(worker.wait(DEADLINE_S), status, worker.err.read_text())

    def done(self, *workers):
        return [line for one in workers for line in one.out.read_text().split("\n")[:-1]]

    def assert_done_once(self, jobs, *workers):
        until(lambda: set(self.done(*workers)) >= set(jobs), "all jobs")
        self.assertCountEqual(self.done(*workers), jobs)

    def await_text(self, worker, text):
        until(lambda: text in worker.err.read_text(), repr(text))

    def stop_daemon(self, daemon):
        daemon.process.terminate()
        self.assertEqual(daemon.process.wait(DEADLINE_S), 0)

    def start_daemon(self, daemon):
        daemon.start()
        self.ring.wait_for(self.ring.is_complete, DEADLINE_S, "the ring")


class WorkerStopTest(WorkerCase):
    def test_a_long_backlog_goes_to_another_worker(self):
        for (join, publish), how in zip(self.ways(), (signal.SIGTERM, signal.SIGINT)):
            leaver = self.subscribe(self.last, *join, *SLOW, "--fail-on-loss")
            # More than the command is sent ahead, so some of it is still in the daemon.
            jobs = self.send(1500, *publish, width=2000)
            other = self.subscribe(self.first, *join)
            self.stop(leaver, how)
            self.assert_done_once(jobs, leaver, other)
            self.assertIn(f"handed {len(self.done(other))} messages back", leaver.err.read_text())

    def test_lines_that_a_dead_reader_has_left_in_the_pipe_go_to_another_worker(self):
        for join, publish in self.ways():
            leaver = self.subscribe(self.last, *join, pipe=True)
            jobs = self.send(1000, *publish, width=999)
            other = self.subscribe(self.last, *join)
            jobs.remove(leaver.stdout.readline().decode().strip())
            leaver.stdout.close()
            self.assert_done_once(jobs, other)

    def test_a_killed_or_failed_worker_leaves_its_backlog_to_the_others(self):
        gate = self.new_file()
        failing = self.subscribe(self.last, *QUEUE, "--exec",
                                 f"until test -e {gate}; do sleep 0.02; done; false")
        jobs = self.send(100)
        killed = self.subscribe(self.last, *QUEUE, pipe=True)
        gate.touch()
        self.assertEqual(failing.wait(DEADLINE_S), 1)
        other = self.subscribe(self.first, *QUEUE)
        killed.kill()
        self.assert_done_once(jobs, other)

    def test_a_stopped_worker_reports_the_jobs_that_were_dropped_behind_its_backlog(self):
        leaver = self.subscribe(self.last, "--queue-group", self.group, *HUNG, "--flow", "drop",
                                "--fail-on-loss")
        jobs = self.send(400, width=30_000)
        other = self.subscribe(self.first, "--queue-group", self.group)
        self.stop(leaver, status=1)
        lost = sum(map(int, re.findall(r"(\d+) messages? lost", leaver.err.read_text())))
        until(lambda: len(self.done(leaver, other)) == len(jobs) - lost, "the other jobs")

    def responder(self, *options):
        process = self.spawn(self.last.client("reply", self.group, *options),
                             stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.assertIn(b"joined", process.stderr.readline())
        return process

    def request(self, responder):
        process = self.spawn(self.first.client("request", self.group, "x", "--timeout", DEADLINE_S),
                             stdout=subprocess.PIPE)
        self.assertEqual(responder.stdout.readline(), b"x\n")
        return process

    def test_a_responder_finishes_its_request(self):
        responder = self.responder("--exec", "kill $PPID; sleep 0.1; echo finished")
        self.assertEqual(self.request(responder).stdout.read(), b"finished\n")
        self.assertEqual(responder.wait(DEADLINE_S), 0)

    def test_a_long_request_goes_to_another_responder_of_the_same_daemon(self):
        leaver = self.responder("--exec", "sleep 600")
        request = self.request(leaver)
        self.responder("--exec", "echo other")
        leaver.terminate()
        self.assertEqual(request.stdout.read(), b"other\n")

    def test_a_daemon_that_stops_takes_the_work_back_although_the_publisher_has_gone(self):
        publisher = self.ring.daemons[1]
        name, cases = self.group, []
        for kind, options in ("slow", SLOW), ("hung", HUNG), ("pipe", ()), ("busy", SLOW):
            self.group = f"{name}-{kind}"
            for join, publish in self.ways():
                leaver = self.subscribe(self.last, *join, *options, pipe=kind == "pipe")
                jobs = self.send(600, *publish, width=999, daemon=publisher)
                other = self.subscribe(self.first, *join, *["--prefetch", 50] * (kind == "busy"))
                if kind == "busy":
                    suspend(other)
                cases.append((kind, leaver, other, jobs))
        self.stop_daemon(publisher)
        for kind, leaver, _, _ in cases:
            if kind == "hung":
                leaver.terminate()
        self.stop_daemon(self.last)
        for kind, leaver, other, jobs in cases:
            with self.subTest(leaver.args):
                other.send_signal(signal.SIGCONT)
                leaver.terminate()
                if kind == "pipe":
                    leaver.out.write_bytes(leaver.stdout.read())
                leaver.wait(DEADLINE_S)
                self.assertNotIn("lost", leaver.err.read_text())
                self.assert_done_once(jobs, leaver, other)
        publisher.start()
        self.start_daemon(self.last)

    def test_the_only_worker_keeps_its_jobs_while_its_daemon_restarts(self):
        cases = [(self.subscribe(self.last, *join, pipe=True), self.send(500, *publish, width=999))
                 for join, publish in self.ways()]
        self.stop_daemon(self.last)
        self.start_daemon(self.last)
        for worker, jobs in cases:
            with open(worker.stdout.fileno(), closefd=False) as lines:
                self.assertCountEqual([lines.readline().strip() for _ in jobs], jobs)
            self.await_text(worker, "rejoined")


class DiscardedWorkTest(WorkerCase):
    """These need their own ring, because a daemon has one counter for all groups. It would also
    count the jobs of the workers that other tests have killed, once their time runs out."""

    def test_the_last_worker_reports_what_is_lost(self):
        for join, publish in self.ways():
            before = self.counter(self.last, "work.discarded")
            worker = self.subscribe(self.last, *join, *SLOW, "--fail-on-loss", "--json")
            jobs = self.send(2000, *publish)
            self.stop(worker, status=1)
            _, *done, event = self.done(worker)
            lost = len(jobs) - len(done)
            self.assertEqual(json.loads(event)["count"], lost)
            self.assertIn(f"{lost} messages lost", worker.err.read_text())
            self.assertEqual(self.counter(self.last, "work.discarded") - before, lost)
            until(lambda: re.search(f"{self.group}'.*discarded {lost} ", self.last.output()),
                  "the log line")

    def test_jobs_that_are_left_undone_after_a_deletion_are_counted(self):
        before = self.counter(self.last, "work.discarded")
        for command in (), SLOW, HUNG:
            self.canopy(self.first, "create", self.group)
            worker = self.subscribe(self.last, *command)
            delay_background_threads(worker)
            jobs = self.send(7, "--to-one")
            self.canopy(self.first, "delete", self.group)
            if command != HUNG:
                self.assertEqual(worker.wait(DEADLINE_S), 1)
                self.assert_done_once(jobs, worker)
        worker.terminate()
        self.await_text(worker, "7 messages lost")
        until(lambda: self.counter(self.last, "work.discarded") - before == 7, "the count")


class RollingRestartTest(WorkerCase):
    def test_no_job_is_lost_and_every_key_ends_where_it_began(self):
        slow = self.new_file()
        command = f'read job; test -e {slow} && sleep 0.2; echo "$job"'
        keys = [f"key-{number}" for number in range(300 if FULL else 24)]
        runs, jobs = {name: [] for name in "xyz"}, []

        def start(name, daemon):
            runs[name].append(self.subscribe(daemon, *QUEUE, "--name", name, "--exec", command,
                                             "--fail-on-loss"))

        def publish(lines, *options):
            jobs.extend(lines)
            self.output_of(self.first.client("publish", self.group, "--lines", *options),
                           data="\n".join(lines).encode())

        def owners(turn):
            for key in keys:
                publish([f"{turn} {key}"], "--key", key)
            self.assert_done_once(jobs, *itertools.chain(*runs.values()))
            return {line.split()[1]: name for name in runs for line in self.done(*runs[name])
                    if line.startswith(turn)}

        def load():
            for number, key in enumerate(itertools.cycle(keys)):
                publish([f"load {number} {part}" for part in range(3)], "--key", key)
                if restarted.wait(0.02):
                    return

        homes = dict(zip(runs, self.ring.daemons[1:]))
        for name, daemon in homes.items():
            start(name, daemon)
        before = owners("before")
        self.assertEqual(set(before.values()), set(runs))

        slow.touch()
        publish([f"backlog {number}" for number in range(3000 if FULL else 300)])
        restarted = threading.Event()
        self.addCleanup(restarted.set)
        loader = threading.Thread(target=load)
        loader.start()
        for name, daemon in homes.items():
            worker = runs[name][-1]
            # The worker first, both at once, and the daemon first.
            if name == "x":
                self.stop(worker)
            if name == "y":
                worker.terminate()
            self.stop_daemon(daemon)
            worker.terminate()
            worker.wait(DEADLINE_S)
            self.assertIn("handed", worker.err.read_text())
            self.start_daemon(daemon)
            start(name, self.first if name == "z" else daemon)
        self.stop(runs["x"][-1])
        start("x", homes["x"])
        restarted.set()
        loader.join()
        slow.unlink()
        self.assertEqual(owners("after"), before)


if __name__ == "__main__":
    unittest.main()
