"""Files travel between released and current commands, through daemons of either version."""

import itertools
import random
import unittest
from contextlib import ExitStack

from compat_support import CURRENT, FIFTH_RELEASE, FOURTH_RELEASE, Client
from harness.paths import temporary_folder
from mixed_case import MixedCase, main
from received_files import BLOCK_BYTES, KEEPING, make_sources, receiver, snapshot


class FileCases(MixedCase):
    def setUp(self):
        self.folder = self.enterContext(temporary_folder())
        self.tree, _ = make_sources(self.folder)
        (self.tree / "large").write_bytes(random.Random(1).randbytes(128 * BLOCK_BYTES))
        # Each version of the command, with each version of the daemon.
        self.ends = {name: self.clients[name] for name in ("old-1", "new-1", "old-cli")}
        self.ends["new-cli"] = Client(CURRENT, self.clients["old-2"].daemon)

    def assert_copied(self, *folders):
        for folder in folders:
            self.assertTrue(snapshot(folder / "tree") == snapshot(self.tree), folder)

    def check_sender(self, sender, stack):
        group = f"files-{next(self.numbers)}"
        folders = [self.folder / group / name for name in self.ends]
        (self.folder / group).mkdir()
        for client, into in zip(self.ends.values(), folders):
            stack.enter_context(receiver(client, group, into))
        send = ("file", "send", group, self.tree, "--require", str(len(folders)))
        sender.run(*send)
        self.assert_copied(*folders)

        with (self.tree / "large").open("r+b") as large:
            large.write(group.encode())
        sent = sender.json(*send)
        self.assertEqual(sent["moved_bytes"], BLOCK_BYTES)
        self.assert_copied(*folders)
        for client in self.ends.values():
            latest = client.json("file", "status", group)["transfers"][0]
            self.assertEqual(latest["id"], sent["id"])
            self.assertCountEqual([(row["host"], row["state"]) for row in latest["receivers"]],
                                  [(name, "complete") for name in self.names])

    def test_every_receiver_gets_the_files_and_then_only_the_changes(self):
        for name, sender in self.ends.items():
            with self.subTest(sender=name), ExitStack() as stack:
                self.check_sender(sender, stack)

    def test_a_late_receiver_fetches_from_one_that_has_changed_its_version(self):
        for earlier, later in itertools.permutations(("old-1", "new-1")):
            group = f"files-{next(self.numbers)}"
            into = self.folder / group
            with receiver(self.ends[earlier], group, into):
                self.ends[earlier].run("file", "send", group, self.tree)
            with receiver(self.ends[later], group, into):
                for name, client in self.ends.items():
                    with self.subTest(holder=later, receiver=name):
                        late = self.folder / f"{group}-{name}"
                        client.run("file", "receive", group, "--into", late, "--count", "1")
                        self.assert_copied(late)


class FourthReleaseTest(FileCases, unittest.TestCase):
    release = FOURTH_RELEASE

    def test_an_old_receiver_refuses_to_replace(self):
        into = self.folder / "refusing"
        with receiver(self.ends["old-1"], "refusing", into):
            result = self.ends["new-1"].run("--json", "file", "send", "refusing", self.tree,
                                            "--replace", status=1)
        self.assertIn("upgrade canopy on this host", result)
        self.assertFalse((into / "tree").exists())


class FifthReleaseTest(FileCases, unittest.TestCase):
    release = FIFTH_RELEASE

    def test_one_version_activates_what_the_other_has_sent(self):
        for names in itertools.permutations(("old-1", "new-1")):
            group = f"files-{next(self.numbers)}"
            sender, other = clients = [self.ends[name] for name in names]
            folders = [self.folder / f"{group}-{name}" for name in names]
            with self.subTest(sender=names[0]), ExitStack() as stack:
                for client, into in zip(clients, folders):
                    stack.enter_context(receiver(client, group, into, *KEEPING))
                send = ("file", "send", group, self.tree, "--replace", "--require", "2")
                sender.run(*send)
                (self.tree / "added").touch()
                sender.run(*send)
                self.assert_copied(*folders)
                (self.tree / "added").unlink()
                other.run("file", "activate", group, "--require", "2")
                self.assert_copied(*folders)


if __name__ == "__main__":
    main()
