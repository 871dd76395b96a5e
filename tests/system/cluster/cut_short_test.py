"""A command whose work is cut short by a signal or a closed output says so, and fails."""

import fcntl
import pathlib
import signal
import subprocess
import unittest

from support.daemon_case import DaemonCase
from support.waiting import DEADLINE_S, until

LINES = b"".join(b"%d\n" % number for number in range(50_000))
PIPE = subprocess.PIPE


class CutShort(DaemonCase):
    arguments = ("--gateway", "127.0.0.1:0", "--create-on-first-use")

    def launch(self, *words, stdin=PIPE):
        process = subprocess.Popen(self.command(*words), stdin=stdin, stdout=PIPE, stderr=PIPE)
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def senders(self, name):
        self.output("create", name, "--mode", "durable")
        return ("publish", name, "--lines", "--json"), ("queue", "send", name, "--lines", "--json")

    def test_a_sender_fails_if_its_output_is_closed(self):
        source = pathlib.Path(self.folder.name) / "lines"
        source.write_bytes(LINES)
        for words in self.senders("closed"):
            with self.subTest(words), source.open("rb") as lines:
                sender = self.launch(*words, stdin=lines)
                sender.stdout.close()
                self.assertEqual(sender.wait(DEADLINE_S), 1)
                self.assertRegex(sender.stderr.read(), b"standard output was closed.*not read")

    def test_an_interrupted_sender_says_how_far_it_got(self):
        expected = b"interrupted.*again with --id", b"interrupted.*from line 2 on was not read"
        for words, report in zip(self.senders("interrupted"), expected):
            for stop in signal.SIGINT, signal.SIGTERM:
                with self.subTest(words=words, stop=stop):
                    sender = self.launch(*words)
                    sender.stdin.write(b"one\n")
                    sender.stdin.flush()
                    sender.stdout.readline()
                    sender.send_signal(stop)
                    self.assertEqual(sender.wait(DEADLINE_S), -stop)
                    self.assertRegex(sender.stderr.read(), report)

    def test_a_replay_fails_if_a_signal_cuts_its_output(self):
        self.output("create", "replay", "--mode", "durable")
        # It is one message, so the command has the whole replay once it writes anything.
        self.output("publish", "replay", "-", data=b"x" * 200_000)
        for end in ["--until-end"], ["--until", "1"], ["--count", "1"]:
            with self.subTest(end):
                reader = self.launch("join", "replay", "--from", "earliest", *end)
                self.assertLess(fcntl.fcntl(reader.stdout, fcntl.F_GETPIPE_SZ), 200_000)
                reader.stdout.read(1)
                reader.terminate()
                self.assertEqual(reader.wait(DEADLINE_S), 1)

    def test_a_file_receiver_fails_if_its_output_is_closed(self):
        into = pathlib.Path(self.folder.name) / "into"
        receiver = self.launch("file", "receive", "files", "--into", str(into), "--json")
        receiver.stdout.readline()
        receiver.stdout.close()
        source = pathlib.Path(self.folder.name) / "file"
        source.write_text("text")
        self.launch("file", "send", "files", str(source))
        until(lambda: receiver.poll() is not None, "the receiver to exit")
        self.assertEqual(receiver.returncode, 1)
        self.assertIn(b"standard output was closed", receiver.stderr.read())


if __name__ == "__main__":
    unittest.main()
