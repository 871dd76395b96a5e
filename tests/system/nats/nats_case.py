"""Daemons with --nats, and the programs that the tests run against them."""

import os
import pathlib
import shutil
import subprocess
import tempfile
import unittest

from harness.clients.nats import RawNats
from harness.cluster.daemon import ANY_PORT
from harness.cluster.nats import Nats, nats_server
from harness.paths import SOURCE, temporary_folder
from harness.process import Process
from support.daemon import Daemon
from support.waiting import DEADLINE_S, until

HERE = pathlib.Path(__file__).resolve().parent
MODULES = pathlib.Path(os.environ.get("CANOPY_NODE_MODULES") or SOURCE / "build/node_modules")
ANONYMOUS = "--nats-allow-anonymous"
NO_RESPONDERS = b"NATS/1.0 503\r\n\r\n"


class NatsCase(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = cls.enterClassContext(temporary_folder())

    @classmethod
    def start(cls, name, *arguments, address=ANY_PORT):
        daemon = cls.enterClassContext(Daemon(name, cls.folder, ["--nats", address, *arguments]))
        daemon.wait_for_log(r"NATS clients at .*\n")
        assert daemon.has_announced_its_address()
        until(lambda: daemon.query("status")["state"] == "active", f"{name} to join")
        return daemon

    @classmethod
    def start_ring(cls, *arguments, first=(), names="abc"):
        seed = cls.start(names[0], *arguments, *first)
        cls.daemons = [seed, *(cls.start(name, "--join", seed.address, *arguments)
                               for name in names[1:])]
        cls.urls = [daemon.nats_url() for daemon in cls.daemons]

    @classmethod
    def start_nats_server(cls, settings=""):
        if not nats_server():
            raise unittest.SkipTest("nats-server is not installed")
        cls.urls = [f"nats://127.0.0.1:{cls.enterClassContext(Nats(cls.folder, settings)).port()}"]

    def raw(self, number=0, tls=None):
        client = RawNats(self.urls[number % len(self.urls)], tls)
        self.addCleanup(client.close)
        return client

    def client(self, number=0, *commands, **options):
        client = self.raw(number)
        self.assertEqual(client.connect(**options) + client.flush(*commands), [])
        return client

    def canopy(self, number, *words, status=0):
        return self.daemons[number].cli(*words, status=status)

    def background(self, number, *words):
        """Returns a `canopy` command that has joined. Its log has only its standard output."""
        name = tempfile.mktemp(dir=self.folder)
        errors = pathlib.Path(name + ".errors")
        process = self.enterContext(Process(pathlib.Path(name), self.daemons[number].client(*words),
                                            errors))
        until(lambda: "joined" in process.output() or errors.read_text(), "the join")
        return process

    def run_program(self, *command):
        result = subprocess.run(command, capture_output=True, text=True, timeout=3 * DEADLINE_S)
        self.assertEqual(result.returncode, 0, result.stdout + result.stderr)
        return result.stdout

    def compile(self, source):
        if not os.path.exists("/usr/include/nats/nats.h"):
            self.skipTest("libnats-dev is not installed")
        self.run_program("cc", "-Wall", "-Werror", source, "-lnats", "-o", self.folder / "program")
        return self.folder / "program"

    def node(self, script):
        """Returns the command for a script, which is copied to where it finds the modules."""
        if not shutil.which("node") or not (MODULES / "@nats-io/transport-node").exists():
            self.skipTest(f"node or @nats-io/transport-node in {MODULES} is missing")
        if not (self.folder / "node_modules").exists():
            (self.folder / "node_modules").symlink_to(MODULES)
        return "node", shutil.copy(script, self.folder)
