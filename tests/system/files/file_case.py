"""What the tests of `canopy file` share: three daemons, and a folder for each test."""

import json
import os
import pathlib
import re
import shlex
import subprocess

from harness.paths import temporary_folder
from harness.process import Process
from support.canopy_case import CanopyCase
from support.preloading import preloading
from support.waiting import DEADLINE_S, until

BLOCK = 65536
TOKENS = {"receiver-0123456789abcdef": "watch:remote,work:remote._files.>,publish:remote._files.>",
          "sender-0123456789abcdef": "watch:remote,publish:remote,work:remote._files.>,"
                                     "publish:remote._files.>",
          "watcher-0123456789abcdef": "watch"}


def snapshot(path):
    if path.is_symlink():
        return os.readlink(path)
    content = path.read_bytes() if path.is_file() else {
        each.name: snapshot(each) for each in path.iterdir()}
    return path.stat().st_mode, content


def overwrite(path, offset):
    with path.open("r+b") as file:
        os.pwrite(file.fileno(), os.urandom(16), offset)


class FileCase(CanopyCase):
    flags = ()

    @classmethod
    def start_daemons(cls):
        tokens = cls.ring.folder / "tokens"
        tokens.write_text("".join(f"{token} {rights}\n" for token, rights in TOKENS.items()))
        seed = []
        for number in (1, 2, 3):
            daemon = cls.ring.add(number, [*seed, *cls.flags, "--http", "127.0.0.1:0",
                                           "--http-token-file", tokens])
            until(daemon.has_announced_its_address, "the daemon to listen")
            seed = seed or ["--join", daemon.address]
        until(cls.ring.is_complete, "a complete ring")

    def setUp(self):
        super().setUp()
        self.second = self.ring.daemons[1]
        self.work = self.enterContext(temporary_folder())
        self.group = self.work.name

    def make(self, name, size=3 * BLOCK + 5):
        path = self.work / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(os.urandom(size))
        return path

    def start(self, name, command):
        return self.enterContext(Process(self.work / f"{name}.log", command))

    def receiver(self, daemon, into, *flags, before=()):
        process = self.start(into, [*before, *daemon.client(
            "file", "receive", self.group, "--into", self.work / into, *flags)])
        self.see(process, "joined")
        return process

    def see(self, process, text):
        try:
            until(lambda: text in process.output(), text)
        except Exception as error:
            raise process.failure(f"did not print {text!r}") from error

    def transfer(self, verb, *words, status=0):
        """A transfer that works has the status 1 if and only if a host is not current."""
        command = self.first.client("file", verb, self.group, *words, "--json")
        result = subprocess.run(command, capture_output=True, text=True, timeout=DEADLINE_S)
        self.complaint = result.stderr
        is_behind = re.search(r"warning: .* not current", self.complaint) is not None
        self.assertEqual(result.returncode, status or int(is_behind), result)
        return json.loads(result.stdout)

    def send(self, *words, status=0):
        return self.transfer("send", *words, status=status)

    def start_send(self, *words):
        return self.start("send", self.first.client("file", "send", self.group, *words))

    def status(self):
        return self.ask(self.first, "file", "status", self.group)

    def wait_for_a_download(self):
        until(lambda: any(each["receivers"] for each in self.status()["transfers"]),
              "a receiver to know the transfer")

    def assert_exits(self, process, status=0):
        process.wait_or_kill(DEADLINE_S)
        self.assertEqual(process.process.returncode, status, process.output())

    def assert_copied(self, source, *folders):
        for folder in folders:
            self.assertTrue(snapshot(source) == snapshot(self.work / folder / source.name), folder)

    def assert_nothing_in(self, folder):
        self.assertEqual(os.listdir(self.work / folder), [".canopy-files"])

    def old_trees(self, folder):
        return list((self.work / folder).glob(".canopy-files-old-*"))

    def verify(self, *words, status=0):
        return self.ask(self.first, "file", "status", self.group, "--verify", *words, status=status)

    def write(self, name, text):
        self.make(name, 0).write_text(text)

    def isolated(self, script):
        """Words that run a command after this script, in mount and process namespaces that end
        with it. The script runs in the test's folder. Skips the test if the script fails."""
        words = ["unshare", "--mount", "--pid", "--fork", "--kill-child",
                 *([] if os.geteuid() == 0 else ["--map-root-user"]), "sh", "-ec",
                 f'cd {shlex.quote(str(self.work))}; {script}; exec "$@"', "sh"]
        trial = subprocess.run([*words, "true"], capture_output=True, text=True)
        if trial.returncode:
            self.skipTest(f"cannot run {script!r}: {trial.stderr}")
        return words

    def seen_by(self, process):
        """The test's folder, with the mounts of that process."""
        return pathlib.Path(f"/proc/{process.process.pid}/root{self.work}")

    def with_faults(self, *settings):
        """Words that run a command with the faults of disk_faults.cpp."""
        variables = preloading("disk_faults.cpp", self.ring.folder)
        return ["env", *map("=".join, variables.items()), *settings]
