"""The exit statuses of commands whose messages were not delivered."""

import subprocess
import unittest

from harness.full_run import full_only
from harness.paths import BIN
from harness.process import suspend
from support.daemon_case import add_daemon
from support.flow_case import FlowCase
from support.waiting import DEADLINE_S, until

HTTP = ["--http", "127.0.0.1:0", "--http-allow-anonymous"]


class StatusTest(FlowCase):
    @classmethod
    def start_daemons(cls):
        first = add_daemon(cls.ring, ["--scribe-heartbeat", "200ms", *HTTP])
        cls.ring.add(2, ["--scribe-heartbeat", "200ms", *HTTP, "--join", first.address])
        cls.ring.wait_for(cls.ring.is_complete, DEADLINE_S, "the ring")

    def test_lines_that_outlast_the_last_worker_of_a_created_group_fail(self):
        self.canopy(self.first, "create", self.group)
        worker = self.subscribe(self.first, "--queue-group", "w", "--prefetch", 1, "--exec",
                                "echo running; sleep 600")
        publisher = self.publish(self.first, self.lines(20), "--reconnect", "1")
        until(lambda: "running" in worker.out.read_text(), "the first job")
        worker.terminate()
        self.assertEqual(publisher.wait(DEADLINE_S), 1)

    def test_unwritten_lines_count_as_a_loss(self):
        reader = self.subscribe(self.first, "--fail-on-loss", pipe=True)
        # Once it has begun to write a line that exceeds the pipe, the rest is certain to be left.
        self.finish(self.publish(self.first, self.lines(1, 200_000)))
        reader.stdout.read(1)
        reader.terminate()
        self.assertEqual(reader.wait(DEADLINE_S), 1)
        self.assertIn("not written", reader.err.read_text())


class SilentServerTest(FlowCase):
    start_daemons = classmethod(StatusTest.start_daemons.__func__)

    @full_only
    def test_lines_move_on_from_a_silent_server(self):
        reader = self.subscribe(self.first)
        servers = f"{self.last.console_url()},{self.first.console_url()}"
        publisher = self.spawn([BIN / "canopy", "--server", servers, "publish", self.group,
                                "--lines"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
        publisher.stdin.write(b"before\n")
        publisher.stdin.flush()
        until(lambda: "before" in reader.out.read_text(), "the first line")
        suspend(self.last.process)
        publisher.communicate(b"after\n", 2 * DEADLINE_S)
        self.last.process.kill()
        self.assertEqual(publisher.returncode, 0)
        until(lambda: "after" in reader.out.read_text(), "the second line")


if __name__ == "__main__":
    unittest.main()
