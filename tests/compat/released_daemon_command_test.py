"""The current command at a daemon of each release, also across a restart of that daemon."""

import subprocess
import unittest

from compat_support import (CURRENT, GATEWAY, RELEASES, SECOND_RELEASE, TIMEOUT_S, Client,
                            is_at_least, start_peer, temporary_ring)
from harness.process import Process
from mixed_case import main, programs_or_skip
from support.waiting import until

LINES = "".join(f"{number}\n" for number in range(3000))


class CommandCases:
    @classmethod
    def setUpClass(cls):
        cls.programs = programs_or_skip(cls.release)

    def setUp(self):
        self.ring = self.enterContext(temporary_ring())
        self.daemon = start_peer(self.ring, self.programs, "old", GATEWAY).daemon
        self.client = Client(CURRENT, self.daemon)

    def start(self, name, *words):
        process = self.enterContext(Process(
            self.ring.folder / f"{name}.out", [*self.client.command, *words],
            self.ring.folder / f"{name}.err"))
        self.await_joins(name, 1)
        return process

    def await_joins(self, name, count):
        errors = self.ring.folder / f"{name}.err"
        until(lambda: errors.read_text().count("joined") >= count, f"{name} to join")

    def test_members_continue_after_a_stop_and_a_kill(self):
        reader = self.start("reader", "join", "g", "--flow", "wait")
        worker = self.start("worker", "join", "jobs", "--exec", "cat; echo")
        self.start("responder", "reply", "upper", "--exec", "tr a-z A-Z")
        for turn, stop in enumerate((subprocess.Popen.terminate, subprocess.Popen.kill, None), 1):
            for name in "reader", "worker", "responder":
                self.await_joins(name, turn)
            self.client.run("publish", "g", "--lines", stdin=LINES)
            self.client.run("publish", "jobs", "job", "--to-one")
            self.assertEqual(self.client.run("request", "upper", "abc"), "ABC")
            until(lambda: reader.log.read_text() == LINES * turn, "the lines")
            until(lambda: worker.log.read_text() == "job\n" * turn, "the job")
            if stop:
                stop(self.daemon.process)
                self.daemon.process.wait(TIMEOUT_S)
                self.daemon.start()

    def test_a_consumer_reads_parts_of_a_log(self):
        if not is_at_least(self.release, SECOND_RELEASE):
            self.skipTest("it has no durable groups")
        self.client.run("create", "log", "--mode", "durable")
        self.client.run("publish", "log", "--lines", stdin=LINES)
        read = ("join", "log", "--consumer", "c", "--from", "earliest")
        self.assertEqual(self.client.run(*read, "--until", "1000")
                         + self.client.run(*read, "--count", "2000"), LINES)

    def test_queues(self):
        self.client.run("queue", "create", "q")
        self.client.run("queue", "send", "q", "job")
        self.assertEqual(self.client.run("queue", "receive", "q", "--delete").strip(), "job")


globals().update({f"Release{commit}Test": type(
    f"Release{commit}Test", (CommandCases, unittest.TestCase), {"release": commit})
    for commit in RELEASES})

if __name__ == "__main__":
    main()
