"""Loads the Python package on the library of this build, and starts peers or clients with it."""

import os
import sys

from embedding_case import FROM_SOURCE, PACKAGE_PYTHON, SYSTEM_PYTHON, EmbeddingCase
from harness.cluster.daemon import Daemon
from harness.paths import BIN

if os.environ.get("CANOPY_SANITIZE"):
    sys.exit(77)
os.environ["CANOPY_LIBRARY"] = FROM_SOURCE["CANOPY_LIBRARY"]
sys.path.insert(0, FROM_SOURCE["PYTHONPATH"])
import canopy_p2p as canopy  # noqa: E402

WAIT = 30
RIGHTS = ("admin", "watch", "work", "publish:orders.>", "publish,watch", "publish,work",
          "publish:orders")
TOKENS = {rights: f"a-token-for-tests-{number}" for number, rights in enumerate(RIGHTS)}
STORAGE = ("--gateway", "127.0.0.1:0", "--allow-anonymous")


class PythonCase(EmbeddingCase):
    def secret_file(self, name, text):
        path = self.folder / name
        path.touch(0o600)
        path.write_text(text)
        return path

    def start_daemon(self, name, *arguments, address="127.0.0.1"):
        """It serves clients with any of TOKENS."""
        tokens = self.secret_file(f"{name}.tokens",
                                  "".join(f"{TOKENS[rights]} {rights}\n" for rights in RIGHTS))
        daemon = self.enterContext(Daemon(name, self.folder, BIN, [
            "--http", f"{address}:0", "--http-token-file", tokens, "--data", self.folder / name,
            *arguments]))
        for line in "active in the ring", "listening on", "console and metrics at .*\n":
            daemon.wait_for_log(line)
        return daemon

    def client(self, *daemons, rights="admin", **options):
        return self.enterContext(canopy.Node(server=[each.console_url() for each in daemons],
                                             server_token=TOKENS[rights], **options))

    def run_python(self, script, *arguments, status=0):
        needs_debian = "boto3" in script or "libtorrent" in script
        return self.run_program(SYSTEM_PYTHON if needs_debian else PACKAGE_PYTHON, "-c", script,
                                *arguments, status=status, **FROM_SOURCE)

    def assert_fails(self, code, text, call, *arguments, **options):
        with self.assertRaisesRegex(canopy.Error, text) as raised:
            call(*arguments, **options)
        self.assertIs(raised.exception.code, code)
        return raised.exception


class TwoNodes(PythonCase):
    """`first` was opened with `first_options`, and further nodes take `joining`."""

    def setUp(self):
        super().setUp()
        self.first_options = {"data": self.folder / "first"}
        self.open_nodes()

    def open_nodes(self):
        self.first = self.enterContext(canopy.Node(**self.first_options))
        self.joining = {"join": [self.first.address]}
        self.second = self.enterContext(canopy.Node(**self.joining))
        self.peer_names = self.first.name, self.second.name


class AsClients:
    """Makes them the clients of two daemons, through a local socket and through a WebSocket."""

    def open_nodes(self):
        near = self.start_daemon("a", *STORAGE)
        far = self.start_daemon("b", "--join", near.peer_address())
        self.first_options["control"] = near.control
        self.first = self.enterContext(canopy.Node(**self.first_options))
        self.joining = {"server": far.console_url(), "server_token": TOKENS["admin"]}
        self.second = self.enterContext(canopy.Node(**self.joining))
        self.peer_names = "a", "b"
