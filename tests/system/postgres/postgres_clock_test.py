"""A gateway and its database, whose clocks are both an hour behind and are then corrected."""

import time
import unittest

from harness.cluster.postgres import ROLE
from support.cluster_case import PostgresCase
from support.gateway_daemon import Gateway
from support.preloading import preloading


class WrongClock(PostgresCase):
    def test_a_correction_while_the_gateway_is_stopped_expires_nothing(self):
        corrected = self.folder / "corrected"
        environment = preloading("clock_jump.c", self.folder)
        environment["CLOCK_JUMP_TRIGGER"] = str(corrected)
        gateway = self.gateways["a"] = self.enterContext(
            Gateway(self.folder, *self.arguments, environment=environment))
        self.wait(lambda: gateway.is_ready() and gateway.status().get("state") == "active")
        self.wait_for_owners(gateway, "aaaa")
        gateway.create("q", MessageRetentionPeriod="600")
        gateway.cli("create", "g", "--mode", "durable", "--max-age", "10min")
        gateway.send("q", "before")
        gateway.cli("publish", "g", "before")

        gateway.stop()
        corrected.touch()
        self.sql(f"""create function public.now() returns timestamptz stable language sql
                       return pg_catalog.now() + interval '1 hour';
                     alter role {ROLE} in database {self.database}
                       set search_path = public, pg_catalog""")
        gateway.restart()
        self.wait(lambda: gateway.is_ready() and gateway.status().get("state") == "active")
        self.wait_for_owners(gateway, "aaaa")
        gateway.send("q", "after")
        gateway.cli("publish", "g", "after")
        self.assertEqual(gateway.query("history", "g")["first"], 1)
        before, after = gateway.receive("q", MaxNumberOfMessages=10, AttributeNames=["All"])
        self.assertEqual([before["Body"], after["Body"]], ["before", "after"])
        self.assertAlmostEqual(int(after["Attributes"]["SentTimestamp"]) / 1000,
                               time.time() + 3600, delta=300)


if __name__ == "__main__":
    unittest.main()
