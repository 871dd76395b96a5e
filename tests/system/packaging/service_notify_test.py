"""What canopyd tells a service manager, whose socket the test provides."""

import os
import signal
import socket
import tempfile
import unittest
from unittest import mock

from support.daemon_case import start
from support.waiting import DEADLINE_S, until


class NotifyTest(unittest.TestCase):
    def test_start_reload_and_stop(self):
        for prefix in "", "@":
            folder = self.enterContext(tempfile.TemporaryDirectory(prefix="canopy-test-"))
            manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
            manager.settimeout(DEADLINE_S)
            manager.bind(prefix.replace("@", "\0") + f"{folder}/notify")
            with mock.patch.dict(os.environ, NOTIFY_SOCKET=f"{prefix}{folder}/notify"):
                ring, daemon = start(folder)
            self.addCleanup(ring.stop)
            self.assertEqual(manager.recv(999), b"STATUS=Joining the cluster")
            self.assertEqual(manager.recv(999), b"READY=1\nSTATUS=Active in the ring")
            daemon.process.send_signal(signal.SIGHUP)
            until(lambda: "to reload" in daemon.log.read_text(), "the reload")
            self.assertEqual(ring.ask(daemon, "status")["state"], "active")
            self.assertEqual(ring.stop(), [])
            self.assertEqual(manager.recv(999), b"STOPPING=1\nSTATUS=Shutting down")


if __name__ == "__main__":
    unittest.main()
