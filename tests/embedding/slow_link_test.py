"""A client waits for a daemon that pauses or has a slow link, and leaves one that stays silent."""

import contextlib
import signal
import socket
import threading
import time
import unittest
from urllib.parse import urlsplit

from harness.full_run import full_only
from harness.process import suspend
from python_case import STORAGE, TOKENS, WAIT, PythonCase, canopy

RATE = 18_000  # bytes a second
MESSAGE = b"x" * 55 * RATE  # it takes longer than the limit on silence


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

    def test_a_pause_of_its_daemon_loses_and_repeats_nothing(self):
        running = self.start_daemon("a", *STORAGE)
        pausing = self.start_daemon("b", "--join", running.peer_address())
        steady, waiting = self.client(running), self.client(pausing, running)
        steady.create("up", mode="durable")
        down = waiting.subscribe("down")
        for number in range(14):
            steady.publish("down", str(number))
            # The client moves, and both daemons then publish what the first had not answered.
            waiting.publish("up", str(number), id=str(number))
            time.sleep(1)
            if number == 1:
                suspend(pausing.process)
        pausing.signal(signal.SIGCONT)
        waiting.flush(WAIT)
        self.assertEqual([int(down.receive(WAIT).data) for _ in range(14)], list(range(14)))
        stored = steady.subscribe("up", from_="earliest", until_end=True)
        self.assertEqual([int(message.data) for message in stored], list(range(14)))

    @full_only
    def test_it_leaves_a_daemon_that_stays_silent(self):
        silent, other = self.start_daemon("a"), self.start_daemon("b")
        node, arrivals = self.client(silent, other), self.client(other).subscribe("g")
        suspend(silent.process)
        node.publish_confirmed("g", "moved", timeout=50 + WAIT)
        self.assertEqual(arrivals.receive(WAIT).data, b"moved")

    @full_only
    def test_a_long_message_passes_in_each_direction(self):
        daemon = self.start_daemon("a")
        fast = self.client(daemon)
        up, down = fast.subscribe("up"), self.slow_client(daemon).subscribe("down")
        fast.publish("down", MESSAGE)
        self.slow_client(daemon).publish_confirmed("up", MESSAGE, timeout=60 + WAIT)
        self.assertTrue(up.receive(WAIT).data == down.receive(WAIT).data == MESSAGE)


if __name__ == "__main__":
    unittest.main()
