"""Long-running commands across restarts of their daemon."""

import fcntl
import itertools
import json
import os
import signal
import subprocess
import termios
import time
import unittest

from harness.full_run import full_only
from harness.process import suspend
from restart_case import RestartCase
from support.waiting import DEADLINE_S, until

PATIENT = ("--reconnect", "forever")


def feed(process, text):
    process.stdin.write(text.encode())
    process.stdin.flush()


def shows(path, text, times=1):
    until(lambda: path.read_text().count(text) >= times, f"{times} times {text!r}")


class ReconnectTest(RestartCase):
    def launch(self, *arguments, daemon=None, stdin=subprocess.PIPE):
        out, err = self.new_file(), self.new_file()
        with out.open("wb") as stdout, err.open("wb") as stderr:
            process = self.spawn((daemon or self.last).client(*arguments),
                                 stdin=stdin, stdout=stdout, stderr=stderr)
        process.out, process.err = out, err
        return process

    def ends(self, process, status=0):
        self.assertEqual(process.wait(DEADLINE_S), status, process.err.read_text())
        return process.out.read_text()

    def test_subscribers_resume(self):
        groups = [self.group_rooted_at(self.first, mode) for mode in ("ordered", "best-effort")]
        self.subscribe(self.first, groups[0], group=groups[1])
        options = ("--count", 400, "--fail-on-loss", *PATIENT)
        readers = [self.subscribe(self.last, *options, group=group) for group in groups]
        literal = [self.subscribe(self.last, "--pattern", *options, group=group)
                   for group in groups]
        watcher = self.subscribe(self.last, "--json", *PATIENT, group=groups[1])
        lines = self.lines(100)
        for restarts, how in enumerate((signal.SIGTERM, signal.SIGKILL), 1):
            self.stop_last(how)
            for group in groups:
                self.finish(self.publish(self.first, lines, group=group))
            self.start_last()
            shows(watcher.out, '"reconnected":true', restarts)
            for group in groups:
                self.finish(self.publish(self.first, lines, group=group))
            shows(watcher.out, '"message"', 200 * restarts)
        for reader in readers:
            self.assertEqual(self.ends(reader), lines.read_text() * 4)
        for reader in literal:  # a pattern prints each message after its name
            self.assertEqual([line.split()[-1] for line in self.ends(reader).splitlines()],
                             [line.split()[-1] for line in lines.read_text().splitlines()] * 4)

    def test_a_running_feed_outlives_its_subscribers(self):
        kinds = (["--pattern", "feed0.*"], ["feed1.x", "--queue-group", "q"])
        for number, kind in enumerate(kinds):
            def subscribe():
                reader = self.launch("join", *kind, "--count", 1, daemon=self.first)
                shows(reader.err, "joined")
                return reader

            reader = subscribe()
            publisher = self.launch("publish", f"feed{number}.x", "--lines", "--reconnect", "1")
            feed(publisher, "first\n")
            self.assertIn("first", self.ends(reader))
            until(lambda: feed(publisher, "unwanted\n") or "going on" in publisher.err.read_text())
            reader = subscribe()
            until(lambda: feed(publisher, "wanted\n") or reader.poll() is not None)
            publisher.stdin.close()
            self.ends(publisher, 1)

    def feed_across_a_pause(self, joining, publishing, pause_s):
        """Returns the publisher, whose input has ended, and the subscriber."""
        reader = self.launch("join", self.group, *joining)
        shows(reader.err, "joined")
        publisher = self.launch("publish", self.group, "--lines", *publishing, daemon=self.first)
        feed(publisher, "before\n")
        shows(reader.out, "before")
        suspend(self.last.process)
        try:
            feed(publisher, "during\n")
            time.sleep(pause_s)
        finally:
            self.last.process.send_signal(signal.SIGCONT)
        until(lambda: feed(publisher, "after\n") or "after" in reader.out.read_text())
        publisher.stdin.close()
        return publisher, reader

    @full_only
    def test_a_feed_for_one_member_waits_out_an_outage(self):
        publisher, reader = self.feed_across_a_pause([], ["--to-one"], 15)
        self.ends(publisher)
        shows(reader.out, "during")

    @full_only
    def test_a_feed_of_jobs_goes_on_after_a_long_outage(self):
        publisher, _ = self.feed_across_a_pause(["--queue-group", "q"], PATIENT, 75)
        self.ends(publisher, 1)
        self.assertIn("going on", publisher.err.read_text())

    def test_every_idle_command_continues(self):
        self.canopy(self.last, "queue", "create", "idle")
        self.canopy(self.last, "queue", "create", "jobs")
        worker = self.launch("queue", "work", "jobs", "--json", "--exec", "cat", *PATIENT)
        self.canopy(self.last, "queue", "send", "jobs", "first job")
        shows(worker.out, "status")
        reader = self.subscribe(self.last, "--count", 2, *PATIENT)
        publisher = self.launch("publish", self.group, "--lines", *PATIENT)
        sender = self.launch("queue", "send", "idle", "-", "--lines", *PATIENT)
        receiver = self.launch("queue", "receive", "idle", "--max", "2", "--wait", "60",
                               "--delete", *PATIENT)
        responder = self.launch("reply", "upper", "--exec", "tr a-z A-Z", *PATIENT)
        shows(responder.err, "joined")
        watcher = self.launch("members", self.group_rooted_at(self.first, "ordered"), "--watch",
                              *PATIENT)
        for process in publisher, sender:
            feed(process, "before\n")
        shows(reader.out, "before")
        shows(receiver.out, "before")
        shows(watcher.out, "0 members")

        self.stop_last()
        feed(sender, "after\n")
        self.start_last()
        shows(reader.err, "rejoined")
        feed(publisher, "after\n")
        for process in publisher, sender:
            process.stdin.close()
            self.ends(process)
            self.assertNotIn("duplicates", process.err.read_text())
        self.assertEqual(self.ends(reader), "before\nafter\n")
        self.assertEqual(self.ends(receiver), "before\nafter\n")
        self.canopy(self.last, "queue", "send", "jobs", "second job")
        shows(worker.err, "second job")
        shows(responder.err, "joined", 2)
        self.assertEqual(self.canopy(self.first, "request", "upper", "abc"), "ABC")
        self.subscribe(self.first, group=self.group_rooted_at(self.first, "ordered"))
        shows(watcher.out, "1 member")

    def test_a_publisher_waits_for_a_subscriber_that_returns_later(self):
        reader = self.subscribe(self.last, "--count", 2, *PATIENT)
        publisher = self.launch("publish", self.group, "--lines", "--to-one", *PATIENT)
        feed(publisher, "one\n")
        shows(reader.out, "one")
        suspend(reader)
        self.stop_last()
        feed(publisher, "two\n")
        self.start_last()
        shows(publisher.err, "reconnected")
        polls = itertools.count(self.counter(self.last, "control.requests") + 1)
        until(lambda: self.counter(self.last, "control.requests") > next(polls) + 1, "a retry")
        reader.send_signal(signal.SIGCONT)
        self.assertEqual(self.ends(reader), "one\ntwo\n")

    def test_busy_senders_repeat_only_lines_that_they_name(self):
        group = self.group_rooted_at(self.first, "ordered")
        reader = self.subscribe(self.first, "--flow", "wait", group=group)
        self.canopy(self.last, "queue", "create", "busy")
        sources = [self.spawn(["seq", "inf"], stdout=subprocess.PIPE) for _ in range(2)]
        publisher = self.launch("publish", group, "--lines", *PATIENT, stdin=sources[0].stdout)
        sender = self.launch("queue", "send", "busy", "-", "--lines", "--json", *PATIENT,
                             stdin=sources[1].stdout)
        until(lambda: reader.out.stat().st_size and sender.out.stat().st_size, "traffic")
        self.stop_last()
        for source in sources:
            source.kill()
        self.start_last()
        count = int(self.ends(publisher).split()[1])
        self.canopy(self.first, "publish", group, "end")
        shows(reader.out, "end")
        got = reader.out.read_text().split()[:-2]  # killing seq may have cut its last line
        if "duplicates" in publisher.err.read_text():
            got = list(dict.fromkeys(got))
        self.assertTrue(got == list(map(str, range(1, count))), publisher.err.read_text())
        sent = self.ends(sender).count("\n")
        request = json.dumps({"QueueUrl": "/queue/busy", "AttributeNames": ["All"]})
        stored = self.ask(self.last, "queue", "call", "GetQueueAttributes", request)["Attributes"]
        check = self.assertLessEqual if "duplicates" in sender.err.read_text() else self.assertEqual
        check(sent, int(stored["ApproximateNumberOfMessages"]))

    def test_lines_in_flight_at_a_crash_are_sent_again(self):
        group = self.group_rooted_at(self.first, "ordered")
        reader = self.subscribe(self.first, "--count", 2, group=group)
        self.canopy(self.last, "queue", "create", "crash")
        senders = [self.launch(*command, "-", "--lines", "--json", *PATIENT)
                   for command in (["publish", group], ["queue", "send", "crash"])]
        for sender in senders:
            feed(sender, "one\n")
            shows(sender.out, "\n")
        suspend(self.last.process)
        os.waitid(os.P_PID, self.last.process.pid, os.WSTOPPED)
        for sender in senders:
            feed(sender, "two\n")
            until(lambda: not any(fcntl.ioctl(sender.stdin, termios.FIONREAD, bytes(4))),
                  "the line to be read")
            sender.stdin.close()
        self.stop_last(signal.SIGKILL)
        self.start_last()
        for sender in senders:
            self.assertEqual(self.ends(sender).count("\n"), 2)
            self.assertIn("unconfirmed line 2 again", sender.err.read_text())
        self.assertEqual(self.ends(reader), "one\ntwo\n")
        self.assertEqual(self.canopy(self.last, "queue", "peek", "crash"), "one\ntwo\n")

    def test_commands_fail_if_the_daemon_stays_away(self):
        readers = [self.subscribe(self.last, "--json", "--reconnect", window)
                   for window in ("0", "300ms", "forever")]
        publisher = self.launch("publish", self.group, "--lines", "--json", "--reconnect", "1")
        feed(publisher, "one\n")
        shows(publisher.out, "\n")
        self.stop_last()
        self.addCleanup(self.start_last)
        shows(readers[2].err, "reconnecting")
        readers[2].terminate()
        for reader in readers:
            self.ends(reader, 1)
            self.assertEqual([event["error"] for event in self.events(reader, "detached")], [3])
        self.assertNotIn("reconnecting", readers[0].err.read_text())
        self.assertIn("within 300ms (--reconnect)", readers[1].err.read_text())
        self.assertIn("the input from line 2 on was not read", self.ends(publisher, 1))


if __name__ == "__main__":
    unittest.main()
