"""Daemons on loopback with the configuration and the certificates of docs/deploying.md.

The name that the certificates have in common is localhost here, so that it needs no DNS.
"""

import os
import re
import signal
import subprocess
import unittest

from harness.clients.nats import RawNats
from harness.paths import BIN, SOURCE
from harness.process import Process
from nats_case import HERE, NatsCase
from support.daemon import Daemon
from support.waiting import DEADLINE_S, until

PAGE = (SOURCE / "docs/deploying.md").read_text().replace("canopy.internal", "localhost")
PREPARE = re.search(r"^canopy ca init.*?^EOF\n", PAGE, re.MULTILINE | re.DOTALL)[0]
BUNDLE = re.search(r"do (canopy ca bundle .*) \\", PAGE)[1]
OWN_NAME_ONLY = BUNDLE.partition(" --alt-name")[0]
REFUSED = re.search(r"^python3 - .*\n((?:.*\n)*?)EOF", PAGE, re.MULTILINE)[1]


class TlsFailover(NatsCase):
    def setUp(self):
        self.site = self.folder / self.id().rpartition(".")[2][:16]
        self.site.mkdir()
        self.shell(PREPARE)
        self.authority = self.site / "pki/ca.pem"
        self.token = (self.site / "etc/tokens").read_text().split()[0]
        self.daemons = []

    def shell(self, script):
        return subprocess.check_output(
            ["bash", "-euo", "pipefail", "-c", script], cwd=self.site, text=True,
            env=os.environ | {"PATH": f"{BIN.resolve()}:{os.environ['PATH']}"}, timeout=DEADLINE_S)

    def install(self, name, bundle):
        self.shell(f"h={name}; mkdir -p $h; {bundle} | tar -xmC $h")

    def host(self, bundle=BUNDLE, *arguments, without="join"):
        name = f"host{len(self.daemons) + 1}"
        self.install(name, bundle)
        text = (self.site / "etc/canopyd.toml").read_text()
        text = re.sub(rf"^(data|control.*|join|{without}) =.*", "", text, flags=re.MULTILINE)
        text = re.sub(r"0\.0\.0\.0:\d+", "127.0.0.1:0", text)
        config = self.site / f"{name}.toml"
        config.write_text(text.replace("/etc/canopy", str(self.site / name)))
        seed = ["--join", self.daemons[0].address] if self.daemons else []
        daemon = self.enterContext(
            Daemon(name, self.site, ["--config", config, *seed, *arguments]))
        daemon.wait_for_log(r"metrics at .*\n")
        assert daemon.has_announced_its_address()
        until(lambda: daemon.query("status")["state"] == "active", f"{name} to join")
        self.daemons.append(daemon)
        return daemon

    @staticmethod
    def warnings(daemon):
        return "".join(finding["message"] for finding in daemon.query("doctor")["findings"]
                       if finding["check"] == "failover")

    def wait_until_all_are_advertised(self):
        def count():
            client = RawNats(self.daemons[0].nats_url())
            client.close()
            return len(client.info.get("connect_urls", []))

        until(lambda: count() == len(self.daemons), "the addresses of all daemons")

    def libnats_client(self, daemon):
        return self.enterContext(Process(self.site / "client.log", [
            self.compile(HERE / "tls_failover.c"),
            daemon.nats_url().replace("127.0.0.1", "localhost"), self.authority, self.token]))

    def test_the_client_refuses_a_certificate_without_the_common_name(self):
        client = self.libnats_client(self.host(OWN_NAME_ONLY))
        self.assertEqual(client.process.wait(DEADLINE_S), 1)
        self.assertIn("mismatch", client.output())

    def test_a_client_that_verifies_survives_its_daemon(self):
        first, second = self.host(), self.host()
        self.wait_until_all_are_advertised()
        client = self.libnats_client(first)
        client.wait_for_log("ready")
        self.assertEqual([self.warnings(first), self.warnings(second)], ["", ""])
        first.kill()

        def publish_until_the_client_ends():
            second.succeeds("publish", "news", "again")
            return not client.is_running()

        until(publish_until_the_client_ends, "the failover")
        self.assertIn("received again", client.output())

    def test_strangers_are_refused(self):
        daemon = self.host()
        script = REFUSED.replace("4222", daemon.nats_url().rpartition(":")[2])
        self.assertEqual(self.shell(f"python3 - 127.0.0.1 <<'EOF'\n{script}EOF"),
                         "-ERR 'Authorization Violation'\n")
        url = daemon.console_url().replace("127.0.0.1", "localhost")
        curl = re.search(r"^(curl .*) 'https:", PAGE, re.MULTILINE)[1]
        self.assertEqual(self.shell(f"{curl} --noproxy localhost {url}/v1/ring"), "401\n")

    def test_the_doctor_warns_until_a_renewal_adds_a_common_name(self):
        first, second = self.host(), self.host(OWN_NAME_ONLY)
        for daemon, other in ((first, second), (second, first)):
            until(lambda: other.nats_url().removeprefix("tls://") in self.warnings(daemon),
                  "the warning")
        self.install("host2", f"{BUNDLE} --renew")
        second.signal(signal.SIGHUP)
        until(lambda: not self.warnings(first) + self.warnings(second), "the end of the warnings")

    def test_names_that_only_pairs_share_are_not_enough(self):
        for names in ("ab", "bc", "ac"):
            self.host(OWN_NAME_ONLY + "".join(f" --alt-name {n}" for n in names))
        for daemon in self.daemons:
            self.assertTrue(until(lambda: self.warnings(daemon), "the warning"))

    def test_wildcards_count_and_a_daemon_without_tls_does_not(self):
        first = self.host(f"{OWN_NAME_ONLY} --alt-name '*.canopy.example'")
        self.host(f"{OWN_NAME_ONLY} --alt-name NATS.canopy.example")
        self.wait_until_all_are_advertised()
        self.assertEqual(self.warnings(first), "")
        plain = self.host(without="nats-certificate|nats-key")
        until(lambda: plain.nats_url().removeprefix("nats://") in self.warnings(first), "a warning")

    def test_an_advertised_name_must_be_certified(self):
        daemon = self.host(BUNDLE, "--nats-advertise", "other.invalid:4222")
        self.assertIn("lacks 'other.invalid'", self.warnings(daemon))


if __name__ == "__main__":
    unittest.main()
