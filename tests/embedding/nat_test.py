"""Applications behind two masquerading routers, and what clients cost the ring's other users."""

import contextlib
import ctypes
import itertools
import signal
import sys
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from embedding_case import ENVIRONMENT, FROM_SOURCE
from harness.cluster import network
from harness.cluster.daemon import SECRET_FILE
from harness.errors import NotAllowed
from harness.full_run import FULL
from harness.process import Process
from harness.waiting import wait_until
from ring_case import DEADLINE_S, RingCase, canopy, take
from support.namespaces import main_in_namespaces

PUBLIC = "10.77.1.1"  # the address of all daemons
ADVICE = "cannot be dialled.*client mode"
APPLICATION = """
import sys, time, canopy_p2p as canopy
with canopy.Node(server=sys.argv[1]) as node, node.subscribe("app"):
    node.publish("app", "hello")
    node.flush()
    print("ready", flush=True)
    time.sleep(float(sys.argv[2]))
"""


def setUpModule():
    try:
        routers = network.Network(2, 0, 0)
        network.run("ip", "address", "add", f"{PUBLIC}/16", "dev", network.BRIDGE)
        # As on the Internet, packets for private addresses vanish.
        network.run("ip", "route", "add", "default", "dev", network.BRIDGE)
        for home in range(2):
            network.run("ip", "netns", "add", f"home-{home}")
            network.run(*routers.before(home), "sh", "-ec", f"""
                ip link add lan up type veth peer name eth0 netns home-{home}
                ip address add 192.168.{home}.1/24 dev lan
                ip route add default dev eth0
                echo 1 > /proc/sys/net/ipv4/ip_forward
                nft 'table ip nat {{ chain out {{
                    type nat hook postrouting priority 100; oifname eth0 masquerade; }}; }}'
                ip -n home-{home} address add 192.168.{home}.2/24 dev eth0
                ip -n home-{home} link set eth0 up
                ip -n home-{home} route add default via 192.168.{home}.1""")
    except NotAllowed as error:
        raise unittest.SkipTest(str(error)) from error


@contextlib.contextmanager
def at_home(home):
    """The threads that start meanwhile stay behind that router."""
    setns = ctypes.CDLL(None).setns
    with open("/proc/thread-self/ns/net") as outside, open(f"/run/netns/home-{home}") as inside:
        assert setns(inside.fileno(), network.CLONE_NEWNET) == 0
        try:
            yield
        finally:
            setns(outside.fileno(), network.CLONE_NEWNET)


class BehindNat(RingCase):
    def node_at(self, home, **options):
        with at_home(home):
            return self.node(**options)

    def test_two_clients_use_everything(self):
        ring = self.ring(3, *self.storage(), host=PUBLIC)
        one, other = (self.node_at(home, server=ring[home + 1].console_url()) for home in range(2))
        for mode in ("ordered", "durable"):
            one.create(mode, mode=mode)
        sent = [b"%d" % number for number in range(20)]
        for name, options in (("plain", {}), ("ordered", {}), ("durable", {"consumer": "c"}),
                              ("seen", {"presence": True}),
                              ("wild.*", {"pattern": True}), ("jobs", {"queue_group": "w"}),
                              ("slow.*", {"pattern": True, "queue_group": "w", "prefetch": 1})):
            with self.subTest(name), other.subscribe(name, **options) as messages:
                for data in sent:
                    one.publish(name.replace("*", "x"), data)
                self.assertEqual(take(messages, len(sent)), sent)
                one.flush()
        self.assertEqual(take(other.subscribe("ordered", last=True)), sent[-1:])
        replay = other.subscribe("durable", from_="earliest", until_end=True)
        self.assertEqual([message.data for message in replay], sent)

        with other.subscribe("upper", requests=1) as requests, ThreadPoolExecutor() as pool:
            for ask in (one.request, lambda *words: one.request_all(*words)[0]):
                reply = pool.submit(ask, "upper", "hello")
                request = requests.receive(timeout=DEADLINE_S)
                request.reply(request.data.upper())
                self.assertEqual(reply.result().data, b"HELLO")

        content = bytes(range(256)) * 12_000
        (self.folder / "weights").write_bytes(content)
        with other.receive_files("models", self.folder / "into"):
            one.send_files("models", self.folder / "weights", require=1, timeout=DEADLINE_S)
        self.assertEqual((self.folder / "into/weights").read_bytes(), content)

    def test_the_errors_of_peers_name_the_client_mode(self):
        seed = self.ring(5, host=PUBLIC)[0].peer_address()
        with self.assertLogs("canopy_p2p", "WARNING") as logs:
            one, other = (self.node_at(home, join=seed, name=f"home{home}", secret_file=SECRET_FILE)
                          for home in range(2))
            wait_until(lambda: str(logs.output).count("the advertised address") >= 2, "the checks")
        self.assertRegex(str(logs.output), ADVICE)
        # What fails by itself depends on the peers' places in the ring, so these are made to fail.
        with other.subscribe("upper", requests=1), self.assertRaisesRegex(canopy.Error, ADVICE):
            one.request("upper", timeout=0.5)
        (self.folder / "weights").write_text("0")
        with self.assertRaisesRegex(canopy.Timeout, ADVICE):
            one.send_files("models", self.folder / "weights", require=1, timeout=0.5)
        with self.assertRaisesRegex(canopy.Error, f"no such group.*{ADVICE}"):
            one.publish("missing")
            one.flush()
        one.take_failures()
        with (other.subscribe("full.*", pattern=True, flow="drop") as messages,
              other.subscribe("full.*", pattern=True) as arrivals):
            for _ in range(80):
                other.publish("full.x", bytes(1_000_000))
                take(arrivals)
            with self.assertRaisesRegex(canopy.Lost, ADVICE):
                take(messages)


class Bystanders(RingCase):
    """Five daemons carry 30 groups, each with five messages a second and two subscribers."""

    def setUp(self):
        super().setUp()
        self.daemons = self.ring(5, host=PUBLIC)
        self.nodes = [self.node(control=daemon.control) for daemon in self.daemons]
        self.numbers = itertools.count()
        self.groups = [f"g{number}" for number in range(30)]
        for group in self.groups[::2]:
            self.nodes[0].create(group, mode="ordered")
        self.first_findings = {"access"}  # the daemons lack tokens

    def findings(self):
        return {each["check"] for daemon in self.daemons
                for each in daemon.query("doctor")["findings"] if each["severity"] != "ok"}

    @contextlib.contextmanager
    def undisturbed(self, title):
        stopped, sent_at = threading.Event(), []

        def publish():
            is_last = False
            while not is_last:
                is_last = stopped.wait(0.2)
                sent_at.append(time.monotonic())
                for number, group in enumerate(self.groups):
                    self.nodes[number % 5].publish(group, "" if is_last else str(len(sent_at)))

        def longest_delay(subscription):
            delays = []
            with subscription:
                for number in itertools.count(1):
                    (data,) = take(subscription)  # a loss report raises
                    delays.append(time.monotonic() - sent_at[number - 1])
                    self.assertEqual(int(data or len(sent_at)), number)
                    if not data:
                        return max(delays)

        with ThreadPoolExecutor(61) as pool:
            delays = [pool.submit(longest_delay, self.nodes[(number + step) % 5].subscribe(group))
                      for number, group in enumerate(self.groups) for step in (1, 2)]
            publisher = pool.submit(publish)
            try:
                yield
                self.assertEqual(self.findings(), self.first_findings)
            finally:
                stopped.set()
            publisher.result()
            print(f"{title}: longest delay {max(delay.result() for delay in delays):.3f} s")

    def start(self, count, seconds=3600):
        applications = []
        for number in itertools.islice(self.numbers, count):
            with at_home(number % 2):
                applications.append(self.enterContext(Process(
                    self.folder / f"app{number}.log",
                    [sys.executable, "-c", APPLICATION, self.daemons[number % 5].console_url(),
                     str(seconds)], env=ENVIRONMENT | FROM_SOURCE)))
        wait_until(lambda: all("ready" in each.output() for each in applications), "applications")
        return applications

    def test_clients_cost_them_nothing(self):
        for at_once, times in ((1, 80), (6, 10)) if FULL else ((6, 1),):
            with self.undisturbed(f"scripts, {at_once} at a time"):
                for _ in range(times):
                    for script in self.start(at_once, seconds=0):
                        self.assertEqual(script.process.wait(DEADLINE_S), 0)
        with self.undisturbed("replaced workers"):
            workers = self.start(4)
            for _ in range(24 if FULL else 1):
                workers.pop(0).signal(signal.SIGINT)
                workers += self.start(1)
        for number, count in ((signal.SIGTERM, 8), (signal.SIGSTOP, 9)):
            with self.undisturbed(number.name):
                for application in self.start(count if FULL else 3):
                    application.signal(number)
                time.sleep(8 if FULL else 0.5)


if __name__ == "__main__":
    main_in_namespaces()
