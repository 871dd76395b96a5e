"""A ring of three daemons. The last has queues, and tests restart it."""

import signal

from support.daemon_case import add_daemon
from support.flow_case import FlowCase
from support.waiting import DEADLINE_S


class RestartCase(FlowCase):
    @classmethod
    def start_daemons(cls):
        first = add_daemon(cls.ring, [])
        cls.ring.add(2, ["--join", first.address])
        cls.ring.add(3, ["--join", first.address, "--gateway", "127.0.0.1:0"])
        cls.ring.wait_for(cls.ring.is_complete, DEADLINE_S, "the ring")

    def group_rooted_at(self, daemon, mode):
        for number in range(200):
            group = f"{self.group[:30]}-{mode}-{number}"
            if self.ask(self.first, "route", "--group", group)["root"]["name"] == daemon.name:
                self.canopy(self.first, "create", group, "--mode", mode)
                return group
        raise AssertionError(f"no group has {daemon.name} as its root")

    def stop_last(self, how=signal.SIGTERM):
        self.last.process.send_signal(how)
        self.last.process.wait(DEADLINE_S)

    def start_last(self):
        self.last.start()
        self.ring.wait_for(self.ring.is_complete, DEADLINE_S, "the ring")
