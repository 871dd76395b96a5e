"""A Python node needs the cluster's secret beyond loopback, and `create` does what it says."""

from harness.cluster import network
from python_case import STORAGE, WAIT, PythonCase, canopy
from support.defaults_case import TWO_LINES, new_secret
from support.namespaces import main_in_namespaces

OWN_ADDRESS = "10.77.0.1"  # exists only in this test's network namespace


class Secret(PythonCase):
    @classmethod
    def setUpClass(cls):
        network.run("ip", "address", "add", f"{OWN_ADDRESS}/32", "dev", "lo")

    def node(self, **options):
        return self.enterContext(canopy.Node(**options))

    def assert_delivers(self, source, target):
        with target.subscribe("news") as subscription:
            source.publish_confirmed("news", b"hello")
            self.assertEqual(subscription.receive(timeout=WAIT).data, b"hello")

    def test_a_node_without_a_secret_stays_on_loopback(self):
        for options in ({"listen": "0.0.0.0:0"}, {"listen": f"{OWN_ADDRESS}:0"},
                        {"join": [f"{OWN_ADDRESS}:7400"]}):
            with self.subTest(options):
                self.assert_fails(canopy.Code.CANNOT_START, TWO_LINES, canopy.Node, **options)
        first = self.node()
        second = self.node(join=[first.address])
        self.assertRegex(second.address, r"^127\.")
        self.assert_delivers(first, second)

    def test_a_node_joins_a_daemon_only_with_its_secret(self):
        secret = self.secret_file("cluster.secret", new_secret())
        daemon = self.start_daemon("a", "--secret-file", secret)
        seeds = [daemon.peer_address()]
        for options in {}, {"secret_file": self.secret_file("wrong.secret", new_secret())}:
            with self.assertLogs(level="WARNING") as logged, self.assertRaises(canopy.Timeout):
                canopy.Node(join=seeds, timeout=2, **options)
            self.assertIn("--secret-file", "".join(logged.output))
        self.assertEqual(daemon.counters()["link.established"], 0)
        self.assert_delivers(self.client(daemon), self.node(join=seeds, secret_file=secret))

    def test_a_secret_or_allowing_any_peer_opens_the_port(self):
        secret = self.secret_file("cluster.secret", new_secret())
        for options in {"secret_file": str(secret)}, {"allow_any_peer": True}:
            first = self.node(listen=f"{OWN_ADDRESS}:0", **options)
            self.assert_delivers(first, self.node(join=[first.address], **options))

    def test_a_short_secret_is_refused(self):
        self.assert_fails(canopy.Code.CANNOT_START, "32 characters", canopy.Node,
                          secret_file=self.secret_file("short.secret", "hunter2\n"))


class Create(PythonCase):
    def test_other_settings_are_a_conflict_for_peers_and_clients(self):
        daemon = self.start_daemon("a", *STORAGE)
        client = self.client(daemon)
        log = {"mode": "durable", "max_age": "1h", "max_size": 1 << 20, "subjects": ["pay.>"]}
        client.create("payroll")
        client.create("staff", allow_join=["nobody"])
        client.create("log", **log)
        conflicts = [("payroll", {"allow_join": ["nobody"]}), ("payroll", {"flow": "drop"}),
                     ("staff", {"allow_join": ["anyone"]}), ("log", log | {"max_age": "2h"}),
                     ("log", log | {"max_age": "7d"}), ("log", log | {"max_size": 2 << 20}),
                     ("log", log | {"subjects": ["hr.>"]})]
        for node in client, self.enterContext(canopy.Node(join=[daemon.peer_address()])):
            for group, options in conflicts:
                with self.subTest(node=node.name, group=group, options=options):
                    self.assert_fails(canopy.Code.CONFLICT, "already exists with", node.create,
                                      group, **options)
            node.create("staff")
            node.create("staff", allow_join=["nobody"])
            node.create("log", **log)
            node.create("log", mode="durable")
            for name, text in ("hr.>", "wildcard"), ("hr.*.pay", "wildcard"), ("trail ", "space"):
                self.assertRaisesRegex(canopy.Error, text, node.create, name)

    def test_a_node_without_data_refuses_a_restricted_group(self):
        with canopy.Node() as node:
            self.assert_fails(canopy.Code.NO_STORAGE, "--data", node.create, "payroll",
                              allow_join=["nobody"])


if __name__ == "__main__":
    main_in_namespaces()
