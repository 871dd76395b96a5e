"""Gateways whose system clock is an hour behind at their start, and is then corrected."""

import time
import unittest

from support.cluster_case import ClusterCase
from support.gateway_daemon import Gateway
from support.preloading import preloading


class WrongClock(ClusterCase):
    def test_a_correction_and_a_crash_expire_nothing(self):
        corrected = self.folder / "corrected"
        environment = preloading("clock_jump.c", self.folder)
        environment["CLOCK_JUMP_TRIGGER"] = str(corrected)
        gateway = self.enterContext(Gateway(self.folder, environment=environment))
        gateway.create("q", MessageRetentionPeriod="600")
        gateway.cli("create", "g", "--mode", "durable", "--max-age", "10min")
        for body in ("before", "after"):
            gateway.send("q", body)
            gateway.cli("publish", "g", body)
            corrected.touch()
        self.assertIn(("clock", "warning"), gateway.problems())

        gateway.restart()
        self.wait(lambda: gateway.status().get("state") == "active")
        gateway.cli("publish", "g", "restarted")
        history = gateway.query("history", "g")
        self.assertEqual([history["first"], history["last"]], [1, 3])
        before, after = gateway.receive("q", MaxNumberOfMessages=10, AttributeNames=["All"])
        self.assertEqual([before["Body"], after["Body"]], ["before", "after"])
        self.assertAlmostEqual(int(after["Attributes"]["SentTimestamp"]) / 1000,
                               time.time() + 3600, delta=300)


if __name__ == "__main__":
    unittest.main()
