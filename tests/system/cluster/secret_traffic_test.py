"""Hosts that share a secret: what an observer of their network sees, and a rotation under load."""

import contextlib
import signal
import socket
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor

from harness.full_run import FULL
from harness.process import Process
from support.cluster_case import joins
from support.defaults_case import DefaultsCase, new_secret
from support.names_case import Subscriber
from support.namespaces import main_in_namespaces, make_network
from support.waiting import DEADLINE_S

HOSTS = 9
ETH_P_ALL = 3
LINE_INTERVAL_S = 0.05
RELOADED = "reloaded the secret file"
GROUPS = "plain", "ordered"
# The quick tests share the processor, and a daemon that they starve must not count as failed.
TIMERS = () if FULL else ("--pastry-probe-timeout", "40s", "--pastry-lease", "1min")


@contextlib.contextmanager
def capture(interface):
    """Yields a buffer that collects the interface's packets in both directions."""
    packets, stopped = bytearray(), threading.Event()

    def record():
        while True:
            try:
                packets.extend(tap.recv(1 << 17))
            except TimeoutError:
                if stopped.is_set():
                    return

    with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as tap, ThreadPoolExecutor() as pool:
        tap.bind((interface, ETH_P_ALL))
        tap.settimeout(0.02)
        recorder = pool.submit(record)
        try:
            yield packets
        finally:
            stopped.set()
        recorder.result()


class Hosts(DefaultsCase):
    @classmethod
    def setUpClass(cls):
        cls.network = make_network(HOSTS)

    def ring(self, size, arguments_of):
        peers = [self.peer(f"h{host}", "0.0.0.0:7400", before=self.network.before(host))
                 for host in range(size)]
        for host, peer in enumerate(peers):
            peer.address = f"{self.network.address(host)}:7400"
        for peer in peers:
            peer.launch(*arguments_of(peer), *joins(peers[:3]))
        self.wait_for_ring(*peers)
        return peers

    def subscribe(self, peer, *groups):
        log = self.folder / f"{peer.name}.events"
        subscriber = self.enterContext(Subscriber(log, peer.client("join", *groups, "--json"),
                                                  log.with_suffix(".errors")))
        self.wait(lambda: len(subscriber.events("joined")) == len(groups), "the subscriptions")
        return subscriber

    def visible_words(self, *arguments):
        """Which of a message's parts can be read on the wire between two hosts."""
        words = ["payroll-of-march", "salary-of-the-director", "confidential-header"]
        group, payload, header = words
        with capture(self.network.port(1)) as packets:
            a, b = self.ring(2, lambda _: arguments)
            a.cli("create", group)
            subscriber = self.subscribe(b, group)
            a.cli("publish", group, "-", "--header", f"k={header}", input=payload * 1000)
            self.wait(subscriber.payloads, "the message")
            for process in subscriber, a, b:
                process.kill()
        self.assertGreater(len(packets), len(payload) * 1000)
        return [word for word in words if word.encode() in packets]

    def test_a_capture_shows_no_payload_and_no_name(self):
        self.assertEqual(self.visible_words(*self.secret_option("cluster")), [])

    def test_the_same_capture_shows_them_with_allow_any_peer(self):
        self.assertEqual(len(self.visible_words("--allow-any-peer")), 3)

    def rotate(self, peers, subscribers, secrets):
        """One step. A third of the hosts notice the change by themselves."""
        reloads = [peer.output().count(RELOADED) for peer in peers]
        for number, peer in enumerate(peers):
            self.secret_option(peer.name, *secrets)
            if number % 3 != 0:
                peer.signal(signal.SIGHUP)
        for peer, before in zip(peers, reloads):
            self.wait(lambda: peer.output().count(RELOADED) > before, f"{peer.name} to reload")
        self.wait(lambda: not peers[0].findings("settings"), "the same secrets on all hosts")
        self.wait_for_deliveries(subscribers)

    def wait_for_deliveries(self, subscribers):
        sizes = {each: each.log.stat().st_size + 20_000 for each in subscribers}
        self.wait(lambda: all(each.log.stat().st_size > size for each, size in sizes.items()),
                  "deliveries")

    def test_nine_hosts_under_load_rotate_their_secret_and_lose_nothing(self):
        old, new = new_secret(), new_secret()
        peers = self.ring(HOSTS, lambda peer: [*self.secret_option(peer.name, old), *TIMERS])
        peers[0].cli("create", "ordered", "--mode", "ordered")
        subscribers = [self.subscribe(peer, *GROUPS) for peer in peers]
        publishers = {f"{peer.name}-{group}": self.enterContext(Process(
            self.folder / f"{peer.name}-{group}.log", peer.client("publish", group, "-", "--lines"),
            stdin=subprocess.PIPE, bufsize=0)) for peer in peers for group in GROUPS}
        stopped = threading.Event()

        def publish():
            count = 0
            while not stopped.wait(LINE_INTERVAL_S):
                for name, publisher in publishers.items():
                    try:
                        publisher.process.stdin.write(f"{name} {count}\n".encode())
                    except BrokenPipeError:
                        self.fail(f"{name} has ended: {publisher.output()}")
                count += 1
            return count

        with ThreadPoolExecutor() as pool:
            load = pool.submit(publish)
            try:
                self.wait_for_deliveries(subscribers)
                for secrets in [old, new], [new, old], [new]:
                    self.rotate(peers, subscribers, secrets)
            finally:
                stopped.set()
        count = load.result()
        for publisher in publishers.values():
            publisher.process.stdin.close()
        for publisher in publishers.values():
            self.assertEqual(publisher.process.wait(DEADLINE_S), 0, publisher.output())
        orders = set()
        for subscriber in subscribers:
            self.wait(lambda: subscriber.output().count('"message"') >= count * len(publishers)
                      or subscriber.events("gap", "lost"), "the last messages")
            self.assertEqual(subscriber.events("gap", "lost"), [])
            payloads = subscriber.payloads()
            received = {name: [] for name in publishers}
            for name, number in map(str.split, payloads):
                received[name].append(int(number))
            for name, numbers in received.items():
                self.assertEqual(numbers, [*range(count)], f"{name} at {subscriber.name}")
            orders.add(tuple(payload for payload in payloads if "ordered" in payload))
        self.assertEqual(len(orders), 1)
        self.wait_for_ring(*peers)

        last = peers[-1]
        last.stop()
        self.secret_option(last.name, old)
        last.restart()
        self.wait(lambda: "secret" in last.output(), "the refusal of the old secret")
        self.assertEqual(last.counter("link.established"), 0)


if __name__ == "__main__":
    main_in_namespaces()
