"""Faults of peers, deliveries and embedded stores, as doctor, alerts and console report them."""

import json
import os
import signal
import socket
import subprocess
import unittest

from diagnosis_case import DiagnosisCase, kinds, problems, scrape, slow
from harness.process import free_port, suspend
from support.preloading import preloading
from support.waiting import until
from support.web_case import GATEWAY

WARNING = "CanopyDoctorWarning"
SHARED = (*GATEWAY, "--queue-scope", "ring")
SEPARATE = (*GATEWAY, "--queue-scope", "local")


class Peers(DiagnosisCase):
    def test_a_rolling_restart_raises_nothing(self):
        addresses = {name: f"127.0.0.1:{free_port()}" for name in ("r1", "r2", "r3")}
        seeds = [word for address in addresses.values() for word in ("--join", address)]
        peers = [self.daemon(name, *seeds, *SEPARATE, listen=address, ready=False)
                 for name, address in addresses.items()]
        self.wait_for_ring(*peers)
        self.assert_healthy(*peers)
        scrapes = [scrape(peers)]
        for peer in peers:
            self.leave(peer)
            for other in set(peers) - {peer}:
                until(lambda: self.gone(other) == {peer.name: "left"})
                self.assertEqual(kinds(other.ok("/v1/doctor")["findings"]), set())
            scrapes += [scrape(peers), scrape(peers)]
            peer.log.write_text("")
            peer.start()
            peer.wait_until_listening()
            scrapes.append(scrape(peers))
            self.wait_for_ring(*peers)
            until(lambda: peer.call("/readyz")[0] == 200)
            for other in peers:
                self.assertEqual(kinds(other.ok("/v1/health")["findings"]), set())
                self.assertEqual(self.gone(other), {})
            scrapes.append(scrape(peers))
        self.assert_alerts(scrapes, [], ever=True)

    def test_a_crashed_peer_is_reported_until_it_is_forgotten(self):
        a = self.daemon("a")
        b, c, e = (self.daemon(name, "--join", a.address) for name in "bce")
        d = self.daemon("d", "--join", a.address, *SEPARATE)
        self.wait_for_ring(a, b, c, d, e)
        self.leave(d)
        self.leave(e)
        self.kill(c)
        for peer in (a, b):
            until(lambda: self.gone(peer) == {"c": "failed", "d": "left"})
            self.assert_diagnosis(peer, ["outbound warning"], "'c'.*ring --forget")
        self.assertEqual(a.ok("/v1/ring")["gone"][-1]["addresses"], [c.address])
        self.assertRegex(a.cli("status"), r"ready +yes\nwarning +outbound: .*'c'")
        self.assert_alerts([scrape([a, b])], [WARNING])

        self.assertEqual(a.call("/v1/forget-peer?name=c", "", token="inspect")[0], 403)
        for name in ("b", "d", "nobody"):
            self.assert_refused(a.call(f"/v1/forget-peer?name={name}", ""), 404, f"'{name}'")
        self.assertIn("forgot c", a.cli("ring", "--forget", "c"))
        self.assert_healthy(a, b)
        self.assertEqual(self.gone(b), {"d": "left"})

    def test_a_paused_peer_is_no_firewall_and_loses_no_application_messages(self):
        options = (*SHARED, "--nats", "127.0.0.1:0")
        a = self.daemon("p1", *options)
        b, c = (self.daemon(name, "--join", a.address, *options) for name in ("p2", "p3"))
        self.wait_for_ring(a, b, c)
        self.assertIn("keeps queues in the ring", until(lambda: a.succeeds("doctor", "--strict")
                                                        and a.cli("doctor")))
        suspend(c.process)
        until(lambda: kinds(self.doctor(a)[1]) - {"storage error"}
              == {"split error", "outbound warning"}, lambda: self.doctor(a))
        c.process.send_signal(signal.SIGCONT)
        self.wait_for_ring(a, b, c)
        for peer in (a, b, c):
            self.assert_diagnosis(peer, [])
            counters = peer.counters()
            self.assertEqual((counters["tree.multicasts_missed"], counters["tree.order_gaps"]),
                             (0, 0))

    def test_several_crashes_are_no_split_and_transient_peers_need_no_forgetting(self):
        a = self.daemon("k1")
        others = [self.daemon(name, "--join", a.address, *options)
                  for name, *options in (["k2"], ["k3"], ["k4", "--transient"])]
        self.wait_for_ring(a, *others)
        for peer in others:
            self.kill(peer)
        until(lambda: a.output().count("declared dead") == 3, a.log_tail)
        expected = {"outbound warning", "majority warning"}
        self.assertEqual(kinds(a.query("status")["findings"]), expected)
        self.assert_diagnosis(a, expected, "(?s)'k2'.*'k3'")
        self.assert_alerts([scrape([a])], [WARNING])
        self.assertFalse(a.succeeds("ring", "--forget", "k2", "unknown", "k3"))
        self.assert_diagnosis(a, [])

    def test_a_hung_peer_is_evicted_although_the_kernel_reports_no_silence(self):
        a = self.daemon("sandboxed", env=os.environ | preloading("timeless_tcp.c", self.folder))
        b = self.daemon("hung", "--join", a.address)
        self.wait_for_ring(a, b)
        suspend(b.process)
        self.wait_for_ring(a)
        a.cli("create", "g")

    def test_settings_that_must_be_equal(self):
        secret, entry = self.group_token("operator")
        common = (*SHARED, "--group-operators", entry, "--sqs-tags", "7")
        a = self.daemon("s1", "--group-operators", "peer:s1", *common)
        odd = {"--pastry-lease": "3s", "--limit-payload": "64KiB", "--region": "eu-west-1",
               "--scribe-root-replicas": "3", "--sqs-deduplication": "1min",
               "--sns-http-deny": "10.0.0.0/8"}
        b = self.daemon("s2", "--join", a.address, *common, *map("=".join, odd.items()))
        for peer in (a, b):
            self.assert_diagnosis(peer, ["settings warning"], "--region differs.*eu-west-1")
            findings = problems(self.doctor(peer)[1])
            self.assertCountEqual([one["message"].split()[0] for one in findings],
                                  [*odd, "--group-operators"])
            self.assertNotIn(secret, str(findings))
        self.assert_alerts([scrape([a, b])], [WARNING])
        self.leave(b)
        b.log.unlink()
        b = self.daemon("s2", "--join", a.address, *common, "--group-operators", "peer:s1",
                        "--zone", "other", "--limit-clients", "9", "--sns-http-requests", "9")
        self.assert_healthy(a, b)

    def test_a_wrong_advertised_address(self):
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        a = self.daemon("right")
        b = self.daemon("wrong", "--join", a.address,
                        "--advertise", f"127.0.0.1:{closed.getsockname()[1]}")
        self.wait_for_ring(a, b)
        for peer in (a, b):
            self.assertEqual(self.probed(peer), {"right": "ok", "wrong": "one-way"})
        self.assert_diagnosis(a, ["outbound error"], "cannot connect to peer 'wrong'")
        self.assert_diagnosis(b, ["inbound error"], "--advertise")
        self.assert_alerts([scrape([a, b])], ["CanopyPeerUnreachable"])

    def test_a_failed_reload_is_reported_until_one_succeeds(self):
        tokens = self.folder / "reloaded"
        tokens.write_text(self.token_file.read_text())
        a = self.daemon("reloads", "--http-token-file", tokens, tokens=False)
        tokens.write_text("short admin\n")
        a.process.send_signal(signal.SIGHUP)
        self.assert_diagnosis(a, ["reload error"], "--http-token-file .*line 1")
        self.assert_alerts([scrape([a])], ["CanopyDoctorError"])
        tokens.write_text(self.token_file.read_text())
        a.process.send_signal(signal.SIGHUP)
        self.assert_diagnosis(a, [])

    def old_certificate(self):
        """A self-signed one for the name "test", which has 20 days of several years left."""
        certificate, key = self.certificate(20)
        (self.folder / "index").touch()
        (self.folder / "ca.cnf").write_text("[old]\ndatabase=index\nserial=serial\npolicy=any\n"
                                            "copy_extensions=copy\n[any]\ncommonName=supplied\n")
        for words in (f"req -new -key {key} -subj /CN=test -addext subjectAltName=IP:127.0.0.1 "
                      "-out old.csr",
                      "ca -batch -config ca.cnf -name old -selfsign -rand_serial -outdir . -notext "
                      f"-keyfile {key} -in old.csr -startdate 20200101000000Z -days 20 "
                      f"-out {certificate}"):
            subprocess.run(["openssl", *words.split()], cwd=self.folder, check=True,
                           capture_output=True)
        return certificate, key

    def test_expiring_certificates(self):
        certificate, key = self.old_certificate()
        a = self.daemon("listeners", *GATEWAY, "--nats", "127.0.0.1:0", "--gateway-certificate",
                        certificate, "--gateway-key", key, "--nats-certificate", certificate,
                        "--nats-key", key)
        self.assert_diagnosis(a, ["certificate warning"],
                              "(?s)--gateway-certificate expires.*--nats-certificate expires")
        self.assert_alerts([scrape([a])], ["CanopyCertificateExpiring"])

        pki = self.folder / "pki"
        a.cli("ca", "init", pki)
        a.cli("ca", "issue", pki, "tls", "--days", "7")
        b = self.daemon("tls", "--tls-ca", pki / "ca.pem", "--tls-certificate", pki / "tls.pem",
                        "--tls-key", pki / "tls.key")
        self.assert_healthy(b)
        b = self.daemon("test", "--tls-ca", certificate, "--tls-certificate", certificate,
                        "--tls-key", key)
        self.assert_diagnosis(b, ["certificate warning"], "this peer's certificate expires")
        self.assert_alerts([scrape([b])], ["CanopyCertificateExpiring", WARNING])

    def test_no_url_has_a_wildcard_host(self):
        # The daemon has a network namespace of its own, so the wildcard exposes nothing.
        isolate = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
        if subprocess.run([*isolate, "true"], check=False).returncode != 0:
            self.skipTest("network namespaces are not available")
        for name, wildcard in (("v4", "0.0.0.0"), ("v6", "[::]")):
            a = self.daemon(name, "--gateway", f"{wildcard}:9324", "--allow-anonymous", "--nats",
                            f"{wildcard}:4222", "--advertise", "127.0.0.7:7400", "--topic", "t",
                            "--queue", "q", "--subscription", "t sqs q", "--trusted-network",
                            before=isolate, web=f"{wildcard}:7480", ready=False)
            until(lambda: "queues at" in a.output() and a.query("status")["ready"])
            base = "http://127.0.0.7:9324"
            self.assertEqual((a.queues_url(), a.nats_url()), (base, "nats://127.0.0.7:4222"))
            self.assertEqual(a.console_url(), "http://127.0.0.7:7480")
            self.assertEqual(a.query("call", "status")["gateway"]["url"], base)
            self.assertIn(f"{base}/000000000000/new", a.cli("queue", "create", "new"))
            a.cli("topic", "publish", "t", "x")
            envelope = json.loads(a.cli("queue", "receive", "q", "--wait", "20", "--delete"))
            for link in ("SigningCertURL", "UnsubscribeURL"):
                self.assertTrue(envelope[link].startswith(base + "/"), envelope)


class Gateways(DiagnosisCase):
    def test_a_store_that_cannot_be_written(self):
        a = self.daemon("full", *GATEWAY, "--queue", "q")
        limit = ["prlimit", f"--pid={a.process.pid}"]
        subprocess.run([*limit, "--fsize=1:"], check=True)
        self.assertFalse(a.succeeds("queue", "send", "q", "x"))
        self.assert_diagnosis(a, ["storage error"], "the gateway is not ready: .", ready=False)
        self.assertTrue(a.ok("/v1/storage")["partitions"][0]["problem"])
        self.assert_alerts([scrape([a])],
                           ["CanopyNotReady", "CanopyStoreFailing", "CanopyDoctorError"])
        subprocess.run([*limit, "--fsize=unlimited:"], check=True)
        self.assert_healthy(a)

    def test_a_subscription_that_cannot_deliver(self):
        a = self.daemon("topics", *GATEWAY, "--topic", "orders", "--queue", "billing",
                        "--subscription", "orders sqs billing")
        self.assert_diagnosis(a, [])
        a.cli("queue", "rm", "billing")
        self.assert_diagnosis(a, ["subscription warning"], "orders.*'billing' does not exist")
        a.cli("topic", "publish", "orders", "x")
        until(lambda: a.metrics()["canopy_topic_retried_total"] > 0)
        self.assertEqual(a.metrics()["canopy_topic_dropped_total"], 0)
        a.cli("queue", "create", "billing")
        until(lambda: a.metrics()["canopy_topic_delivered_total"] == 1)

    def test_a_queue_whose_policy_refuses_the_topic(self):
        keys = self.folder / "keys"
        keys.touch(0o600)
        keys.write_text("[default]\naws_access_key_id = key\naws_secret_access_key = secret\n")
        a = self.daemon("policy", "--gateway", "127.0.0.1:0", "--credentials", keys, "--topic", "t",
                        "--queue", "q")
        a.succeeds("topic", "subscribe", "t", "sqs", "q")
        self.assert_diagnosis(a, ["subscription warning"], "does not admit the topic")

    def test_a_missing_dead_letter_queue(self):
        a = self.daemon("redrive", *GATEWAY, "--queue", "dead")
        policy = {"deadLetterTargetArn": "arn:aws:sqs:us-east-1:000000000000:dead",
                  "maxReceiveCount": 1}
        a.sqs("CreateQueue", QueueName="work", Attributes={"RedrivePolicy": json.dumps(policy)})
        self.assert_diagnosis(a, [])
        a.cli("queue", "rm", "dead")
        self.assert_diagnosis(a, ["dead-letter warning"], ":dead of .*:work does not exist")
        self.assert_alerts([scrape([a])], [WARNING])

    def test_a_bridge_that_may_not_join(self):
        a = self.daemon("bridging", *GATEWAY, "--queue", "q")
        a.cli("create", "closed", "--allow-join", "peer:other")
        a.succeeds("bridge", "add", "closed", "q")
        self.assert_diagnosis(a, ["bridge warning"], "from 'closed' to 'q'.*access denied")
        self.assert_alerts([scrape([a])], [WARNING])
        a.cli("bridge", "remove", "closed", "q")
        self.assert_diagnosis(a, [])

    def test_the_gateway_of_a_durable_group_is_away(self):
        plain = self.daemon("plain")
        store = self.daemon("store", *GATEWAY, "--join", plain.address)
        plain.cli("create", "g", "--mode", "durable")
        self.assert_diagnosis(plain, [])
        self.leave(store)
        self.assert_diagnosis(plain, ["durable error"], "group 'g' .*gateway 'store'")
        self.assert_alerts([scrape([plain])], ["CanopyDoctorError"])

    @slow
    def test_a_bridge_whose_log_is_away(self):
        store = self.daemon("logs", *GATEWAY, "--queue-scope", "local")
        store.cli("create", "g", "--mode", "durable")
        a = self.daemon("reading", *GATEWAY, "--queue-scope", "local", "--queue", "q",
                        "--join", store.address)
        a.cli("bridge", "add", "g", "q")
        self.assert_diagnosis(a, [])
        self.leave(store)
        self.assert_diagnosis(a, ["durable error", "bridge warning"], "from 'g' to 'q'.*'logs'")

    @slow
    def test_two_queues_of_one_name_and_a_missing_gateway(self):
        self.leave(self.daemon("twin", *GATEWAY, "--queue", "jobs", "--cluster", "c"))
        (self.folder / "twin.log").unlink()
        a = self.daemon("twin", *SHARED, "--cluster", "c")
        a.cli("queue", "create", "only-here")
        b = self.daemon("other", *GATEWAY, "--queue", "jobs", "--cluster", "c", "--join", a.address)
        self.assert_diagnosis(b, ["storage error"], "'other' .* embedded .*'twin' in the ring")
        self.leave(b)
        b.log.unlink()
        b = self.daemon("other", *SHARED, "--cluster", "c", "--join", a.address)
        for peer in (a, b):
            self.assert_diagnosis(peer, ["storage warning"], r"\A[^\n]*:jobs exists both[^\n]*\Z")
            self.assertEqual(len(peer.ok("/v1/storage")["twins"]), 1)
        self.assert_alerts([scrape([a, b])], [WARNING])
        b.cli("queue", "rm", "jobs")
        self.assert_healthy(a, b)
        self.assertIn("other gateways", b.cli("backup", self.folder / "partial"))

        self.leave(a)
        self.assert_diagnosis(b, ["storage error"], "peer:twin.*storage rm peer:twin")
        self.assert_alerts([scrape([b])], ["CanopyDoctorError", "CanopyPartitionsUnavailable"])
        b.cli("storage", "rm", "peer:twin")
        self.assert_healthy(b)


if __name__ == "__main__":
    unittest.main()
