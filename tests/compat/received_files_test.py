"""A current file receiver continues in the directory of a released one."""

import shutil
import tarfile
import unittest

from compat_support import (CURRENT, FIFTH_RELEASE, FOURTH_RELEASE, SEVENTH_RELEASE, SIXTH_RELEASE,
                            TIMEOUT_S, load_fixture, skip_between_releases,
                            start_peer, temporary_ring)
from harness.waiting import wait_until
from received_files import (GROUP, KEEPING, archive_of, hotfix_sends, make_sources, make_version,
                            partial_weights, receiver, snapshot)


class TransferCases:
    oldest = FOURTH_RELEASE

    def setUp(self):
        skip_between_releases(self)
        ring = self.enterContext(temporary_ring())
        self.client = start_peer(ring, CURRENT, "a", [])
        self.tree, self.weights = make_sources(ring.folder)
        with tarfile.open(archive_of(self.release)) as archive:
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
        present = len(partial_weights(self.into))
        self.assertGreater(present, 0)
        with receiver(self.client, GROUP, self.into):
            sent = self.client.json("file", "send", GROUP, self.weights)
        self.assertEqual(sent["moved_bytes"], self.weights.stat().st_size - present)
        self.assertEqual(snapshot(self.into / "weights"), snapshot(self.weights))

    def test_a_failed_command_runs_again(self):
        with receiver(self.client, GROUP, self.into, "--exec", "echo ran $CANOPY_NAMES") as process:
            self.assertEqual(process.wait_for_log("ran (.*)\n")[1], "tree")


class KeptVersionCases(TransferCases):
    oldest = FIFTH_RELEASE

    def unpack(self, name):
        folder = self.into.with_name("kept")
        with tarfile.open(archive_of(self.release, name)) as archive:
            archive.extractall(folder)
        return folder

    def test_each_kept_version_can_be_activated_and_served(self):
        folder = self.unpack("kept-versions")
        ids = load_fixture(self.release, "kept-versions.json")
        with receiver(self.client, GROUP, folder / "received", *KEEPING):
            self.client.run("file", "receive", GROUP, "--into", self.late, "--count", "1", *KEEPING)
            for number, named in (1, []), (0, [ids[0]]), (2, [ids[2]]):
                self.client.run("file", "activate", GROUP, *named, "--require", "1")
                mode, entries = snapshot(folder / "received/tree")
                self.assertEqual(entries.pop("app.log")[1], b"local")
                self.assertEqual((mode, entries), snapshot(make_version(folder, number)))
        self.assertEqual(snapshot(self.late / "tree"), (mode, entries))

    def resume(self, archive, name):
        """Starts a receiver in that recorded directory, and returns the directory."""
        into = self.unpack(archive) / name
        self.enterContext(receiver(self.client, GROUP, into, *KEEPING))
        # Only the receiver knows the versions, and it lists them after a random delay.
        wait_until(lambda: self.client.json("file", "status", GROUP)["versions"],
                   "the kept versions to be listed", TIMEOUT_S)
        return into

    def resume_after_hotfix(self, name):
        into = self.resume("kept-hotfix", name)
        return into / "tree", hotfix_sends(into.parent)

    def assert_everywhere(self, tree, wanted):
        self.assertEqual(snapshot(tree), wanted)
        self.client.run("file", "status", GROUP, "--verify", "--require", "1")
        self.client.run("file", "receive", GROUP, "--into", self.late, "--until-current", *KEEPING)
        self.assertEqual(snapshot(self.late / "tree"), wanted)

    def test_going_back_to_a_kept_hotfix_gives_its_release_too(self):
        tree, sends = self.resume_after_hotfix("received")
        for _, wanted in sends[1:]:
            self.client.run("file", "activate", GROUP, "--require", "1")
            self.assert_everywhere(tree, wanted)

    def test_going_back_from_an_installed_hotfix_gives_the_release(self):
        tree, sends = self.resume_after_hotfix("hotfixed")
        for _, wanted in sends[:2]:
            self.client.run("file", "activate", GROUP, "--require", "1")
            self.assert_everywhere(tree, wanted)

    def test_a_plain_send_adds_to_an_installed_hotfix_and_its_release(self):
        tree, (_, ((hotfix,), (mode, entries)), _) = self.resume_after_hotfix("hotfixed")
        (hotfix / "patch").rename(hotfix / "another")
        self.client.run("file", "send", GROUP, hotfix, "--require", "1")
        self.assert_everywhere(tree, (mode, entries | snapshot(hotfix)[1]))


class FourthReleaseTest(TransferCases, unittest.TestCase):
    release = FOURTH_RELEASE


class FifthReleaseTest(KeptVersionCases, unittest.TestCase):
    oldest = release = FIFTH_RELEASE

    def test_retired_trees_are_named_and_stay_as_they_are(self):
        into = self.unpack("kept-versions") / "received"
        (retired,) = into.glob(".canopy-files/*/retired")
        (max(retired.glob("*/tree")) / "upload").write_text("own")
        expected = snapshot(retired)
        with receiver(self.client, GROUP, into, *KEEPING) as process:
            process.wait_for_log("retired' may hold files of this host")
            self.client.run("file", "receive", GROUP, "--into", self.late, "--count", "1", *KEEPING)
            self.client.run("file", "activate", GROUP, "--require", "1")
        self.assertEqual((into / "tree/app.log").read_text(), "local")
        self.assertEqual(snapshot(retired), expected)

    def test_a_replacement_that_was_interrupted_before_its_swap_ends_without_a_sender(self):
        folder = self.unpack("kept-versions")
        into = folder / "received"
        expected = snapshot(into / "tree")
        # Undo the last swap, so that only the retired folder has the new tree.
        staged = max(into.glob(".canopy-files/*/retired/*/tree"))
        staged.rename(folder / "old")
        (into / "tree").rename(staged)
        (folder / "old").rename(into / "tree")
        (receipt,) = into.glob(".canopy-files/*/*.receipt")
        receipt.rename(receipt.with_suffix(".draft"))
        shutil.rmtree(receipt.with_name("kept") / "files")
        self.client.run("file", "receive", GROUP, "--into", into, "--count", "1", *KEEPING)
        self.assertEqual(snapshot(into / "tree"), expected)


class SixthReleaseTest(KeptVersionCases, unittest.TestCase):
    oldest = release = SIXTH_RELEASE

    def test_saved_entries_are_named_and_outlast_any_number_of_releases(self):
        into = self.unpack("saved-entries") / "received"
        with receiver(self.client, GROUP, into, *KEEPING) as process:
            for number in range(2, 14):
                (into / "tree/own-now").write_text(str(number))
                version = make_version(into.parent, number)
                self.client.run("file", "send", GROUP, version, "--replace", "--require", "1")
            process.wait_for_log("stays until you delete it")
        (into / "tree/own-now").unlink()
        self.assertEqual(snapshot(into / "tree"), snapshot(version))
        saved = {path.read_bytes() for path in into.glob(".canopy-files*/**/*") if path.is_file()}
        self.assertEqual({b"original", b"overwritten", b"added", b"changed", b"repaired"} - saved,
                         set())

    def test_old_trees_without_own_entries_are_still_removed(self):
        into = self.unpack("kept-versions") / "received"
        old = list(into.glob(".canopy-files-old-*"))
        self.assertTrue(old)
        with receiver(self.client, GROUP, into, *KEEPING):
            for number in range(3, 6):
                self.client.run("file", "send", GROUP, make_version(into.parent, number),
                                "--replace", "--require", "1")
            wait_until(lambda: not any(tree.exists() for tree in old), "their removal", TIMEOUT_S)


class SeventhReleaseTest(KeptVersionCases, unittest.TestCase):
    release = SEVENTH_RELEASE


if __name__ == "__main__":
    unittest.main()
