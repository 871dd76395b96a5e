"""A current file receiver continues in the directory of a released one."""

import tarfile
import unittest

from compat_support import CURRENT, FOURTH_RELEASE, start_peer, temporary_ring
from received_files import GROUP, PARTIAL_BYTES, archive_of, make_sources, receiver, snapshot


class ReceivedFilesTest(unittest.TestCase):
    def setUp(self):
        ring = self.enterContext(temporary_ring())
        self.client = start_peer(ring, CURRENT, "a", [])
        self.tree, self.weights = make_sources(ring.folder)
        with tarfile.open(archive_of(FOURTH_RELEASE)) as archive:
            archive.extractall(ring.folder)
        self.into, self.late = ring.folder / "received", ring.folder / "late"

    def test_a_finished_transfer_is_served_and_not_fetched_again(self):
        inode = (self.into / "tree/Grüße").stat().st_ino
        with receiver(self.client, GROUP, self.into):
            # No sender runs, so the offer and the checksums can only come from the receipt.
            self.client.run("file", "receive", GROUP, "--into", self.late, "--count", "1")
            self.assertEqual(snapshot(self.late / "tree"), snapshot(self.tree))
            self.assertEqual(self.client.json("file", "send", GROUP, self.tree)["moved_bytes"], 0)
        self.assertEqual((self.into / "tree/Grüße").stat().st_ino, inode)

    def test_a_partly_received_file_resumes(self):
        with receiver(self.client, GROUP, self.into):
            sent = self.client.json("file", "send", GROUP, self.weights)
        self.assertEqual(sent["moved_bytes"], self.weights.stat().st_size - PARTIAL_BYTES)
        self.assertEqual(snapshot(self.into / "weights"), snapshot(self.weights))

    def test_a_failed_command_runs_again(self):
        with receiver(self.client, GROUP, self.into, "--exec", "echo ran $CANOPY_NAMES") as process:
            self.assertEqual(process.wait_for_log("ran (.*)\n")[1], "tree")


if __name__ == "__main__":
    unittest.main()
