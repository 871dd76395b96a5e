"""`canopy join --queue-group` and `canopy publish --key` through real daemons."""

import signal
import unittest

from canopy_pattern_test import PatternCase
from harness.process import suspend
from support.waiting import DEADLINE_S, until


class QueueGroupTest(PatternCase):
    def worker(self, daemon, *options, rest="jobs", queue="q", **keywords):
        return self.subscribe(daemon, "--json", "--queue-group", queue, *options,
                              group=self.name(rest), **keywords)

    def texts(self, subscriber):
        return [event["payload"] for event in self.events(subscriber, "message")]

    def await_total(self, workers, count):
        until(lambda: sum(len(self.texts(one)) for one in workers) >= count,
              f"{count} messages")
        return [self.texts(one) for one in workers]

    def send_lines(self, count, *options, rest="jobs"):
        lines = self.lines(count, 10)
        self.finish(self.publish(self.first, lines, *options, group=self.name(rest)))
        return lines.read_text().splitlines()

    def test_each_message_goes_to_one_member_of_each_queue_and_to_plain_subscribers(self):
        workers = [self.worker(self.first), self.worker(self.last),
                   self.worker(self.last, "--pattern", rest="*")]
        other = self.worker(self.last, queue="audit")
        plain = self.subscribe(self.last, "--json", group=self.name("jobs"))
        sent = self.send_lines(3000)
        shares = self.await_total(workers, len(sent))
        self.assertCountEqual(sum(shares, []), sent)
        for share in shares:
            self.assertGreater(len(share), 500)
        self.assertEqual(self.await_total([other, plain], 2 * len(sent)), [sent, sent])

    def test_only_the_keys_of_a_member_that_leaves_move(self):
        workers = [self.worker((self.first, self.last)[number % 2]) for number in range(10)]
        keys = [f"key-{number}" for number in range(60)]

        def owners(turn, total):
            for key in keys:
                self.send("jobs", f"{turn} {key}", "--key", key)
            shares = self.await_total(workers, total)
            return {text.split()[1]: number for number, share in enumerate(shares)
                    for text in share if text.startswith(turn)}

        before = owners("first", len(keys))
        self.assertGreaterEqual(len(set(before.values())), 7)
        leaver = before[keys[0]]
        workers[leaver].send_signal(signal.SIGTERM)
        workers[leaver].wait(DEADLINE_S)
        after = owners("second", 2 * len(keys))
        self.assertEqual({key for key in keys if after[key] != before[key]},
                         {key for key in keys if before[key] == leaver})

    def test_a_member_with_a_count_takes_no_more(self):
        short, rest = self.worker(self.last, "--count", 7), self.worker(self.last)
        sent = self.send_lines(2000)
        shares = self.await_total([short, rest], len(sent))
        self.assertEqual(len(shares[0]), 7)
        self.assertCountEqual(sum(shares, []), sent)

    def test_a_stopped_member_holds_no_more_than_its_prefetch(self):
        stopped, running = self.worker(self.last, "--prefetch", 3), self.worker(self.first)
        suspend(stopped)
        sent = self.send_lines(500)
        self.await_total([running], len(sent) - 3)
        stopped.send_signal(signal.SIGCONT)
        self.assertCountEqual(sum(self.await_total([stopped, running], len(sent)), []), sent)

    def test_publishers_wait_for_the_only_member(self):
        worker = self.worker(self.last, "--prefetch", 1)
        sent = self.send_lines(300, "--key", "k")
        self.assertEqual(self.await_total([worker], len(sent)), [sent])

    def test_access_lists_hold(self):
        token = self.new_file()
        token.touch(0o600)
        token.write_text(self.canopy(self.first, "token"))
        stranger, allowed = self.worker(self.first), self.worker(self.last, "--token-file", token)
        self.canopy(self.first, "create", self.name("jobs"), "--mode", "ordered",
                    "--allow-join", f"token:{token}")
        sent = self.send_lines(200)
        self.assertEqual(self.await_total([stranger, allowed], len(sent)), [[], sent])

    def test_name_is_unknown_again_when_the_last_member_has_left(self):
        worker = self.worker(self.last, "--count", 1)
        self.send("jobs", "taken", "--require", 1)
        self.assertEqual(worker.wait(DEADLINE_S), 0)
        self.send("jobs", "late", status=1)

    def test_mistakes_are_usage_errors(self):
        self.canopy(self.first, "join", "g", "--queue-group", "q", "--last", status=2)
        self.assertIn("--queue-group", self.complaint)
        self.canopy(self.first, "publish", "g", "x", "--key", "k", "--to-one", status=2)
        self.assertIn("--key", self.complaint)


class MemberFailureTest(PatternCase):
    def test_a_killed_daemons_member_is_passed_over(self):
        group = self.name("jobs")
        self.subscribe(self.last, "--queue-group", "q", group=group)
        survivor = self.subscribe(self.first, "--json", "--queue-group", "q", group=group)
        self.last.process.kill()
        texts = [str(number) for number in range(6)]
        for text in texts:
            self.send("jobs", text)
        self.expect(survivor, *texts)


if __name__ == "__main__":
    unittest.main()
