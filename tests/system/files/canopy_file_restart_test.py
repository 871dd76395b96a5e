"""The list of transfers survives a restart of all daemons."""

import signal
import unittest

from file_case import FileCase
from support.waiting import DEADLINE_S, until


class Restarts(FileCase):
    def stop(self, how, *daemons):
        for daemon in daemons:
            daemon.signal(how)
        for daemon in daemons:
            daemon.process.wait(DEADLINE_S)

    def launch(self, *daemons):
        for daemon in daemons:
            daemon.command[daemon.command.index("--listen") + 1] = daemon.address
            daemon.start()
        if all(daemon.is_running() for daemon in self.ring.daemons):
            until(self.ring.is_complete, "a complete ring")

    def release(self, text, *flags):
        self.write("app/version", text)
        return self.ask(self.last, "file", "send", self.group, self.work / "app", *flags)["id"]

    def start_until_current(self, into):
        """Does not wait for the receiver to join."""
        return self.start(into, self.first.client("file", "receive", self.group, "--into",
                                                  self.work / into, "--until-current"))

    def version_in(self, folder):
        return (self.work / folder / "app/version").read_text()

    def check_restart(self, how, sign, *token, asks_early=False):
        """`sign` is what the stale daemon or its receiver prints when the list is withheld."""
        holder = self.receiver(self.second, "holder", "--keep", "2")
        outdated = self.receiver(self.first, "outdated")
        self.release("1", "--require", "2", *token)
        outdated.terminate()
        until(self.first_remembers_the_others, "the peers to be saved")
        self.stop(how, self.first)
        latest = self.release("2", *token)
        self.stop(how, self.last, self.second)
        holder.kill()

        self.launch(self.first)
        until(lambda: self.ring.peers_seen_by(self.first), "the stale daemon to be active")
        seen = len(self.first.output())
        outdated = self.start_until_current("outdated")
        until(lambda: sign in self.first.output()[seen:] + outdated.output()
              or not outdated.is_running(), lambda: f"{sign}: {outdated.output()}")
        self.assertTrue(outdated.is_running(), outdated.output())
        if asks_early:
            self.assertFalse(self.verify(status=1)["current"])
        self.launch(self.second, self.last)
        self.assertEqual(self.status()["transfers"][0]["id"], latest)

        self.receiver(self.second, "holder", "--keep", "2")
        self.assert_exits(outdated)
        self.assert_exits(self.receiver(self.last, "new", "--until-current"))
        self.assertEqual([self.version_in("outdated"), self.version_in("new")], ["2", "2"])
        self.ask(self.last, "file", "activate", self.group, "app", *token)
        self.assertEqual(self.version_in("holder"), "1")

    def first_remembers_the_others(self):
        return any(path.read_text().count('"holds_copies":true') == 2
                   for path in self.ring.folder.glob("peer-1/peers.json"))

    def test_only_one_peer_may_publish(self):
        self.canopy(self.first, "create", self.group, "--allow-publish", "peer:peer-3")
        self.check_restart(signal.SIGTERM, "still waiting to join")

    def test_only_a_token_may_publish(self):
        self.write("secret", "0123456789abcdef0123456789abcdef")
        secret = self.work / "secret"
        self.canopy(self.first, "create", self.group, "--allow-publish", f"token:{secret}")
        self.check_restart(signal.SIGKILL, "still waiting to join", "--token-file", secret)

    def test_nobody_has_created_the_group(self):
        self.check_restart(signal.SIGKILL, "may have a newer list", asks_early=True)

    def test_only_a_receiver_that_must_be_current_waits_for_a_majority(self):
        self.receiver(self.first, "holder")
        self.release("1")
        self.stop(signal.SIGKILL, self.second, self.last)
        self.assert_exits(self.receiver(self.first, "any", "--count", "1"))
        new = self.receiver(self.first, "new", "--until-current")
        warning = "a file receiver is waiting for a majority"
        until(lambda: warning in self.first.output() or not new.is_running(), "the warning")
        has_waited = new.is_running()
        self.launch(self.second, self.last)
        self.assertTrue(has_waited, new.output())
        self.assert_exits(new)

    def test_a_restart_does_not_return_a_host_to_the_tree_that_a_stale_hotfix_has_inherited(self):
        holder = self.receiver(self.second, "holder")
        stale = self.receiver(self.first, "stale")
        self.release("1", "--require", "2")
        stale.kill()
        self.stop(signal.SIGTERM, self.first)
        self.release("22")
        holder.kill()
        self.stop(signal.SIGTERM, self.second, self.last)
        for daemon in self.ring.daemons:
            for path in (self.ring.folder / daemon.name).glob("groups/*.catalog"):
                path.unlink()
        self.launch(*self.ring.daemons)
        self.receiver(self.first, "stale")
        until(lambda: any(each["label"] for each in self.status()["transfers"]), "the old list")
        self.send(self.make("hotfix/app/fix").parent)
        for _ in range(2):
            self.assert_exits(self.receiver(self.second, "holder", "--until-current"), 1)
            self.assertEqual(self.version_in("holder"), "22")
        self.receiver(self.second, "holder")
        self.release("3", "--require", "2")
        self.assertEqual(self.version_in("holder"), "3")

    def test_a_damaged_list_is_replaced_by_that_of_another_daemon(self):
        holder = self.receiver(self.second, "holder")
        latest = self.release("1")
        holder.kill()
        self.stop(signal.SIGKILL, *self.ring.daemons)
        for path in self.ring.folder.glob("peer-1/groups/*.catalog"):
            path.write_bytes(path.read_bytes()[:-1])
        self.launch(*self.ring.daemons)
        self.see(self.first, ".catalog: it is damaged")
        self.assertEqual(self.status()["transfers"][0]["id"], latest)


if __name__ == "__main__":
    unittest.main()
