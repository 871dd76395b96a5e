"""What subscribers and bridges get, and are told, when daemons restart or crash."""

import unittest

from restart_case import RestartCase
from support.waiting import until


class RestartTest(RestartCase):
    def bridge(self, group):
        found = next(bridge for bridge in self.ask(self.last, "bridge", "list")["bridges"]
                     if bridge["group"] == group)
        return found["sent"], found["lost"]

    def test_bridges_resume(self):
        expected = {self.group_rooted_at(self.first, "ordered"): (100, 0),
                    self.group_rooted_at(self.last, "ordered"): (100, 0),
                    self.group_rooted_at(self.first, "best-effort"): (100, 0)}
        for group in expected:
            self.subscribe(self.ring.daemons[1], group=group)
            self.canopy(self.last, "queue", "create", group)
            self.canopy(self.last, "bridge", "add", group, group)
        for restarts in 1, 2:
            self.stop_last()
            for group in expected:
                self.finish(self.publish(self.first, self.lines(100), group=group))
            self.start_last()
            for group, (sent, lost) in expected.items():
                until(lambda: sum(self.bridge(group)) >= 100 * restarts, f"bridge {group}")
                self.assertEqual(self.bridge(group), (sent * restarts, lost * restarts))

    def test_handover_reports_no_loss_but_a_crash_does(self):
        groups = [self.group_rooted_at(self.last, mode) for mode in ("best-effort", "ordered")]
        readers = [self.subscribe(self.ring.daemons[1], "--json", group=group) for group in groups]
        lines = self.lines(10_000)
        for step in self.stop_last, self.start_last:
            publishers = [self.publish(self.first, lines, group=group) for group in groups]
            step()
            for publisher in publishers:
                self.finish(publisher)
        # Only the root itself knows what it has published.
        for group in groups:
            self.finish(self.publish(self.last, self.lines(1), group=group))
        for reader in readers:
            until(lambda: len(self.events(reader, "message")) == 20_001, "every message")
        # These have had no message when the root dies.
        readers += [self.subscribe(self.first, "--json", group=group) for group in groups]
        self.last.process.kill()
        self.last.process.wait()
        for reader in reversed(readers):
            until(lambda: self.events(reader, "lost", "gap"), "a loss report")
            self.assertEqual([event["cause"] for event in self.events(reader, "lost", "gap")],
                             ["root_change"])
        self.start_last()


if __name__ == "__main__":
    unittest.main()
