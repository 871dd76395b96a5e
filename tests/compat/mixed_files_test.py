"""Files travel between released and current commands, through daemons of either version."""

import itertools
import random
import unittest
from contextlib import ExitStack

from compat_support import CURRENT, FIFTH_RELEASE, FOURTH_RELEASE, SIXTH_RELEASE, Client
from harness.paths import temporary_folder
from mixed_case import MixedCase, main
from harness.waiting import wait_until
from received_files import BLOCK_BYTES, KEEPING, hotfix_sends, make_sources, receiver, snapshot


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


class VersionCases(FileCases):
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

    def start_keepers(self, stack, group, names=("old-1", "new-1")):
        folders = [self.folder / f"{group}-{number}" for number in range(len(names))]
        for name, into in zip(names, folders):
            stack.enter_context(receiver(self.ends[name], group, into, *KEEPING))
        return folders

    def catch_up(self, name, group):
        into = self.folder / f"late-{next(self.numbers)}"
        self.ends[name].run("file", "receive", group, "--into", into, "--until-current", *KEEPING)
        return into

    def assert_trees(self, wanted, *folders):
        for folder in folders:
            self.assertTrue(snapshot(folder / "tree") == wanted, folder)

    def test_going_back_to_a_hotfix_gives_its_release_too_whoever_has_sent_them(self):
        sends = hotfix_sends(self.folder)
        for senders in itertools.product(("old-1", "new-1"), repeat=len(sends)):
            group = f"files-{next(self.numbers)}"
            with self.subTest(senders=senders), ExitStack() as stack:
                folders = self.start_keepers(stack, group)
                for sender, (words, wanted) in zip(senders, sends):
                    self.ends[sender].run("file", "send", group, *words, "--require", "2")
                    self.assert_trees(wanted, *folders)
                    for asker in ("old-1", "new-1"):
                        self.ends[asker].run("file", "status", group, "--verify", "--require", "2")
                self.ends["new-1"].run("file", "activate", group, "--require", "2")
                self.assert_trees(sends[1][1], *folders, self.catch_up("old-1", group),
                                  self.catch_up("new-1", group))

    def test_a_hotfix_leaves_alone_the_files_that_it_does_not_have(self):
        (release, _), (hotfix, _), _ = hotfix_sends(self.folder)
        for sender in ("old-1", "new-1"):
            group = f"files-{next(self.numbers)}"
            with self.subTest(sender=sender), ExitStack() as stack:
                folders = self.start_keepers(stack, group)
                self.ends[sender].run("file", "send", group, *release, "--require", "2")
                for into in folders:
                    (into / "tree/run").write_text("local")
                self.ends[sender].run("file", "send", group, *hotfix, "--require", "2")
                for into in folders:
                    self.assertEqual((into / "tree/run").read_text(), "local", into)
                    self.assertEqual((into / "tree/patch").read_text(), "hotfix", into)

    def test_going_back_leaves_an_excluded_file_alone_on_an_old_receiver_that_came_late(self):
        (release, _), (hotfix, _), _ = hotfix_sends(self.folder)
        with ExitStack() as stack:
            folders = self.start_keepers(stack, "excluding", ["new-1"])
            for words in release, (*hotfix, "--exclude", "/run"):
                self.ends["new-1"].run("file", "send", "excluding", *words)
            folders.append(self.catch_up("old-1", "excluding"))
            stack.enter_context(receiver(self.ends["old-1"], "excluding", folders[1], *KEEPING))
            for into in folders:
                (into / "tree/run").write_text("local")
            self.ends["new-1"].run("file", "activate", "excluding", "--require", "2")
            for into in folders:
                self.assertEqual((into / "tree/run").read_text(), "local", into)

    def test_an_upgraded_receiver_goes_back_to_a_release_with_its_hotfix(self):
        sends = hotfix_sends(self.folder)
        with ExitStack() as stack:
            self.start_keepers(stack, "upgraded", ["old-1"])
            for words, _ in sends:
                self.ends["old-1"].run("file", "send", "upgraded", *words)
        with ExitStack() as stack:
            folders = self.start_keepers(stack, "upgraded", ["new-1"])
            for _, wanted in sends[1:]:
                self.ends["new-1"].run("file", "activate", "upgraded", "--require", "1")
                self.assert_trees(wanted, *folders, self.catch_up("new-1", "upgraded"))

    def test_a_new_host_gets_more_than_32_names(self):
        days = [self.folder / f"day-{number}" for number in range(36)]
        with ExitStack() as stack:
            folders = self.start_keepers(stack, "daily")
            for day, sender in zip(days, itertools.cycle(("new-1", "old-1"))):
                day.write_text(day.name)
                self.ends[sender].run("file", "send", "daily", day, "--require", "2")
            folders.append(self.catch_up("new-1", "daily"))
            for into, wanted in (*((each, days) for each in folders),
                                 (self.catch_up("old-1", "daily"), days[-self.names_max:])):
                self.assertEqual({path.read_text() for path in into.glob("day-*")},
                                 {day.name for day in wanted}, into)


class FifthReleaseTest(VersionCases, unittest.TestCase):
    release, names_max = FIFTH_RELEASE, 32

    def test_a_host_with_only_an_old_hotfix_is_not_current_until_the_next_send(self):
        (release, _), (hotfix, whole), _ = hotfix_sends(self.folder)
        new = self.ends["new-1"]
        with ExitStack() as stack:
            self.start_keepers(stack, "partial", ["new-1"])
            for words in release, hotfix:
                self.ends["old-1"].run("file", "send", "partial", *words)
            late = self.catch_up("new-1", "partial")
            stack.enter_context(receiver(new, "partial", late, *KEEPING))
            wait_until(lambda: "lacks the earlier" in str(new.run("file", "status", "partial")),
                       "the problem")
            new.run("file", "send", "partial", *hotfix, "--require", "2")
            self.assert_trees(whole, late)


class SixthReleaseTest(VersionCases, unittest.TestCase):
    release, names_max = SIXTH_RELEASE, 1000

    def test_a_new_host_gets_a_hotfix_with_its_release_whoever_has_sent_them(self):
        (release, _), (hotfix, whole), _ = hotfix_sends(self.folder)
        for sender, other in itertools.permutations(("old-1", "new-1")):
            group = f"files-{next(self.numbers)}"
            with self.subTest(sender=sender), ExitStack() as stack:
                self.start_keepers(stack, group, [other])
                for words in release, hotfix:
                    self.ends[sender].run("file", "send", group, *words)
                self.assert_trees(whole, self.catch_up(sender, group), self.catch_up(other, group))

    def test_a_new_host_is_not_current_after_the_others_have_gone_back_to_their_originals(self):
        old, new = self.ends["old-1"], self.ends["new-1"]
        (self.folder / "original/tree").mkdir(parents=True)
        (self.folder / "original/tree/own").touch()
        with receiver(old, "originals", self.folder / "original", *KEEPING):
            send = ("file", "send", "originals", self.tree, "--replace")
            self.assertIn("needs an upgrade", new.run("--json", *send, "--dry-run"))
            old.run(*send)
            old.run("file", "activate", "originals")
            new.run("file", "receive", "originals", "--into", self.folder / "new",
                    "--until-current", *KEEPING, status=1)
        self.assertFalse((self.folder / "new/tree").exists())


if __name__ == "__main__":
    main()
