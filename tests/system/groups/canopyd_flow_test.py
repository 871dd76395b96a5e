"""canopyd --flow and its thresholds. Each case would fail with the option's default value."""

import tempfile
import time
import unittest

from support.daemon_case import start
from support.flow_case import FlowCase
from support.waiting import until

COUNT, WIDTH = 4000, 4095  # more than a subscriber's queue and the group's window hold


class DaemonFlowTest(FlowCase):
    @classmethod
    def setUpClass(cls):
        """Each case starts its own daemon."""

    def setUp(self):
        self.group = "news"

    def flood(self, daemon_options, *join_options):
        """Starts a daemon, a subscriber whose output nobody reads yet, and a publisher."""
        folder = self.enterContext(tempfile.TemporaryDirectory(prefix="canopy-test-"))
        self.ring, self.daemon = start(folder, *daemon_options.split())
        self.addCleanup(self.ring.stop)
        self.reader = self.subscribe(self.daemon, "--name", "slow", *join_options, pipe=True)
        self.sent = self.lines(COUNT, WIDTH)
        self.publisher = self.publish(self.daemon, self.sent)

    def states(self):
        root, = self.ask(self.daemon, "tree", self.group)["nodes"]
        return [slow["state"] for slow in root["slow_consumers"]]

    def assert_left_behind(self):
        self.assertEqual(self.publisher.wait(28), 0)  # the default of --flow-wait-timeout is 30 s
        self.assertEqual(self.states(), ["lagging"])

    def assert_waited_for(self, bytes_per_tenth=0):
        """Reads at that rate for longer than the default --flow-period, then takes the rest."""
        until(self.states, "a full queue")
        data = b""
        for _ in range(30):
            data += self.reader.stdout.read(bytes_per_tenth)
            time.sleep(0.1)  # sets the reader's rate
        self.assertEqual(self.states(), ["limiting"])
        self.assertTrue(data + self.reader.stdout.readall() == self.sent.read_bytes())
        self.finish(self.publisher)

    def test_drop_never_waits(self):
        self.flood("--flow drop --flow-period 24h")
        self.assert_left_behind()

    def test_wait_gives_up_after_its_timeout(self):
        self.flood("--flow wait --flow-wait-timeout 100ms --flow-period 24h")
        self.assert_left_behind()

    def test_subscriber_overrides_the_policy_and_gets_the_period(self):
        self.flood("--flow drop --flow-period 24h", "--flow", "auto", "--count", COUNT)
        self.assert_waited_for()

    def test_min_bytes_admits_a_slower_reader(self):
        self.flood("--flow-min-bytes 1", "--count", COUNT)
        self.assert_waited_for(WIDTH + 1)

    def test_recovery_ends_the_lag(self):
        self.flood("--flow-period 100ms --flow-recovery 100ms")
        self.assert_left_behind()
        began = time.monotonic()
        self.spawn(["sed", "d"], stdin=self.reader.stdout)
        until(lambda: "'slow' has caught up" in self.daemon.log.read_text(), "the recovery")
        self.assertLess(time.monotonic() - began, 10)  # the default
        self.assertEqual(self.states(), [])


if __name__ == "__main__":
    unittest.main()
