"""`canopy` at a scripted daemon of another protocol version."""

import json
import unittest

from harness.bench.links.names.native_connection import FAILURE, ID, TEXT, encode
from support.scripted_daemon import GREETING, PROTOCOL, run_against_script

COMMANDS = ("status", "join g", "publish g text", "request g text", "reply g text", "queue list",
            "shutdown")
UPGRADE_THE_DAEMON = ("the daemon at SOCKET uses protocol version 1, but this client uses "
                      "version 2: upgrade the daemon at SOCKET")
UPGRADE_THE_CLIENT = ("this client uses protocol version 2, but the daemon at SOCKET uses "
                      "version 3: upgrade this client")
ERROR, ERRC_VERSION = 1, 14  # Failure.error, and canopy::errc::version


class ForeignDaemonTest(unittest.TestCase):
    def assert_refused(self, greeting, text):
        """The script also fails if a command sends anything but its Hello."""
        for words in COMMANDS:
            with self.subTest(words):
                self.assertEqual(run_against_script(words.split(), greeting=greeting),
                                 (1, f"canopy: {text}\n"))

    def test_a_daemon_without_a_protocol_version_must_be_upgraded(self):
        self.assert_refused({GREETING: encode({1: b"0.6.0", 2: 4711})}, UPGRADE_THE_DAEMON)

    def test_a_daemon_with_a_lower_version_must_be_upgraded(self):
        self.assert_refused({GREETING: encode({PROTOCOL: 1})}, UPGRADE_THE_DAEMON)

    def test_a_higher_version_needs_an_upgrade_of_the_command(self):
        self.assert_refused({GREETING: encode({PROTOCOL: 3})}, UPGRADE_THE_CLIENT)

    def test_the_daemons_own_refusal_is_passed_on(self):
        text = ("the client uses protocol version 2, but the daemon next uses version 3: "
                "upgrade the client")
        refusal = encode({ERROR: ERRC_VERSION, TEXT: text.encode()})
        self.assert_refused({ID: 0, FAILURE: refusal}, text)

    def test_json_has_the_code(self):
        _, output = run_against_script(["status", "--json"],
                                       greeting={GREETING: encode({PROTOCOL: 3})})
        error = json.loads(output.splitlines()[-1])["error"]
        self.assertEqual((error["code"], error["message"]), (ERRC_VERSION, UPGRADE_THE_CLIENT))


if __name__ == "__main__":
    unittest.main()
