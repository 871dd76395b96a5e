"""Clients that reconnect lose nothing while the daemons restart in turn."""

import collections
import itertools
import json
import os
import signal
import socket
import subprocess
import threading
import time
import unittest

from harness.full_run import FULL, full_only
from harness.paths import BIN
from harness.process import memory_mib
from support.cluster_case import ClusterCase, joins
from support.gateway_daemon import Connection
from support.waiting import DEADLINE_S

PATIENT = ("--reconnect", "forever")


class Feeder(threading.Thread):
    """Writes the next number of each source to its `publish --lines`, at a steady rate."""

    def __init__(self, publishers, pause_s):
        super().__init__()
        self.publishers, self.pause_s = publishers, pause_s
        self.ending = threading.Event()
        self.count = 0

    def run(self):
        while not self.ending.wait(self.pause_s):
            for source, publisher in self.publishers.items():
                publisher.stdin.write(f"{source} {self.count}\n".encode())
            self.count += 1

    def end(self):
        self.ending.set()
        self.join()


class RollingRestart(ClusterCase):
    def form(self, count):
        self.daemons = self.peers([f"d{number}" for number in range(count)])
        for number, daemon in enumerate(self.daemons):
            daemon.port = 17500 + number
            daemon.url = f"http://{self.host}:{17600 + number}"
            daemon.launch(*daemon.data_flag, *(joins(self.daemons[:1]) if number else []),
                          "--gateway", f"{self.host}:{daemon.port}", "--allow-anonymous",
                          "--queue-scope", "local",
                          "--http", daemon.url.removeprefix("http://"), "--http-allow-anonymous")
            self.wait_for_log(daemon, "active in the ring")
        self.wait(lambda: all(daemon.succeeds("queue", "ls") for daemon in self.daemons))

    def restart(self, daemon, how=signal.SIGTERM, absence_s=0):
        daemon.stop(how)
        time.sleep(absence_s)
        daemon.launch(*daemon.arguments)
        self.wait_for_log(daemon, "active in the ring")

    def spawn(self, command, **options):
        out = self.folder / f"client{len(os.listdir(self.folder))}.out"
        with out.open("wb") as stdout, out.with_suffix(".err").open("wb") as stderr:
            process = subprocess.Popen(command, stdout=stdout, stderr=stderr, bufsize=0, **options)
        process.out = out
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def subscribe(self, command):
        process = self.spawn([*command, "--json", *PATIENT])
        self.wait(lambda: '"joined"' in process.out.read_text(), command)
        return process

    def feed(self, commands, pause_s):
        feeder = Feeder({source: self.spawn([*command, "--lines", *PATIENT], stdin=subprocess.PIPE)
                         for source, command in commands.items()}, pause_s)
        feeder.start()
        self.addCleanup(feeder.end)
        return feeder

    def finish(self, feeder):
        """Returns the numbers that each source has published."""
        flowing = feeder.count + 5
        self.wait(lambda: feeder.count > flowing)
        feeder.end()
        for publisher in feeder.publishers.values():
            publisher.stdin.close()
            self.assertEqual(publisher.wait(DEADLINE_S), 0,
                             publisher.out.with_suffix(".err").read_text())
        return {source: list(range(feeder.count)) for source in feeder.publishers}

    def assert_got(self, who, payloads, published, order=list):
        """`payloads()` returns all that has arrived so far."""
        def by_source():
            numbers = collections.defaultdict(list)
            for payload in payloads():
                source, number = payload.split()
                numbers[source].append(int(number))
            return {source: order(numbers[source]) for source in published}

        def faults():
            return {source: (f"lacks {sorted(set(published[source]) - set(got))}, "
                             f"repeats {len(got) - len(set(got))}, sorted: {got == sorted(got)}")
                    for source, got in by_source().items() if got != published[source]}

        self.deadline = getattr(self, "deadline", time.monotonic() + 15)
        while faults() and time.monotonic() < self.deadline:
            time.sleep(0.1)
        with self.subTest(who):
            self.assertEqual(faults(), {})

    def events(self, subscriber):
        return [json.loads(line) for line in subscriber.out.read_text().split("\n")[:-1]]

    def assert_read(self, subscribers, published, **options):
        """Together, the subscribers have got everything, and no report."""
        def payloads():
            return [event["payload"] for each in subscribers for event in self.events(each)
                    if event["event"] == "message"]

        who = " ".join(map(str, subscribers[0].args[2:]))
        self.assert_got(who, payloads, published, **options)
        with self.subTest(who):
            self.assertEqual([event for each in subscribers for event in self.events(each)
                              if event["event"] in ("lost", "gap")], [])

    def assert_bridged(self, daemon, published):
        bodies = []
        with Connection(daemon.port, self.host) as queues:
            self.assert_got(f"the bridge of {daemon.name}",
                            lambda: bodies.extend(queues.take_all("q")) or bodies, published)
        with self.subTest(f"the bridge of {daemon.name}"):
            self.assertEqual(daemon.query("bridge", "list")["bridges"][0]["lost"], 0)

    def restart_in_turn(self, count, rounds):
        self.form(count)
        subscribers, workers = [], []
        for daemon in self.daemons:
            daemon.cli("queue", "create", "q")
            daemon.cli("bridge", "add", "news.all", "q")
            subscribers.append(self.subscribe(daemon.client("join", "news.all")))
            subscribers.append(self.subscribe(daemon.client("join", "--pattern", "news.*")))
            workers.append(self.subscribe(daemon.client("join", "jobs", "--queue-group", "all")))
        only_worker = self.subscribe(self.daemons[1].client("join", "jobs", "--queue-group", "one"))
        pause_s = 0.002 * count ** 2 if count < 10 else 0.5
        news, jobs = (self.feed({each.name: each.client("publish", name) for each in self.daemons},
                                pause_s) for name in ("news.all", "jobs"))
        for daemon in self.daemons * rounds:
            self.restart(daemon)
        published, given = self.finish(news), self.finish(jobs)
        print(f"{count} daemons, {rounds} rounds: {news.count * count} messages")
        for subscriber in subscribers:
            self.assert_read([subscriber], published)
        for group in workers, [only_worker]:  # a job that is handed back may run twice
            self.assert_read(group, given, order=lambda numbers: sorted(set(numbers)))
        for daemon in self.daemons:
            self.assert_bridged(daemon, published)

    def test_three_daemons(self):
        self.restart_in_turn(3, 10 if FULL else 1)

    @full_only
    def test_nine_daemons(self):
        self.restart_in_turn(9, int(os.environ.get("CANOPY_TEST_ROUNDS", 10)))

    @full_only
    def test_thirty_daemons(self):
        self.restart_in_turn(30, int(os.environ.get("CANOPY_TEST_ROUNDS", 10)))

    def test_a_killed_daemon_returns(self):
        self.form(3)
        source, victim = self.daemons[:2]
        names = [f"news.{number}" for number in range(6)]  # some have the victim as their root
        subscribers = [self.subscribe(victim.client("join", *words))
                       for words in (names, ["--pattern", "news.*"])]
        news = self.feed({name: source.client("publish", name) for name in names}, 0.02)
        self.wait(lambda: news.count > 20)
        self.restart(victim, signal.SIGKILL, 9 if FULL else 1)
        published = self.finish(news)
        for subscriber in subscribers:
            self.assert_read([subscriber], published)

    def test_a_worker_is_warned_if_all_daemons_have_been_down(self):
        self.form(2)
        worker = self.subscribe(self.daemons[1].client("join", "jobs", "--queue-group", "q"))
        for daemon in reversed(self.daemons):
            daemon.stop()
        for daemon in self.daemons:
            daemon.launch(*daemon.arguments)
            self.wait_for_log(daemon, "active in the ring")
        self.wait(lambda: "lost" in [event["event"] for event in self.events(worker)])

    @full_only
    def test_a_root_without_clients_is_killed_and_returns_unreported(self):
        self.form(3)
        names = [f"news.{number}" for number in range(20)]
        subscriber = self.subscribe(self.daemons[1].client("join", *names))
        news = self.feed({name: self.daemons[0].client("publish", name) for name in names}, 0.2)
        self.wait(lambda: news.count > 10)
        self.restart(self.daemons[2], signal.SIGKILL, 7)
        time.sleep(30)  # for which the other daemons wait for a root that may be cut off
        self.assert_read([subscriber], self.finish(news))

    def test_many_clients_resume_at_one_daemon(self):
        self.form(3)
        source, former, latter = self.daemons

        def listen(daemon, after=""):
            link = socket.create_connection((self.host, int(daemon.url.rpartition(":")[2])))
            with link:
                link.sendall(f"GET /v1/groups/news/events?cursor=true{after} HTTP/1.0\r\n"
                             f"Host: {daemon.url.removeprefix('http://')}\r\n\r\n".encode())
                link.settimeout(DEADLINE_S)
                return self.enterContext(link.makefile("rb"))

        def read(stream, field, count):
            lines = (line[len(field):].strip() for line in stream if line.startswith(field))
            return list(itertools.islice(lines, count))

        [start] = read(listen(former), b"id: ", 1)
        former.stop()
        missed = [str(number).zfill(100) for number in range(200)]
        source.cli("publish", "news", "--lines", input="\n".join(missed))
        began, memory = time.monotonic(), memory_mib(latter.process.pid, "RssAnon")
        streams = [listen(latter, "&after=" + start.decode()) for _ in range(1000 if FULL else 50)]
        events = [read(stream, b"data: ", len(missed)) for stream in streams]
        resent = source.counter("recovery.messages_resent")
        print(f"{len(streams)} clients caught up in {time.monotonic() - began:.1f} s, with "
              f"{resent} resends and {memory_mib(latter.process.pid, 'RssAnon') - memory:.0f} MiB")
        for each in events:
            self.assertEqual([json.loads(event).get("payload") for event in each], missed)
        self.assertLessEqual(resent, 3 * len(missed))

    def test_commands_move_between_their_servers(self):
        self.form(3)
        remote = [BIN / "canopy", "--server", ",".join(daemon.url for daemon in self.daemons)]
        subscriber = self.subscribe([*remote, "join", "news"])
        news = self.feed({"remote": [*remote, "publish", "news"]}, 0.01)
        for daemon in self.daemons * (2 if FULL else 1):
            self.restart(daemon)
        self.assert_read([subscriber], self.finish(news))


if __name__ == "__main__":
    unittest.main()
