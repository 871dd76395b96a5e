"""Publishers wait for queue members that read nothing for a while, over HTTP and NATS."""

import re
import subprocess
import unittest

from harness.clients.nats import RawNats
from harness.full_run import FULL
from support.waiting import DEADLINE_S
from support.web_case import WebCase

JOBS = 600
PAUSE_S = 70 if FULL else 2  # other clients are disconnected after 60 s


class SlowWorkers(WebCase):
    def test_no_job_is_dropped(self):
        peer = self.start("a", "--nats", "127.0.0.1:0", "--nats-allow-anonymous",
                          "--flow-period", "100ms", "--flow-wait-timeout", "100ms")
        stream = self.events(peer, "http", "?queue_group=w&at_most_once=true")
        nats = RawNats(re.search(r"nats://[\d.:]+", peer.output())[0])
        self.addCleanup(nats.close)
        nats.connect()
        nats.flush("SUB nats w 1")
        jobs = self.folder / "jobs"
        jobs.write_text("".join(f"{number:<100000}\n" for number in range(JOBS)))
        publishers = [subprocess.Popen(peer.client("publish", name, "--lines"),
                                       stdin=self.enterContext(jobs.open()))
                      for name in ("http", "nats")]
        for publisher in publishers:
            self.addCleanup(publisher.kill)
        self.assertRaises(subprocess.TimeoutExpired, publishers[0].wait, PAUSE_S)
        self.assertCountEqual([int(stream.next()["payload"]) for _ in range(JOBS)], range(JOBS))
        self.assertCountEqual([int(nats.next().payload) for _ in range(JOBS)], range(JOBS))
        self.assertEqual([publisher.wait(DEADLINE_S) for publisher in publishers], [0, 0])


if __name__ == "__main__":
    unittest.main()
