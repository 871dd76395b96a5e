"""Repeats the system tests of the `canopy` command through --server.

The tests get a folder of wrappers in place of the programs. Each daemon then also listens for HTTP,
on a loopback address that follows from the path of its control socket, and each command that names
this socket goes to that address instead.
"""

import os
import pathlib
import subprocess
import sys
import unittest

from harness.full_run import FULL
from harness.paths import BIN, temporary_folder

SYSTEM = pathlib.Path(__file__).resolve().parents[1]
# A colon selects tests by name.
QUICK = ["canopy_busy_worker_test:last_worker", *([] if FULL else ["canopy_test:member"])]
# canopy_tree_test is missing because it talks to a socket of its own instead of a daemon.
LONG = ["canopy_test", "canopy_queue_test", "canopy_bridge_test", "canopy_request_test",
        "canopy_backup_test", "canopy_members_test", "canopy_pattern_test",
        "canopy_queue_group_test", "canopy_reconnect_test", "canopy_restart_test",
        "canopy_scripting_test", "canopy_flow_test", "canopy_rate_test", "canopy_worker_stop_test",
        "consumer_test", "durable_admin_test"]
TOKEN = "remote-0123456789abcdef"

WRAPPER = """#!/bin/bash
words=() address=
while (($#)); do
    if [[ $1 == --control && $2 == /* ]]; then
        read -r sum _ < <(cksum <<<"$2")
        address=127.$((sum % 250 + 1)).$((sum / 250 % 256)).$((sum / 64000 % 250 + 1)):7480
        {on_control}
        shift
    else
        words+=("$1")
    fi
    shift
done
CANOPY_SERVER_TOKEN={token} exec '{program}' "${{words[@]}}"
"""
ON_CONTROL = {
    "canopy": 'words+=(--server "http://$address")',
    "canopyd": 'words+=(--control "$2" --http "$address" --http-token-file "${0%/*}/tokens")',
}


class ThroughServer(unittest.TestCase):
    def test_the_commands_behave_as_on_the_socket(self):
        folder = self.enterContext(temporary_folder())
        (folder / "tokens").write_text(f"{TOKEN} admin\n")
        for name, on_control in ON_CONTROL.items():
            (folder / name).write_text(
                WRAPPER.format(on_control=on_control, token=TOKEN, program=BIN / name))
            (folder / name).chmod(0o755)
        for program in BIN.iterdir():
            if program.name not in ON_CONTROL:
                (folder / program.name).symlink_to(program)
        environment = os.environ | {"CANOPY_BIN_DIR": str(folder), "CANOPY_TEST_FULL": "0",
                                    "CANOPY_TEST_REMOTE": "1"}
        for name in os.environ.get("CANOPY_TEST_FILES", "").split() or QUICK + LONG * FULL:
            with self.subTest(name):
                file, _, part = name.partition(":")
                [path] = SYSTEM.glob(f"*/{file}.py")
                result = subprocess.run([sys.executable, "-B", path, "-k", part],
                                        env=environment, capture_output=True, text=True)
                self.assertEqual(result.returncode, 0, result.stderr[-20_000:])
                print(name, " ".join(result.stderr.splitlines()[-3:]), flush=True)


if __name__ == "__main__":
    unittest.main()
