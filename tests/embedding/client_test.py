"""What is particular to a Python node that is the client of a daemon."""

import contextlib
import multiprocessing
import signal
import unittest

from embedding_case import ENVIRONMENT, FROM_SOURCE, PACKAGE_PYTHON
from harness.paths import BIN
from harness.process import Process, free_port
from python_case import STORAGE, TOKENS, WAIT, PythonCase, canopy
from support.certificates import self_signed

Code = canopy.Code
QUICK = ("--scribe-heartbeat", "300ms")
STUCK_WORKER = """import signal, sys, canopy_p2p as canopy
jobs = canopy.Node(control=sys.argv[1]).subscribe("jobs", queue_group="w")
print("joined", flush=True)
print(next(jobs).data, next(jobs).data, flush=True)
signal.pause()
"""


class Clients(PythonCase):
    def https_flags(self, name):
        certificate, key = self.folder / f"{name}.pem", self.folder / f"{name}.key"
        self_signed(certificate, key, name=name)
        return "--http-certificate", certificate, "--http-key", key

    def test_it_takes_no_option_of_a_peer(self):
        server = f"http://127.0.0.1:{free_port()}"
        for text, options in (("only a peer", {"server": server, "listen": "127.0.0.1:0"}),
                              ("'leaf-set'", {"server": server, "leaf_set": 8}),
                              ("either it or server", {"server": server, "control": self.folder}),
                              ("needs server", {"server_token": "x"}),
                              ("at least one", {"server": None, "server_token": None}),
                              ("at least one", {"server": []})):
            self.assert_fails(Code.INVALID, text, canopy.Node, **options)

    def test_it_is_no_member_and_uses_its_daemons_cluster_and_limit(self):
        daemon = self.start_daemon("a", "--cluster", "shop", "--limit-payload", "64KiB")
        node = self.client(daemon)
        self.assertEqual((node.address, node.status()["leaves"]), ("", []))
        messages = node.subscribe("g")
        self.assertTrue(daemon.succeeds("publish", "g", "x"))
        self.assertEqual(messages.receive(WAIT).group, "g")
        self.assert_fails(Code.TOO_LARGE, "too large", node.publish, "g", bytes(70_000))

    def test_it_has_exactly_its_tokens_rights(self):
        daemon = self.start_daemon("a")
        actions = {"order": lambda node: node.publish_confirmed("orders.eu", allow_empty=True),
                   "publish": lambda node: (node.publish("g", allow_empty=True), node.flush()),
                   "watch": lambda node: node.subscribe("g"),
                   "work": lambda node: node.subscribe("jobs", queue_group="w"),
                   "answer": lambda node: node.subscribe("s", requests=1),
                   "create": lambda node: node.create("new"),
                   "doctor": canopy.Node.doctor}
        for rights, allowed in (("watch", ["watch"]), ("work", ["watch", "work", "answer"]),
                                ("publish:orders.>", ["order"]), ("admin", actions)):
            node = self.client(daemon, rights=rights)
            self.addCleanup(node.take_failures)
            for name, action in actions.items():
                with self.subTest(name, rights=rights):
                    if name in allowed:
                        action(node)
                    else:
                        self.assert_fails(Code.DENIED, "token", action, node)

    def test_subscribing_without_a_daemon_times_out(self):
        daemon = self.start_daemon("a")
        node = self.enterContext(canopy.Node(control=daemon.control))
        daemon.kill()
        self.assertRaises(canopy.Error, node.request, "g", timeout=0.2)
        self.assert_fails(Code.TIMED_OUT, "waiting for a daemon", node.subscribe, "g")

    def test_a_wrong_address_token_or_certificate_is_named(self):
        daemon = self.start_daemon("a", *self.https_flags("right"))
        self.https_flags("wrong")
        closed = f"127.0.0.1:{free_port()}"
        right = {"server": daemon.console_url(), "server_token": TOKENS["watch"],
                 "server_ca": self.folder / "right.pem"}
        for code, text, wrong in (
                (Code.UNREACHABLE, closed, {"server": f"https://{closed}"}),
                (Code.DENIED, "token", {"server_token": "none-of-the-daemons-tokens"}),
                (Code.UNREACHABLE, "certificate", {"server_ca": self.folder / "wrong.pem"})):
            with self.subTest(text):
                self.assert_fails(code, text, canopy.Node, **right | wrong)
        self.assert_fails(Code.UNREACHABLE, "no.sock", canopy.Node, control=self.folder / "no.sock")
        canopy.Node(**right | {"server": [f"https://{closed}", right["server"]]}).close()

    def test_sixteen_workers_share_one_token_in_a_ring_with_tls(self):
        def work(number):
            with self.client(daemons[number % 2], rights="publish,watch", server_ca=ca) as node:
                messages = node.subscribe("g")
                all_joined.wait(WAIT)
                node.publish("g", str(number))
                self.assertCountEqual([int(messages.receive(WAIT).data) for _ in range(16)],
                                      range(16))

        flags, ca, daemons = self.https_flags("web"), self.folder / "web.pem", []
        self.run_program(BIN / "canopy", "ca", "init", ".")
        for name in "ab":
            self.run_program(BIN / "canopy", "ca", "issue", ".", name)
            daemons.append(self.start_daemon(
                name, *flags, "--tls-ca", self.folder / "ca.pem",
                "--tls-key", self.folder / f"{name}.key",
                "--tls-certificate", self.folder / f"{name}.pem",
                *(f"--join={seed.peer_address()}" for seed in daemons)))
        forking = multiprocessing.get_context("fork")
        all_joined = forking.Barrier(16)
        workers = [forking.Process(target=work, args=[number]) for number in range(16)]
        for worker in workers:
            worker.start()
        self.assertEqual([worker.join() or worker.exitcode for worker in workers], [0] * 16)

    def test_it_continues_at_another_daemon_with_what_it_has_missed(self):
        staying = self.start_daemon("a", *STORAGE)
        dying = self.start_daemon("b", "--join", staying.peer_address())
        steady, moving = self.client(staying), self.client(dying, staying)
        for mode in "durable", "ordered", "best-effort":
            steady.create(mode, mode=mode)
        steady.create("sent", mode="durable")
        kinds = {"durable": {}, "ordered": {}, "best-effort": {}, "pattern": {"pattern": True}}
        subscriptions = {name: moving.subscribe(name, **kind) for name, kind in kinds.items()}
        for number in range(200):
            if number == 100:
                steady.flush()
                dying.kill()
            moving.publish("sent", str(number), id=number)
            for name in kinds:
                steady.publish(name, str(number), allow_empty=True)
        moving.flush(WAIT)
        stored = moving.subscribe("sent", from_="earliest", until_end=True)
        self.assertEqual([int(message.data) for message in stored], list(range(200)))
        for name, subscription in subscriptions.items():
            with self.subTest(name):
                numbers = [int(subscription.receive(WAIT).data) for _ in range(200)]
                self.assertCountEqual(numbers, range(200))

    def test_only_a_daemon_acknowledges_a_publish(self):
        daemon = self.start_daemon("a")
        node = self.enterContext(canopy.Node(control=daemon.control))
        node.create("g")
        daemon.kill()
        node.publish("g")
        self.assert_fails(Code.TIMED_OUT, "not yet acknowledged", node.flush, 0.2)
        daemon.start()
        node.flush(WAIT)
        daemon.kill()
        node.publish("g")
        self.assert_fails(Code.TIMED_OUT, "1 publish has failed", node.close, 0.2)

    def test_empty_names_and_a_bridge_without_the_right_are_refused(self):
        node = self.client(self.start_daemon("a"), rights="publish:orders.>")
        for option in "queue_group", "consumer":
            self.assert_fails(Code.INVALID, "empty", node.subscribe, "g", **{option: ""})
        node.open_gateway("127.0.0.1:0", queue="q", allow_anonymous=True)
        self.assert_fails(Code.DENIED, "watch", node.add_bridge, "g", "q")

    def test_at_most_once_keeps_a_silent_daemons_job_from_other_workers(self):
        near = self.start_daemon("a")
        far = self.start_daemon("b", "--join", near.peer_address())
        node, worker, kinds = self.client(near), self.client(far), {"once": True, "again": False}
        members = [worker.subscribe(name, queue_group="w", at_most_once=kinds[name])
                   for name in kinds]
        once, again = [node.subscribe(member.group, queue_group="w") for member in members]
        keys = [str(number) for number in range(40)]
        far.signal(signal.SIGSTOP)
        for name in kinds:
            for key in keys:
                node.publish(name, key, key=key)
        self.assertRaises(canopy.Timeout, node.flush, 0.1)
        far.kill()
        self.assertCountEqual([again.receive(WAIT).data.decode() for _ in keys], keys)
        with contextlib.suppress(canopy.Timeout):  # the daemon may still hope for a return
            node.flush(WAIT)
        self.assertRaises(canopy.Timeout, lambda: [once.receive(0.2) for _ in keys])

    def test_unread_anycasts_go_to_another_subscriber(self):
        daemon = self.start_daemon("a")
        node = self.client(daemon)
        with node.subscribe("g") as first:
            for text in "abc":
                self.assertTrue(daemon.succeeds("publish", "g", text, "--to-one"))
            first.receive(WAIT)
            other = node.subscribe("g")
        self.assertCountEqual([other.receive(WAIT).data for _ in "bc"], [b"b", b"c"])

    def test_jobs_fail_if_no_worker_returns_to_a_created_group(self):
        node = self.client(self.start_daemon("a", *QUICK))
        node.create("jobs")
        with node.subscribe("jobs", queue_group="w", prefetch=1) as jobs:
            for _ in range(20):
                node.publish("jobs")
            jobs.receive(WAIT)
            self.assertRaises(canopy.Timeout, node.flush, 0.2)
        self.assert_fails(Code.NO_MEMBER, "19 publishes have failed", node.flush, WAIT)
        node.take_failures()

    def test_after_a_restart_publishes_wait_for_other_clients_to_reconnect(self):
        daemon = self.start_daemon("a")
        node, worker = [self.enterContext(canopy.Node(control=daemon.control)) for _ in "ab"]
        node.create("jobs")
        jobs = worker.subscribe("jobs", queue_group="w", on_loss=lambda _: None)
        daemon.kill()
        for number in range(20):
            node.publish("jobs", str(number))
        self.assertRaises(canopy.Timeout, node.flush, 0.5)
        daemon.start()
        self.assertEqual([int(jobs.receive(WAIT).data) for _ in range(20)], list(range(20)))

    def test_the_jobs_of_a_killed_worker_go_to_another(self):
        daemon = self.start_daemon("a")
        node = self.client(daemon)
        worker = self.enterContext(Process(
            self.folder / "worker.log", [PACKAGE_PYTHON, "-c", STUCK_WORKER, daemon.control],
            env=ENVIRONMENT | FROM_SOURCE))
        worker.wait_for_log("joined")
        for number in range(20):
            node.publish_confirmed("jobs", str(number))
        worker.wait_for_log("b'0' b'1'")
        jobs = node.subscribe("jobs", queue_group="w")
        worker.kill()
        left = set(range(1, 20))
        while left:
            left.discard(int(jobs.receive(WAIT).data))


if __name__ == "__main__":
    unittest.main()
