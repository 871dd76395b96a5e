"""Help, misplaced options and times with units."""

import json
import re
import subprocess
import tempfile
import time
import unittest

from harness.manuals.help_text import read_commands
from harness.paths import BIN, SOURCE
from support.daemon_case import start
from support.waiting import DEADLINE_S


class Usage(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(tempfile.TemporaryDirectory())

    def run_program(self, *command, status=0):
        result = subprocess.run(command, capture_output=True, text=True, timeout=DEADLINE_S,
                                cwd=self.folder)
        self.assertEqual(result.returncode, status, result)
        return result.stderr if status else result.stdout

    def canopy(self, *words, status=0):
        return self.run_program(BIN.resolve() / "canopy", "--control=none", *words, status=status)

    def test_help_for_every_command(self):
        commands = [command.words[1:] for command in read_commands(BIN / "canopy", "--help")]
        self.assertLessEqual({(), ("join",), ("queue", "send"), ("help",)}, set(commands))
        for words in (*commands, ("sub",)):
            self.assertEqual(self.canopy("help", *words), self.canopy(*words, "--help"), words)
        self.assertIn("did you mean queue send?", self.canopy("help", "queue", "sned", status=2))

    def test_the_daemons_help_has_the_options_of_the_readme(self):
        command = re.search(r"^\$ canopyd (.*\\\n)*.*", (SOURCE / "README.md").read_text(),
                            re.MULTILINE)[0]
        text = self.run_program(BIN.resolve() / "canopyd", "--help")
        for flag in re.findall(r"--[-a-z]+", command):
            self.assertRegex(text, rf"(?m)^  {flag}\s")

    def test_a_misplaced_option_is_told_where_to_go(self):
        for line, flag, owner in (("--region R queue create jobs", "--region", "queue"),
                                  ("--region=R topic ls", "--region", "topic"),
                                  ("queue --max=3 receive jobs", "--max", "receive"),
                                  ("--strict doctor", "--strict", "doctor")):
            self.assertIn(f"{flag} is an option of '{owner}': put it after",
                          self.canopy(*line.split(), status=2))

    def test_wrong_times(self):
        for line in ("status --timeout 5m", "status --timeout 0s", "status --timeout=-1s",
                     "status --timeout 1e300h", "status --timeout s", "queue send q x --delay 1.5s",
                     "queue receive q --wait 10ms", "queue work q --exec true --visibility 13h",
                     "ca init pki --days 36h"):
            flag = re.findall(r"--[a-z]+", line)[-1]
            self.assertIn(flag, self.canopy(*line.split(), status=2))

    def test_times_with_units(self):
        ring, daemon = start(self.folder, "--gateway", "127.0.0.1:0", "--allow-anonymous",
                             "--queue", "q")
        self.addCleanup(ring.stop)
        began = time.monotonic()
        self.assertIn("--timeout", self.run_program(
            *daemon.client("join", "g", "--count", 1, "--timeout", "300ms"), status=1))
        self.assertGreaterEqual(time.monotonic() - began, 0.3)
        for line in ("send q later --delay 1.5min", "send q now --delay 0s",
                     "work q --exec true --count 1 --visibility 12h", "send q next"):
            self.run_program(*daemon.client("--timeout", "1min", "queue", *line.split()))
        self.assertEqual(self.run_program(*daemon.client(
            *"queue receive q --max 2 --wait 1000ms --visibility 1h --delete".split())), "next\n")
        expires = json.loads(self.canopy("--json", "ca", "init", "pki", "--days", "48h"))["expires"]
        self.assertLess(expires, time.strftime("%F", time.gmtime(time.time() + 4 * 86_400)))


if __name__ == "__main__":
    unittest.main()
