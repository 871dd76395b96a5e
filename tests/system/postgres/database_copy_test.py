"""A gateway on a copy of the database never acts on the original."""
import re
import subprocess
import unittest

from harness.cluster.postgres import program
from support.cluster_case import PostgresCase
from support.gateway_daemon import Gateway


class DatabaseCopy(PostgresCase):
    def start_on_copy(self, *more):
        """The original's gateways are still listed in the copy, as after a quick restore."""
        copy = self.new_database()
        dump = subprocess.check_output(
            [program("pg_dump"), "--schema=canopy", self.cluster.url(self.database)], text=True)
        self.cluster.sql(dump, copy)
        self.cluster.sql("update canopy.gateway set expires = now() + interval '3s'", copy)
        self.gateways["trial"] = self.enterContext(Gateway(
            self.folder, *self.cluster.storage_arguments(copy), *more, name="trial", data=False))
        return self.gateways["trial"]

    def check_trial(self, *more):
        original = self.gateways["a"]
        original.send("q", "saved")
        trial = self.start_on_copy(*more)
        self.wait(trial.is_ready)
        self.assertEqual(trial.take_all("q"), ["saved"])
        trial.send("q", "trial")
        self.assertEqual(original.take_all("q"), ["saved"])
        self.assertEqual(trial.take_all("q"), ["trial"])

    def test_the_copy_does_not_contact_the_original(self):
        self.start("a", "--queue", "q")
        self.check_trial()
        for name, other in (("a", "trial"), ("trial", "a")):
            self.assertNotIn(f'"{other}"', self.gateways[name].cli("--json", "ring"))

    def test_the_copy_stays_apart_in_the_same_ring(self):
        original = self.start("a", "--queue", "q")
        self.check_trial("--join",
                         re.search(r"listening on (\S+)", original.output())[1])

    def test_the_copy_leaves_the_other_pools_and_stores_of_the_original_alone(self):
        original = self.start("a", data=True)
        second = self.new_database()
        original.cli("storage", "add", "second", self.cluster.url(second), "--partitions", 2)
        for queue, pool in (("pooled", "second"), ("embedded", "peer:a")):
            original.create(queue)
            original.cli("queue", "migrate", queue, "--to", pool)
            original.send(queue, queue)
        trial = self.start_on_copy()
        self.assertTrue(trial.says("which may be a copy"))
        self.wait(trial.is_ready)
        problems = {row["pool"]: row["problem"]
                    for row in trial.query("storage", "ls")["partitions"]}
        self.assertEqual({pool for pool in problems if problems[pool]}, {"second", "peer:a"})
        self.assertEqual(trial.error_of("PurgeQueue", "pooled"), "ServiceUnavailable")
        self.assertEqual(self.cluster.sql("select count(*) from canopy.gateway", second), "1")
        original.stop()
        self.wait(lambda: self.cluster.sql(
            "select max(expires) < now() - interval '2s' from canopy.gateway", second) == "t")
        original.start()
        self.wait(lambda: not any(row["problem"]
                                  for row in original.query("storage", "ls")["partitions"]))
        for queue in ("pooled", "embedded"):
            self.assertEqual(original.take_all(queue), [queue])


if __name__ == "__main__":
    unittest.main()
