"""A daemon refuses a peer of another protocol version, and says which side to upgrade."""

import hashlib
import socket
import struct
import threading
import unittest

from support.cluster_case import ClusterCase

HELLO, HELLO_REJECT = 1, 2
CODE_VERSION = 2


def number(field, value):
    return bytes([field << 3, value])


def text(field, value):
    return bytes([field << 3 | 2, len(value)]) + value


def frame(kind, header):
    return struct.pack(">IBBH", len(header) + 4, kind, 0, len(header)) + header


def hello(name, version):
    peer = text(1, hashlib.sha1(name).digest()) + text(3, name)
    return frame(HELLO, text(2, b"canopy") + text(3, peer) + number(4, version)
                 + number(5, version) + number(7, 4) + number(8, 16))


def read_frame(connection):
    """The kind and the header of the next frame."""
    with connection.makefile("rb") as stream:
        length, kind, _, _ = struct.unpack(">IBBH", stream.read(8))
        return kind, stream.read(length - 4)


class ProtocolVersionTest(ClusterCase):
    def seed_of_version_1(self):
        """The address of a socket that refuses every Hello without naming its own version."""
        server = self.enterContext(socket.create_server((self.host, 0)))

        def refuse_all():
            while True:
                try:
                    connection, _ = server.accept()
                except OSError:
                    return
                with connection:
                    if connection.recv(65536):
                        connection.sendall(frame(HELLO_REJECT, number(1, CODE_VERSION)))

        thread = threading.Thread(target=refuse_all)
        thread.start()
        self.addCleanup(thread.join)
        self.addCleanup(server.shutdown, socket.SHUT_RDWR)
        return f"{self.host}:{server.getsockname()[1]}"

    def test_a_caller_of_another_version_is_told_which_side_to_upgrade(self):
        (a,) = self.peers("a")
        a.launch()
        self.wait_for_ring(a)
        host, port = a.address.split(":")
        for version, reason in (
                (1, "x uses protocol version 1, but a uses version 2: upgrade x"),
                (3, "a uses protocol version 2, but x uses version 3: upgrade a")):
            with socket.create_connection((host, int(port)), timeout=30) as connection:
                connection.sendall(hello(b"x", version))
                kind, header = read_frame(connection)
            self.assertEqual(kind, HELLO_REJECT)
            self.assertTrue(header.startswith(number(1, CODE_VERSION) + text(2, reason.encode())))
            self.wait_for_log(a, reason)

    def test_a_daemon_whose_seed_has_another_version_exits_with_the_reason(self):
        (a,) = self.peers("a")
        seed = self.seed_of_version_1()
        a.launch("--join", seed, "--found")
        self.assertNotEqual(a.wait(), 0)
        self.assertIn(f"but a uses version 2: upgrade the peer at {seed}", a.output())
        self.assertNotIn("active in the ring", a.output())

    def test_the_doctor_names_the_version_while_another_seed_is_awaited(self):
        a, absent = self.peers("ax")
        seed = self.seed_of_version_1()
        a.launch("--join", seed, "--join", absent.address)
        self.wait_for_log(a, f"upgrade the peer at {seed}")
        self.assertIn(f"upgrade the peer at {seed}", a.problems()["version", "error"])


if __name__ == "__main__":
    unittest.main()
