"""Exact output, groups without subscribers, size limits, and access from other accounts."""

import json
import os
import random
import shutil
import subprocess
import unittest

from harness.paths import BIN
from support.daemon_case import add_daemon, local_only
from support.flow_case import FlowCase
from support.waiting import DEADLINE_S, until

SOCKET_GROUP = 4242 if os.geteuid() == 0 else os.getegid()


class ScriptingTest(FlowCase):
    @classmethod
    def start_daemons(cls):
        first = add_daemon(cls.ring, ["--gateway", "127.0.0.1:0", "--limit-payload", "200000",
                                      "--control-group", str(SOCKET_GROUP)])
        cls.ring.add(2, ["--join", first.address])
        cls.ring.wait_for(cls.ring.is_complete, DEADLINE_S, "the ring")

    def test_raw_output_keeps_every_byte(self):
        rng = random.Random(1)
        payloads = [rng.randbytes(1000), b"", b"a\tb\r\n", b"x" * 150_000, rng.randbytes(9000), b""]
        count = ("--count", len(payloads))
        readers = {delimiter: self.subscribe(self.last, *count, *options, pipe=True)
                   for delimiter, options in ((b"\n", ["--raw"]), (b"", ["--delimiter", "none"]),
                                              (b"\0", ["--raw", "--delimiter", "nul"]),
                                              (b"\r\n\\-\0\t", ["--delimiter", r"\r\n\\-\0\t"]))}
        single = self.subscribe(self.last, "--raw", "--count", 1, pipe=True)
        escaping = self.subscribe(self.last, *count)
        for payload in payloads:
            self.canopy(self.first, "pub", self.group, "-", data=payload)
        for delimiter, reader in readers.items():
            self.assertEqual(reader.communicate(timeout=DEADLINE_S)[0],
                             delimiter.join(payloads) + delimiter)
            self.assertNotIn("warning", reader.err.read_text())
        self.assertEqual(single.communicate(timeout=DEADLINE_S)[0], payloads[0])
        self.assertEqual(escaping.wait(DEADLINE_S), 0)
        self.assertIn(b"\na\\tb\\r\\n\n", escaping.out.read_bytes())
        self.assertEqual(escaping.err.read_text().count("use --raw"), 1)

    def test_empty_work_items_without_a_delimiter_count_as_read(self):
        worker = self.subscribe(self.last, "--delimiter", "", "--prefetch", 1, "--count", 3)
        self.canopy(self.first, "publish", self.group, "--lines", "--to-one", "--wait",
                    "--timeout", "50", data=b"\n\n\n")
        self.assertEqual((worker.wait(DEADLINE_S), worker.out.read_bytes()), (0, b""))

    def test_raw_queue_bodies(self):
        self.canopy(self.first, "queue", "create", "raw")
        self.canopy(self.first, "queue", "send", "raw", "a\tb\n")
        rng = random.Random(2)
        meanings = {r"\n": "\n", r"\0": "\0", r"\t": "\t", r"\\": "\\", "n": "n", "é ": "é "}
        for _ in range(20):
            parts = rng.choices(list(meanings), k=rng.randrange(6))
            self.assertEqual(
                self.canopy(self.first, "queue", "peek", "raw", "--delimiter", "".join(parts)),
                "a\tb\n" + "".join(map(meanings.get, parts)))
        self.assertEqual(self.canopy(self.first, "queue", "receive", "raw", "--raw"), "a\tb\n")
        self.assertIn("receipt handle", self.complaint)

    def test_allow_empty_discards_until_a_subscriber_joins(self):
        publish = ("publish", self.group, "--allow-empty")
        self.canopy(self.first, "publish", self.group, "x", status=1)
        self.assertIn("--allow-empty", self.complaint)
        self.assertTrue(self.ask(self.first, *publish, "x")["discarded"])
        for daemon in self.ring.daemons:
            self.assertIn("discarded 20000 while",
                          self.finish(self.publish(daemon, self.lines(20_000), "--allow-empty")))
        publisher = self.spawn(self.first.client(*publish, "--lines", "--json"),
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        publisher.stdin.write(b"early\n")
        self.assertTrue(json.loads(publisher.stdout.readline())["discarded"])
        reader, lines = self.subscribe(self.last, "--count", 500), self.lines(500)
        publisher.communicate(lines.read_bytes(), timeout=DEADLINE_S)
        self.assertEqual(publisher.returncode, 0)
        self.assert_received(reader, lines)

    def test_size_errors_state_the_limit_that_applies(self):
        self.canopy(self.first, "create", "big")
        self.canopy(self.first, "queue", "create", "big",
                    "--attribute", "MaximumMessageSize=200000")
        for command in ("publish big -", "publish big --lines", "publish big - --to-one",
                        "request big -", "queue send big -", "queue send big - --lines"):
            for size in 200_001, 2 << 20, 5 << 20:
                with self.subTest(command, size=size):
                    self.canopy(self.first, *command.split(), data=b"x" * size, status=1)
                    self.assertIn("200000 bytes", self.complaint)

    def test_usage_errors(self):
        for command, text in (("sub g --reconnect soon", "forever"),
                              ("subscribe g --raw --json", "--raw"),
                              ("join g --delimiter a\\", "escapes"),
                              ("pub g x --allow-empty --require 1", "--allow-empty")):
            self.canopy(self.first, *command.split(), status=2)
            self.assertIn(text, self.complaint)
        for options, text in (("no-such-group", "no user group"), ("0", "private directory"),
                              ("0 --data d --control d/s", "private directory")):
            self.output_of([BIN / "canopyd", "--check-config", "--control-group",
                            *options.split()], status=2)
            self.assertIn(text, self.complaint)

    @unittest.skipUnless(os.geteuid() == 0, "changing the user needs root")
    @local_only("a rule of the socket")
    def test_only_members_of_the_control_group_get_in(self):
        program = shutil.copy(BIN / "canopy", self.ring.folder)
        self.ring.folder.chmod(0o755)

        def ring_as(*identity, status=0):
            return self.output_of(["setpriv", "--reuid=4243", *identity, program,
                                   "--control", self.first.control, "ring"], status=status)

        self.assertEqual(self.first.control.stat().st_mode & 0o777, 0o660)
        self.assertIn("peer-2", ring_as(f"--regid={SOCKET_GROUP}", "--clear-groups"))
        self.assertIn("peer-2", ring_as("--regid=4243", f"--groups=4241,{SOCKET_GROUP}"))
        for mode in 0o660, 0o666:
            self.first.control.chmod(mode)
            ring_as("--regid=4243", "--groups=4241", status=1)
            self.assertIn("--control-group", self.complaint)
        until(lambda: "user 4243" in self.first.log.read_text(), "the logged refusal")


if __name__ == "__main__":
    unittest.main()
