"""What `canopy doctor` says about listeners on wildcards, each in a network of its own."""

import os
import subprocess
import unittest

from harness.cluster.daemon import Daemon
from harness.paths import BIN, temporary_folder

ISOLATE = ["unshare", "--net", "--uts", "sh", "-c",
           'ip link set lo up && hostname host1 && exec "$@"', "sh"]
LISTENERS = {"http": 7480, "nats": 4222, "gateway": 9324}
ANONYMOUS = ["--http-allow-anonymous", "--nats-allow-anonymous", "--allow-anonymous"]


class SetupWarnings(unittest.TestCase):
    def setUp(self):
        if subprocess.run([*ISOLATE, "true"], check=False).returncode != 0:
            self.skipTest("network namespaces are not available")
        self.folder = self.enterContext(temporary_folder())

    def start(self, name, host, *arguments):
        listeners = [f"--{option}={host}:{port}" for option, port in LISTENERS.items()]
        keys = {"AWS_ACCESS_KEY_ID": "app", "AWS_SECRET_ACCESS_KEY": "secret"}
        daemon = self.enterContext(Daemon(name, self.folder, BIN, [*listeners, *arguments],
                                          before=ISOLATE, env=os.environ | keys))
        daemon.wait_for_log(r"queues at .*\n")
        return daemon

    def start_with_tls(self, name, *alt_names):
        pki, tokens = self.folder / name, self.folder / "tokens"
        for words in (["init", pki], ["issue", pki, name, *alt_names]):
            subprocess.run([BIN / "canopy", "ca", *words], check=True, capture_output=True)
        tokens.write_text("0123456789abcdef0123 admin\n")
        files = [f"--{option}-{kind}={pki / name}.{suffix}" for option in LISTENERS
                 for kind, suffix in (("certificate", "pem"), ("key", "key"))]
        return self.start(name, "0.0.0.0", "--http-token-file", tokens, *files,
                          "--data", pki / "data")

    @staticmethod
    def curl(daemon, *arguments):
        return subprocess.check_output(
            ["nsenter", "--net", f"--target={daemon.process.pid}", "curl", "-fs", "--noproxy", "*",
             *arguments], text=True, timeout=60)

    @staticmethod
    def warnings(daemon):
        return sorted(f"{each['check']}: {each['message']}"
                      for each in daemon.query("doctor")["findings"] if each["severity"] != "ok")

    def test_open_listeners_and_queues_in_memory(self):
        for name, host in (("v4", "0.0.0.0"), ("v6", "[::]")):
            daemon = self.start(name, host, *ANONYMOUS)
            self.assertRegex("\n".join(self.warnings(daemon)), r"^access: .*--gateway .*\n"
                             r"access: .*--http .*\naccess: .*--nats .*\npersistence: .*$")
            self.assertFalse(daemon.succeeds("doctor", "--strict"))
            metrics = self.curl(daemon, "http://127.0.0.1:7480/metrics")
            self.assertIn("canopy_findings{", metrics)
            self.assertNotRegex(metrics, r"canopy_findings\{.*\} [^0]")

    def test_anonymous_clients_on_loopback_are_no_problem(self):
        daemon = self.start("local", "127.0.0.1", *ANONYMOUS, "--data", self.folder / "data")
        self.assertEqual(self.warnings(daemon), [])

    def test_urls_use_the_host_name_if_only_that_is_certified(self):
        daemon = self.start_with_tls("host1")
        self.assertEqual([daemon.console_url(), daemon.nats_url(), daemon.queues_url()],
                         ["https://host1:7480", "tls://host1:4222", "https://host1:9324"])
        self.assertEqual(self.warnings(daemon), [])
        self.assertIn("https://host1:9324/", str(daemon.query("queue", "create", "jobs")))
        self.curl(daemon, "--resolve", "host1:7480:127.0.0.1", "--cacert",
                  self.folder / "host1/ca.pem", daemon.console_url() + "/readyz")
        daemon.query("queue", "send", "https://127.0.0.1:9324/000000000000/jobs", "an older URL")

    def test_a_certified_address_stays_in_urls(self):
        daemon = self.start_with_tls("host1", "--alt-name", "127.0.0.1")
        self.assertEqual(daemon.queues_url(), "https://127.0.0.1:9324")
        self.assertEqual(self.warnings(daemon), [])

    def test_urls_that_fail_verification(self):
        daemon = self.start_with_tls("other")
        self.assertEqual([warning.partition(",")[0] for warning in self.warnings(daemon)],
                         [f"hostname: clients refuse {url}" for url in (
                             daemon.console_url(), daemon.queues_url(), daemon.nats_url())])


if __name__ == "__main__":
    unittest.main()
