"""NATS clients while daemons stop, fail and restart."""

import signal
import subprocess
import unittest

from harness.clients.nats import Message, pub
from harness.process import Process
from nats_case import ANONYMOUS, HERE, NatsCase
from support.waiting import DEADLINE_S, until


class Failover(NatsCase):
    def setUp(self):
        prefix = self.id().rsplit("_")[-1]
        self.start_ring(ANONYMOUS, names=[f"{prefix}-{number}" for number in range(3)])
        for daemon in self.daemons:
            self.addCleanup(daemon.kill)
        self.addresses = sorted(url.removeprefix("nats://") for url in self.urls)
        self.wait_until_all_are_advertised()

    def wait_until_all_are_advertised(self):
        for number in range(3):
            client = self.client(number)
            while client.info.get("connect_urls") != self.addresses:
                self.assertEqual(client.next(skip_info=False), "INFO")
            client.close()

    def script(self, *arguments):
        process = self.enterContext(Process(
            self.folder / f"{arguments[0]}.log", [*self.node(HERE / "failover.mjs"), *arguments],
            stdin=subprocess.PIPE))
        self.addCleanup(process.process.stdin.close)
        process.wait_for_log("ready")
        return process

    def test_clients_get_notice_of_a_shutdown(self):
        leaving, staying = self.client(1, "SUB late 1"), self.client(2, "SUB answer 1")
        self.daemons[1].signal(signal.SIGTERM)
        others = [each for each in self.addresses if each != self.urls[1].removeprefix("nats://")]
        for client, is_leaving in ((leaving, True), (staying, False)):
            self.assertEqual(client.next(skip_info=False), "INFO")
            self.assertEqual((client.info.get("ldm", False), client.info["connect_urls"]),
                             (is_leaving, others))
        self.assertEqual(leaving.next(), "")
        leaving.send(pub("answer", b"sent before the client noticed"))
        leaving.close()
        self.assertEqual(staying.next(), Message("answer", "1", b"sent before the client noticed"))
        self.assertEqual(self.daemons[1].process.wait(DEADLINE_S), 0)

    def test_a_client_moves_when_its_daemon_is_killed(self):
        listener = self.script("listen", self.urls[1])
        self.daemons[1].kill()
        listener.wait_for_log("reconnected")
        self.client(0, pub("news.eu", b"again"))
        for kind in ("plain", "wildcard", "queue"):
            listener.wait_for_log(f"{kind} again")

    def test_no_request_is_lost_in_a_rolling_restart(self):
        load = self.script("request", *self.urls)
        for number, daemon in enumerate(self.daemons):
            self.assertTrue(daemon.terminate(DEADLINE_S))
            self.daemons[number] = self.start(
                daemon.name, ANONYMOUS, "--join", self.daemons[number - 1].address,
                address=self.urls[number].removeprefix("nats://"))
            self.addCleanup(self.daemons[number].kill)
            self.wait_until_all_are_advertised()
            seen = load.output().count("progress")
            until(lambda: load.output().count("progress") > seen, "further replies")
        load.process.stdin.close()
        self.assertEqual(load.process.wait(DEADLINE_S), 0, load.output())
        print(load.output().splitlines()[-1])


if __name__ == "__main__":
    unittest.main()
