"""A consumer keeps its filter, on both stores."""
import subprocess
import unittest

from durable_case import Peers
from support.cluster_case import ClusterCase, PostgresCase
from support.waiting import DEADLINE_S


class Filters(Peers):
    def read(self, consumer, pattern=None, status=0):
        words = ["--consumer", consumer, *(["--filter", pattern] if pattern else [])]
        result = subprocess.run(
            self.store.client("join", "g", "--from=earliest", "--until-end", "--raw", *words),
            capture_output=True, text=True, timeout=DEADLINE_S)
        self.assertEqual(result.returncode, status, result.stderr)
        self.said = result.stderr
        return result.stdout.split()

    def send(self):
        for region in "eu", "us":
            self.store.cli("publish", f"o.{region}.1", region)

    def test_no_run_skips_what_the_stored_filter_matches(self):
        self.store = self.start_store()
        self.store.cli("create", "g", "--mode", "durable", "--subjects", "o.>")
        self.send()
        self.assertEqual(self.read("eu", "o.eu.>"), ["eu"])
        self.assertEqual(self.read("all"), ["eu", "us"])
        # A commit creates a consumer without a stored filter, as earlier releases did.
        epoch = self.store.query("history", "g")["epoch"]
        self.store.cli("call", "commit", "g", "--set=consumer=old", f"--set=position={epoch}-1")
        self.assertEqual(self.read("old", "o.us.*"), ["us"])
        self.assertIn("no stored filter", self.said)
        self.send()
        self.restart(self.store)
        self.wait(lambda: self.store.succeeds("history", "g"))

        for consumer, pattern, stored in [("eu", "o.us.>", "'o.eu.>'"), ("eu", "o.*.*", "'o.eu.>'"),
                                          ("all", "o.eu.>", "no filter"),
                                          ("old", "o.us.1", "'o.us.*'")]:
            self.assertEqual(self.read(consumer, pattern, status=1), [])
            self.assertIn(stored, self.said)
        for history in self.store.query("history", "g"), self.store.query("call", "history", "g"):
            self.assertEqual(history["consumers"], {"eu": 2, "all": 2, "old": 2})
            self.assertEqual(history["filters"], {"eu": "o.eu.>", "all": "", "old": "o.us.*"})
        self.assertIn("2 behind, filter o.eu.>", self.store.cli("history", "g"))

        self.assertEqual(self.read("eu", "o.eu.>"), ["eu"])
        self.assertNotIn("warning", self.said)
        self.assertEqual(self.read("old"), ["eu", "us"])
        self.assertIn("has the filter 'o.us.*'", self.said)
        self.store.cli("history", "g", "--forget", "eu")
        self.assertEqual(self.read("eu", "o.us.>"), ["us", "us"])


class Embedded(Filters, ClusterCase):
    def start_store(self):
        return self.peer("store", gateway=True, data=True)


class OnPostgres(Filters, PostgresCase):
    def start_store(self):
        return self.start_pair()[0]


if __name__ == "__main__":
    unittest.main()
