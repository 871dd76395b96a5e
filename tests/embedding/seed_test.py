"""What an embedded node takes from its seed and its certificate."""

import unittest

from embedding_case import EmbeddingCase
from harness.cluster.daemon import Daemon
from harness.paths import BIN
from python_case import canopy


class Seeds(EmbeddingCase):
    def daemon(self, *arguments):
        daemon = self.enterContext(Daemon("a", self.folder, BIN, arguments))
        daemon.wait_for_log("active in the ring")
        daemon.wait_for_log("listening on")
        return daemon

    def test_a_node_takes_the_settings_that_it_was_not_given(self):
        seed = self.daemon("--group-creators", "peer:a", "--group-operators", "peer:a",
                           "--limit-payload", "64KiB", "--profile", "wan")
        node = self.enterContext(canopy.Node(join=seed.peer_address(), name="b"))
        for number in range(24):
            with self.assertRaises(canopy.Error) as raised:
                node.create(f"g{number}")
            self.assertIs(raised.exception.code, canopy.Code.DENIED)
            self.assertTrue(seed.succeeds("create", f"g{number}"))
        with self.assertRaises(canopy.Error):
            node.publish("g0", bytes(70_000))
        self.enterContext(canopy.Node(join=node.address, limit_payload="1MiB"))
        self.assertEqual([one["message"].split()[0] for one in seed.query("doctor")["findings"]
                          if one["severity"] != "ok"], ["--limit-payload"])

    def test_the_seed_manages_the_groups_of_a_node_without_a_name(self):
        seed = self.daemon("--gateway", "127.0.0.1:0", "--allow-anonymous",
                           "--data", self.folder / "data")
        for group, options in (("orders", {}), ("own", {"name": "script"})):
            with canopy.Node(join=seed.peer_address(), **options) as node:
                node.create(group, mode="durable")
            self.assertEqual(seed.succeeds("delete", group), not options)

    def test_the_name_is_the_certificates(self):
        for words in (["init", "."], ["issue", ".", "a"], ["issue", ".", "web"]):
            self.run_program(BIN / "canopy", "ca", *words)
        seed = self.daemon("--tls-ca", self.folder / "ca.pem", "--tls-key", self.folder / "a.key",
                           "--tls-certificate", self.folder / "a.pem")
        with canopy.Node(join=seed.peer_address(), tls_ca=self.folder / "ca.pem",
                         tls_certificate=self.folder / "web.pem",
                         tls_key=self.folder / "web.key") as node:
            self.assertEqual(node.status()["name"], "web")


if __name__ == "__main__":
    unittest.main()
