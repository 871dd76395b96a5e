"""What must outlast a restart is refused where nothing would store it."""

import unittest

from support.cluster_case import joins
from support.defaults_case import DefaultsCase
from support.web_case import GATEWAY, group_path

RESTRICT = ("create", "payroll", "--allow-join", "nobody")
LASTING = [RESTRICT, ("create", "prices", "--allow-publish", "nobody"),
           ("create", "ledger", "--mode", "durable"), ("access", "open", "--allow-join", "nobody")]
HTTP = ("--http", "127.0.0.1:0", "--http-allow-anonymous")
KEYS = "[ci]\naws_access_key_id = CI\naws_secret_access_key = test-secret\n"


class WithoutData(DefaultsCase):
    def assert_refused(self, peer, names):
        peer.cli("create", "open")
        for words in LASTING:
            self.assertRegex(peer.cli(*words, status=1), f"--data: {names}\\b")
        self.assertEqual([each["group"] for each in peer.query("groups", "--all")["groups"]],
                         ["open"])
        self.assertEqual(peer.query("access", "open")["join"], "anyone")

    def test_a_lone_daemon_refuses_restricted_and_durable_groups(self):
        a = self.peer("a")
        a.launch(*GATEWAY, *HTTP)
        a.wait_until_listening()
        self.wait_for_ring(a)
        self.assert_refused(a, "a")
        answer = a.call(group_path("payroll", "create?join=nobody"), "", token=None)[1]
        self.assertEqual(answer["error"], "no_storage")
        a.cli("create", "sequence", "--mode", "ordered")

    def test_a_founder_without_data_is_named_although_another_daemon_has_data(self):
        founder, store = self.peers(["founder", "store"])
        founder.launch()
        store.launch(*store.data_flag, *GATEWAY, *joins([founder]))
        self.wait_for_ring(founder, store)
        self.assert_refused(store, "founder")

    def test_a_daemon_that_may_found_the_cluster_again_is_named(self):
        store, eager = self.peers(["store", "eager"])
        store.launch(*store.data_flag, *GATEWAY)
        self.wait_for_ring(store)
        eager.launch("--found", *joins([store]))
        self.wait_for_ring(store, eager)
        self.assert_refused(store, "eager")

    def test_most_seeds_need_data(self):
        a, b, c = peers = self.peers("abc")
        a.launch(*a.data_flag, *GATEWAY, *joins(peers))
        for peer in b, c:
            peer.launch(*joins(peers))
        self.wait_for_ring(*peers)
        self.assert_refused(a, "b c")
        b.stop()
        b.launch(*b.data_flag, *joins(peers))
        self.wait_for_ring(*peers)
        for words in LASTING:
            a.cli(*words)

    def test_a_daemon_that_restarts_before_its_gateway_promises_nothing(self):
        store, plain = self.peers(["store", "plain"])
        store.launch(*store.data_flag, *GATEWAY)
        plain.launch(*joins([store]))
        self.wait_for_ring(store, plain)
        plain.cli(*RESTRICT)
        plain.cli("create", "ledger", "--mode", "durable")
        for peer in plain, store:
            peer.stop()
        plain.restart()
        self.wait(lambda: plain.succeeds("status"), "the control socket")
        plain.cli("publish", "ledger", "early", "--timeout", "1", status=1)
        self.assertNotIn('"joined"',
                         plain.try_cli("join", "payroll", "--json", "--timeout", "1").stdout)
        store.restart()
        self.wait_for_ring(store, plain)
        self.assertTrue(plain.query("publish", "ledger", "late")["stored"])
        self.assertIn("denied", plain.cli("join", "payroll", status=1))

    def test_a_gateway_that_checks_keys_needs_a_place_for_its_messages(self):
        gateway = ["--gateway", "127.0.0.1:0", "--credentials", self.file("keys", KEYS)]
        self.assertRegex(self.refusal(*gateway, status=1), "--data.*--storage")
        a = self.peer("a")
        a.launch(*gateway, *a.data_flag, "--queue", "jobs")
        self.wait_for_log(a, "queues at")
        a.cli("queue", "send", "jobs", "job")
        a.restart()
        self.wait_for_log(a, "queues at")
        self.assertEqual(a.cli("queue", "receive", "jobs", "--delete"), "job\n")

    def test_such_a_gateway_shares_no_queues_with_peers_that_prove_nothing(self):
        errors = self.refusal("--gateway", "127.0.0.1:0", "--credentials", self.file("keys", KEYS),
                              "--data", self.folder / "data", "--queue-scope", "ring",
                              "--allow-any-peer", status=1)
        self.assertIn("--secret-file", errors)


if __name__ == "__main__":
    unittest.main()
