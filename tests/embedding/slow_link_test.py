"""A client keeps its connection while one message takes longer than the limit for silence."""

import contextlib
import socket
import threading
import time
import unittest
from urllib.parse import urlsplit

from python_case import TOKENS, WAIT, PythonCase, canopy

RATE = 70_000  # bytes a second
MESSAGE = b"x" * 14 * RATE


def copy_slowly(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(RATE // 10):
            target.sendall(data)
            time.sleep(len(data) / RATE)


class SlowLink(PythonCase):
    def slow_client(self, daemon):
        """Its link carries only one connection, so it cannot reconnect."""
        def relay():
            near = self.enterContext(listener.accept()[0])
            threading.Thread(target=copy_slowly, args=(near, far), daemon=True).start()
            copy_slowly(far, near)

        url = urlsplit(daemon.console_url())
        far = self.enterContext(socket.create_connection((url.hostname, url.port)))
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        threading.Thread(target=relay, daemon=True).start()
        return self.enterContext(canopy.Node(server=f"http://127.0.0.1:{listener.getsockname()[1]}",
                                             server_token=TOKENS["admin"]))

    def test_a_long_message_passes_in_each_direction(self):
        daemon = self.start_daemon("a")
        fast = self.client(daemon)
        up, down = fast.subscribe("up"), self.slow_client(daemon).subscribe("down")
        fast.publish("down", MESSAGE)
        self.slow_client(daemon).publish_confirmed("up", MESSAGE, timeout=4 * WAIT)
        self.assertTrue(up.receive(WAIT).data == down.receive(WAIT).data == MESSAGE)


if __name__ == "__main__":
    unittest.main()
