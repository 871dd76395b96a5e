"""Programs of protocol version 1 and current ones refuse each other, and say which to upgrade."""

import subprocess
import unittest

from compat_support import (CURRENT, GATEWAY, SEVENTH_RELEASE, TIMEOUT_S, Client, main, run,
                            start_peer, temporary_ring)
from databases import Databases
from released_build import programs_or_skip
from stored_state import receive_all

MISMATCH = r"uses protocol version 1, but .+ uses version 2: upgrade "
HTTP = ["--http", "127.0.0.1:0", "--http-allow-anonymous"]
COMMANDS = (["status"], ["create", "refused"], ["publish", "log", "refused"], ["join", "log"],
            ["queue", "send", "jobs", "refused"], ["shutdown"])


class VersionRefusalTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.released = programs_or_skip(SEVENTH_RELEASE)

    def setUp(self):
        self.ring = self.enterContext(temporary_ring())

    def launch(self, programs, name, *arguments):
        self.ring.programs = programs
        return self.ring.launch(name, arguments)

    def check_joining(self, seed_programs, joiner_programs):
        seed = start_peer(self.ring, seed_programs, "seed", []).daemon
        joiner = self.launch(joiner_programs, "joiner", "--join", seed.address)
        self.assertNotEqual(joiner.process.wait(TIMEOUT_S), 0)
        self.assertRegex(joiner.output(), MISMATCH)
        if seed_programs == CURRENT:
            seed.wait_for_log(MISMATCH)
        self.assertEqual(self.ring.peers_seen_by(seed), 1)

    def test_a_released_peer_cannot_join_a_current_ring(self):
        self.check_joining(CURRENT, self.released)

    def test_a_current_peer_cannot_join_a_released_ring(self):
        self.check_joining(self.released, CURRENT)

    def check_commands(self, daemon_programs, command_programs):
        own = start_peer(self.ring, daemon_programs, "a", [*GATEWAY, *HTTP])
        own.run("create", "log", "--mode", "durable")
        own.run("queue", "create", "jobs")
        local = Client(command_programs, own.daemon).command
        remote = [command_programs / "canopy", "--server", own.daemon.console_url()]
        for start in local, remote:
            for words in COMMANDS:
                with self.subTest(words=words, through=start[1]):
                    result = subprocess.run([*start, *words], capture_output=True, text=True,
                                            timeout=TIMEOUT_S)
                    self.assertNotEqual(result.returncode, 0)
                    self.assertRegex(result.stderr, MISMATCH)
        own.run("access", "refused", status=1)
        self.assertEqual(own.json("history", "log")["last"], 0)
        self.assertEqual(receive_all(own, "jobs"), [])

    def test_a_current_daemon_refuses_the_released_command(self):
        self.check_commands(CURRENT, self.released)

    def test_the_current_command_refuses_a_released_daemon(self):
        self.check_commands(self.released, CURRENT)

    def test_a_released_gateway_cannot_use_an_upgraded_database(self):
        databases = self.enterContext(Databases())
        self.addCleanup(self.ring.stop)
        arguments = [*GATEWAY, *databases.storage_arguments(), "--storage-partitions", "2"]

        def send(programs, body):
            daemon = start_peer(self.ring, programs, "a", arguments).daemon
            self.ring.wait_for(lambda: daemon.succeeds("queue", "create", "jobs"), TIMEOUT_S,
                               "the partitions")
            Client(programs, daemon).run("queue", "send", "jobs", body)
            return Client(programs, daemon)

        def stop():
            self.assertEqual(self.ring.stop(), [])
            self.ring.daemons.pop().log.unlink()

        send(self.released, "1 released")
        stop()
        # The procedure makes this check while the released gateways still need the database.
        run(CURRENT / "canopyd", "--check-config", *arguments)
        for programs, body in (self.released, "2 checked"), (CURRENT, "3 upgraded"):
            send(programs, body)
            stop()
        late = self.launch(self.released, "late", *arguments)
        self.assertNotEqual(late.process.wait(TIMEOUT_S), 0)
        self.assertRegex(late.output(), "schema version .*: upgrade Canopy")
        stop()
        self.assertEqual([each["Body"] for each in receive_all(send(CURRENT, "4 again"), "jobs")],
                         ["1 released", "2 checked", "3 upgraded", "4 again"])


if __name__ == "__main__":
    main()
