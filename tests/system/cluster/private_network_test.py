"""A test cannot reach the servers of another."""

import socket
import subprocess
import sys
import unittest

from harness.paths import SOURCE

LAUNCHER = SOURCE / "tests/support/private_network.sh"


class PrivateNetwork(unittest.TestCase):
    def test_arguments_and_exit_status_pass_through(self):
        result = subprocess.run([LAUNCHER, "sh", "-c", 'echo "$0"; exit 77', "two  words"],
                                capture_output=True, text=True, timeout=60)
        self.assertEqual((result.returncode, result.stdout), (77, "two  words\n"))

    def test_a_port_that_is_in_use_outside_is_free_inside(self):
        if subprocess.run(["unshare", "--net", "true"], capture_output=True).returncode != 0:
            self.skipTest("this user may not create network namespaces")
        with socket.create_server(("127.0.0.1", 0)) as server:
            address = server.getsockname()
            script = (f"import socket\nwith socket.create_server({address}):\n"
                      f"    socket.create_connection({address})")
            self.assertEqual(subprocess.call([LAUNCHER, sys.executable, "-c", script]), 0)


if __name__ == "__main__":
    unittest.main()
