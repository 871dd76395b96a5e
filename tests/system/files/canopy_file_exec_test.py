"""Which processes of `canopy file receive --exec` keep running, and which an activation ends."""

import contextlib
import os
import select
import signal
import unittest

from file_case import FileCase
from support.waiting import until

# It ends with the test's folder at the latest, and writes to the output that it has inherited.
SERVICE = """echo $$ > $1.new; mv $1.new $1.pid
while [ -e service ]; do
  if [ -e $1.ping ]; then echo pong && echo pong >&2 && rm $1.ping; fi
  sleep 0.02
done
"""


class Commands(FileCase):
    def setUp(self):
        super().setUp()
        self.write("service", SERVICE)
        self.host = self.start_host()

    def start_host(self, *flags):
        return self.receiver(self.second, "b", "--allow-replace", "--keep", "4", *flags, "--exec",
                             f'cd {self.work}; echo $CANOPY_NAMES >> runs; . "$CANOPY_PATH/run"')

    def release(self, script, *words, status=0):
        self.write("app/run", script)
        return self.send(self.work / "app", *words, "--replace", status=status)["id"]

    def activate(self, version):
        self.canopy(self.first, "file", "activate", self.group, version, "--wait-exec")

    def runs(self):
        return (self.work / "runs").read_text().splitlines()

    def assert_serves(self, name):
        ping = self.make(f"{name}.ping", 0)
        until(lambda: not ping.exists(), f"{name} to answer")

    def has_ended(self, name):
        with contextlib.suppress(ProcessLookupError):
            process = os.pidfd_open(int((self.work / f"{name}.pid").read_text()))
            self.addCleanup(os.close, process)
            return bool(select.select([process], [], [], 0)[0])
        return True

    def test_a_service_outlives_its_command_later_commands_and_the_receiver(self):
        self.release("nohup sh service first &", "--wait-exec")
        self.assert_serves("first")
        self.release("sh service failed & until [ -e failed.pid ]; do sleep 0.02; done; false",
                     "--wait-exec", status=1)
        until(lambda: self.has_ended("failed"), "the failed command's process to end")
        self.release("sh service interrupted")
        self.assert_serves("interrupted")
        self.host.signal(signal.SIGTERM)
        self.assert_exits(self.host)
        until(lambda: self.has_ended("interrupted"), "the interrupted command to end")
        self.assert_serves("first")

    def test_a_receiver_that_exits_by_itself_does_not_wait_for_the_service(self):
        self.host.kill()
        host = self.start_host("--until-current", "--json")
        self.release("sh service first &", "--wait-exec")
        self.assert_exits(host)
        self.assert_serves("first")

    def test_an_activation_ends_the_hanging_command_and_drops_the_waiting_ones(self):
        good = self.release("[ -e good.pid ] || sh service good &", "--wait-exec")
        self.assert_serves("good")
        self.release("(trap '' TERM; sh service stubborn) & setsid sh service detached &\n"
                     "trap 'touch cleaned; exit 0' TERM; sh service hanging")
        for name in ("stubborn", "detached", "hanging"):
            self.assert_serves(name)
        self.release("sh service waiting")
        self.assert_serves("hanging")
        self.activate(good)
        for name in ("stubborn", "detached", "hanging"):
            until(lambda: self.has_ended(name), f"{name} to end")
        self.assertTrue((self.work / "cleaned").exists())
        self.assert_serves("good")
        self.verify()
        self.host.kill()
        self.assert_exits(self.start_host("--until-current"))
        self.assertEqual(self.runs(), ["app"] * 3)

    def test_the_sender_of_a_cancelled_command_fails_even_if_that_exits_with_0(self):
        good = self.release("true", "--wait-exec")
        self.write("app/run", "trap 'exit 0' TERM; sh service hanging")
        sender = self.start_send(self.work / "app", "--replace", "--wait-exec")
        self.assert_serves("hanging")
        self.activate(good)
        self.assert_exits(sender, 1)

    def test_the_command_runs_again_for_the_names_that_stay(self):
        good = self.release("true", "--wait-exec")
        self.write("conf/run", "true")
        self.release("sh service hanging", self.work / "conf")
        self.assert_serves("hanging")
        self.activate(good)
        self.assertEqual(self.runs(), ["app", "app conf", "conf", "app"])
        self.verify()

    def test_an_activation_leaves_the_command_of_another_name_alone(self):
        good = self.release("true", "--wait-exec")
        self.release("false", "--wait-exec", status=1)
        self.write("conf/run", "sh service other")
        self.send(self.work / "conf")
        self.canopy(self.first, "file", "activate", self.group, good)
        self.assert_serves("other")


if __name__ == "__main__":
    unittest.main()
