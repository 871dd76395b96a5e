"""Clients that list several servers lose nothing while those restart in turn."""

import threading
import unittest
import urllib.parse
import urllib.request

from harness.cluster.daemon import Daemon
from harness.full_run import FULL
from harness.paths import BIN
from harness.process import free_port
from harness.waiting import wait_until
from python_case import canopy
from ring_case import DEADLINE_S, RingCase, take

NAMES = "news.plain", "news.ordered", "news.durable"


class RollingRestart(RingCase):
    def fixed_daemon(self, name, seed):
        """It keeps its ports when it restarts."""
        daemon = self.enterContext(Daemon(
            name, self.folder, BIN, ["--http", f"127.0.0.1:{free_port()}", "--http-allow-anonymous",
                                     "--data", self.folder / name, "--join", seed.peer_address()],
            listen=f"127.0.0.1:{free_port()}"))
        daemon.wait_for_log("active in the ring")
        return daemon

    def restart(self, daemon):
        starts = daemon.output().count("active in the ring")
        self.assertTrue(daemon.terminate())
        daemon.start()
        wait_until(lambda: daemon.output().count("active in the ring") > starts, "the restart")

    def publish_during(self, node, action):
        """Returns what each of NAMES has got."""
        sent, ending = [], threading.Event()

        def publish():
            while not ending.wait(0.02):
                sent.append(b"%d" % len(sent))
                for name in NAMES:
                    node.publish(name, sent[-1])
            node.flush(DEADLINE_S)

        publisher = threading.Thread(target=publish)
        publisher.start()
        try:
            action()
        finally:
            ending.set()
            publisher.join()
        return sent

    def queued(self, url):
        query = urllib.parse.urlencode({"Action": "GetQueueAttributes", "AttributeName.1": "All"})
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"{url}/000000000000/q", query.encode(), DEADLINE_S) as response:
            return response.read().decode()

    def test_subscribers_workers_and_a_bridge(self):
        source = self.daemon(*self.storage(), name="source")
        daemons = [self.fixed_daemon(name, source) for name in "abc"]
        servers = [daemon.console_url() for daemon in daemons]
        publisher = self.node(control=source.control)
        for name in NAMES[1:]:
            publisher.create(name, mode=name.removeprefix("news."))
        client = self.node(server=servers)
        plain, pattern = client.subscribe(NAMES[0]), client.subscribe("news.*", pattern=True)
        bridging = self.node(server=servers, data=self.folder / "app")
        url = bridging.open_gateway("127.0.0.1:0", allow_anonymous=True, queue="q")
        bridging.add_bridge(NAMES[0], "q")
        done, counted_losses = set(), []

        def work(jobs):
            while True:
                try:
                    for job in jobs:
                        done.add(job.data)
                    return
                except canopy.Lost as lost:  # a worker that moves twice within 30 s can be warned
                    counted_losses.append(lost.count)

        for _ in range(4):
            jobs = self.node(server=servers).subscribe(NAMES[0], queue_group="workers")
            threading.Thread(target=work, args=[jobs], daemon=True).start()

        turns = daemons * (2 if FULL else 1)
        sent = self.publish_during(publisher, lambda: [self.restart(each) for each in turns])
        print(f"{len(turns)} restarts, {len(sent)} messages for each name")
        self.assertEqual(take(plain, len(sent)), sent)
        matched = [pattern.receive(timeout=DEADLINE_S) for _ in range(len(NAMES) * len(sent))]
        for name in NAMES:
            self.assertEqual([each.data for each in matched if each.group == name], sent, name)
        wait_until(lambda: done == set(sent), "all jobs")
        self.assertEqual(sum(counted_losses), 0)
        depth = f"ApproximateNumberOfMessages</Name><Value>{len(sent)}<"
        wait_until(lambda: depth in self.queued(url), "the bridged messages")


if __name__ == "__main__":
    unittest.main()
