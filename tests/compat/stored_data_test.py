"""Data directories and databases that a release wrote open whole, including unflushed logs."""

import itertools
import unittest

from compat_support import CURRENT, FIFTH_RELEASE, RELEASES, SEVENTH_RELEASE, differences, run
from harness.full_run import FULL, full_only
from stored_state import PEER, PHASES, STORES, StoredData, read_state, wait_for_message

DENIED, MODE_CONFLICT = 16, 24


class ContentsTest(unittest.TestCase):
    maxDiff = None

    def check_each_store(self, prepare):
        for release, stores in STORES.items():
            for store in stores:
                if release in RELEASES[2:-1] and store == "postgres" and not FULL:
                    continue  # a quick run opens only the oldest and the newest database
                with (self.subTest(f"{release} {store}"),
                      StoredData.unpacked(release, store) as data):
                    prepare(data)
                    state = read_state(data, data.start(CURRENT))
                    released = data.load("stored-state.json")
                    for bridge in released["bridges"]:
                        bridge.pop("backlog", None)  # which depends on the moment
                    self.assertEqual(differences(released, state), [])

    def test_has_what_the_release_finds_in_it(self):
        self.check_each_store(lambda data: None)

    def test_bridges_report_a_loss_only_if_the_machine_has_restarted_since_the_kill(self):
        for release, rebooted in itertools.product((FIFTH_RELEASE, RELEASES[-1]), (False, True)):
            with (self.subTest(release, rebooted=rebooted),
                  StoredData.unpacked(release, "embedded", rebooted) as data):
                client = data.start(CURRENT)
                # A bridge reports the loss before it passes on a message.
                client.run("publish", "prices", "upgraded")
                wait_for_message(data.ring, client, "feed", "upgraded")
                lost = {row["group"]: row["lost"]
                        for row in client.json("bridge", "list")["bridges"]}
                self.assertEqual(lost["prices"], int(rebooted))

    @full_only
    def test_passes_the_check_and_survives_a_restart(self):
        def check_and_restart(data):
            run(CURRENT / "canopyd", "--check-store", data.ring.folder / PEER)
            data.start(CURRENT)
            self.assertEqual(data.ring.stop(), [])
            data.ring.daemons.clear()

        self.check_each_store(check_and_restart)


class NameRecordsTest(unittest.TestCase):
    """Without the files of its definitions, a daemon knows its groups only from names.log."""

    def start_without(self, *patterns):
        data = self.enterContext(StoredData.unpacked(SEVENTH_RELEASE, "embedded"))
        for pattern in patterns:
            paths = list((data.ring.folder / PEER).glob(pattern))
            self.assertTrue(paths, pattern)
            for path in paths:
                path.unlink()
        return data.start(CURRENT)

    def test_a_name_cannot_be_created_again_with_a_weaker_mode_or_open_to_anyone(self):
        client = self.start_without("groups/*.group")
        for group in (f"recreated-{phase}" for phase in PHASES):
            for mode, code in ("best-effort", MODE_CONFLICT), ("ordered", DENIED):
                refusal = client.json("create", group, "--mode", mode, status=1)
                self.assertEqual(refusal["error"]["code"], code, refusal)

    def test_nothing_else_in_the_directory_protects_those_names(self):
        client = self.start_without("groups/*.group", "names.log")
        for phase in PHASES:
            self.assertFalse(client.json("create", f"recreated-{phase}")["existed"])


if __name__ == "__main__":
    unittest.main()
