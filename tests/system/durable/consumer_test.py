"""`canopy join` on durable groups: how it stops, what it commits, --until-end and --exec."""
import fcntl
import json
import os
import random
import shlex
import signal
import socket
import subprocess
import termios
import time
import unittest

from durable_case import Follower, Peers, numbers, publish
from harness.full_run import FULL
from support.cluster_case import ClusterCase
from support.waiting import DEADLINE_S

CONSUMER = ("--consumer", "c", "--from", "earliest")
PIPE = subprocess.PIPE


def unread(descriptor):
    return int.from_bytes(fcntl.ioctl(descriptor, termios.FIONREAD, bytes(4)), "little")


def read_line(descriptor):
    """Takes exactly one line, as the shell's `read` does."""
    line = b""
    while (byte := os.read(descriptor, 1)) not in (b"\n", b""):
        line += byte
    return line.decode()


class ConsumerCase(Peers, ClusterCase):
    def setUp(self):
        super().setUp()
        self.store = self.peer("store", gateway=True, data=True)
        self.store.cli("create", "g", "--mode", "durable")
        self.out = self.folder / "out"
        self.out.touch()
        self.append = f">> {shlex.quote(str(self.out))}"

    def position(self, consumer="c", group="g"):
        return self.store.query("history", group)["consumers"].get(consumer)

    def processed(self):
        return self.out.read_text().split()

    def join(self, *words, peer=None, group="g", **streams):
        return self.spawn((peer or self.store).client("join", group, *words),
                          **{"stdout": PIPE, "stderr": PIPE} | streams)

    def to_end(self, *words, group="g"):
        return self.store.cli("join", group, "--until-end", *words).split()

    def stop_pipeline(self, script, how, ready):
        """Signals the pipeline's process group, and waits until all its processes have gone."""
        shell = self.spawn(["sh", "-c", script], start_new_session=True, stderr=PIPE)
        try:
            self.wait(ready)
        finally:
            os.killpg(shell.pid, how)
        shell.communicate(timeout=DEADLINE_S)


class Stopping(ConsumerCase):
    def test_a_deletion_reports_what_a_slow_reader_had_not_read(self):
        join = self.join("--json", "--from", "earliest")
        self.wait(lambda: unread(join.stdout) > 0)
        publish(self.store, numbers(1, 300, 100_000))
        self.store.cli("delete", "g")
        events = [json.loads(line) for line in join.communicate(timeout=DEADLINE_S)[0].splitlines()]
        positions = []
        for event in events:
            if event["event"] == "gap":
                positions += range(event["first"], event["last"] + 1)
            elif "payload" in event:
                positions.append(int(event["payload"][-3:]))
        self.assertEqual(positions, list(range(1, 301)))
        self.assertEqual([event["event"] for event in events[-2:]], ["gap", "detached"])

    def test_a_position_that_cannot_be_stored_is_a_failure(self):
        publish(self.store, ["1"])
        gate = self.folder / "gate"
        os.mkfifo(gate)
        join = self.join(*CONSUMER, "--exec", f"cat {self.append}; cat {gate}")
        self.wait(self.processed)
        self.store.kill()
        join.terminate()
        gate.write_text("")
        self.assertIn("position was not stored", join.communicate(timeout=DEADLINE_S)[1])
        self.assertEqual(join.returncode, 1)

    def test_a_stopped_pipeline_commits_only_what_its_reader_took(self):
        publish(self.store, numbers(1, 1000))
        join = shlex.join(self.store.client("join", "g", *CONSUMER))
        script = f"{join} | while read x; do sleep 0.02; echo $x {self.append}; done"
        for how in (signal.SIGINT, signal.SIGTERM):
            start = self.position() or 0
            self.out.write_text("")
            self.stop_pipeline(script, how, lambda: len(self.processed()) >= 5)
            done = self.processed()
            self.assertEqual(done, numbers(start + 1, start + len(done)))
            self.assertIn(self.position(), (int(done[-1]) - 1, int(done[-1])))

    def test_a_reader_that_takes_everything_after_the_signal_sees_nothing_twice(self):
        lines = numbers(1, 5000, 100)
        publish(self.store, lines)
        join = self.join(*CONSUMER)
        self.wait(lambda: unread(join.stdout) > 50_000)
        join.terminate()
        first = join.communicate(timeout=DEADLINE_S)[0].split()
        self.assertEqual((join.returncode, self.position()), (0, len(first)))
        self.assertEqual(first + self.to_end(*CONSUMER), lines)

    def test_a_normal_exit_waits_for_the_reader_of_a_pipe_or_socket(self):
        publish(self.store, numbers(1, 100))
        pairs = {"pipe": os.pipe(), "socket": [end.detach() for end in socket.socketpair()]}
        for name, (reader, writer) in pairs.items():
            join = self.join("--consumer", name, "--from", 1, "--count", 100, stdout=writer)
            os.close(writer)
            self.assertEqual([read_line(reader) for _ in range(10)], numbers(1, 10))
            self.assertRaises(subprocess.TimeoutExpired, join.wait, 0.3)
            os.close(reader)
            self.assertEqual(join.wait(DEADLINE_S), 0)
        # A socket tells only which whole writes have been read.
        self.assertEqual([self.position(name) for name in pairs], [9, 0])

    def test_a_signal_ends_a_command_whose_output_is_full(self):
        for group in ("live", "service"):
            self.store.cli("create", group)
        terminal, terminal_end = os.openpty()
        self.addCleanup(os.close, terminal)
        ours, theirs = map(self.enterContext, socket.socketpair())
        joins = [self.join("--flow", "drop", group="live", stdout=output)
                 for output in (PIPE, theirs, terminal_end)] + [self.join(*CONSUMER)]
        os.close(terminal_end)
        reply = self.spawn(self.store.client("reply", "service", "ok"), stdout=PIPE, stderr=PIPE)
        for process in (*joins, reply):
            self.assertIn("joined", process.stderr.readline())
        both = self.join("--flow", "drop", group="live", stderr=subprocess.STDOUT)
        self.assertIn("joined", both.stdout.readline())
        for group in ("live", "g"):
            publish(self.store, numbers(1, 10_000, 100), group=group)
        self.spawn(self.store.client("request", "service", "x" * 100_000), stderr=PIPE)
        for output in (joins[0].stdout, joins[3].stdout, reply.stdout, both.stdout, ours):
            self.wait(lambda: unread(output) > 50_000)
        self.wait(lambda: unread(terminal) > 0)
        for process in (*joins, reply, both):
            process.terminate()
        self.assertEqual([process.wait(10) for process in (*joins, reply, both)],
                         [0, 0, 1, 0, 1, 0])
        self.assertEqual(self.position(), 0)


class UntilEnd(ConsumerCase):
    def test_it_stops_at_the_end_and_commits(self):
        self.assertEqual(self.to_end("--from", "earliest"), [])
        self.assertEqual((self.to_end(*CONSUMER), self.position()), ([], 0))
        publish(self.store, numbers(1, 3000))
        self.assertEqual(self.to_end("--from", 2990), numbers(2990, 3000))
        self.assertEqual(self.to_end("--last"), ["3000"])
        self.assertEqual(self.to_end(*CONSUMER, "--count", 5), numbers(1, 5))
        self.assertEqual((self.to_end(*CONSUMER), self.position()), (numbers(6, 3000), 3000))
        self.assertEqual((self.to_end(*CONSUMER), self.to_end()), ([], numbers(1, 3000)))
        self.store.cli("create", "empty", "--mode", "durable")
        self.assertEqual(self.to_end("empty", "--from", 1, "--raw"), numbers(1, 3000))

    def test_expired_messages_are_reported_and_passed(self):
        self.store.cli("create", "brief", "--mode", "durable", "--max-age", "200ms")
        self.to_end(*CONSUMER, group="brief")
        publish(self.store, numbers(1, 5), group="brief")
        self.wait(lambda: self.store.query("history", "brief")["first"] == 6)
        self.store.cli("join", "brief", "--until-end", "--fail-on-loss", *CONSUMER, status=1)
        self.assertEqual(self.position(group="brief"), 0)
        result = self.store.try_cli("join", "brief", "--until-end", "--json", *CONSUMER)
        self.assertEqual(result.returncode, 1)
        gap = json.loads(result.stdout.splitlines()[1])
        self.assertEqual([gap["first"], gap["last"], self.position(group="brief")], [1, 5, 5])

    def test_later_messages_and_a_reconnection_do_not_move_the_end(self):
        plain = self.peer("plain")
        lines = numbers(1, 8000, 1000)
        publish(self.store, lines)
        joins = [self.join("--until-end", "--consumer", peer.name, "--from", 1, peer=peer)
                 for peer in (self.store, plain)]
        for join in joins:
            self.assertIn("joined", join.stderr.readline())
        publish(self.store, ["late"] * 10)
        plain.process.terminate()
        plain.process.wait(DEADLINE_S)
        self.restart(plain)
        for join, name in zip(joins, ("store", "plain")):
            output, errors = join.communicate(timeout=DEADLINE_S)
            self.assertTrue(output.split() == lines, errors)
            self.assertEqual((join.returncode, self.position(name)), (0, 8000))
        self.assertIn("rejoined", errors)

    def test_a_filtered_replay_ends_and_commits_beyond_its_last_message(self):
        self.store.cli("create", "log", "--mode", "durable", "--subjects", "shop.>")
        for name in ("shop.eu", "shop.us", "shop.eu", "shop.us"):
            publish(self.store, ["x"], group=name)
        output = self.to_end(*CONSUMER, "--filter", "*.eu", "--exec",
                             "echo $CANOPY_GROUP:$CANOPY_POSITION", group="log")
        self.assertEqual((output, self.position(group="log")), (["shop.eu:1", "shop.eu:3"], 4))

    def test_it_needs_a_log(self):
        self.store.cli("create", "ordered", "--mode", "ordered")
        self.store.cli("join", "ordered", "--until-end", status=1)
        self.store.cli("join", "g", "--until-end", "--pattern", status=2)


class Exec(ConsumerCase):
    def test_the_message_is_data_and_never_part_of_the_command(self):
        text = f"$(echo x {self.append}); '\"\n\ttail"
        receipt = self.store.query("publish", "g", text, "--header", f"Trace-id={text}")
        script = ('printf "%s|" "$CANOPY_GROUP" $CANOPY_EPOCH $CANOPY_POSITION '
                  '"$CANOPY_HEADER_TRACE_ID" "${CANOPY_HEADER_OLD-unset}"; cat')
        output = subprocess.check_output(
            self.store.client("join", "g", *CONSUMER, "--until-end", "--exec", script),
            text=True, env=os.environ | {"CANOPY_HEADER_OLD": "1"}, timeout=DEADLINE_S)
        self.assertEqual(output, f"g|{receipt['epoch']}|1|{text}|unset|{text}")
        self.assertEqual((self.processed(), self.position()), ([], 1))

    def test_a_failing_command_is_not_committed(self):
        publish(self.store, numbers(1, 9))
        script = 'x=$(cat); [ $x != 4 ] || exit 7; echo $x'
        for expected in (numbers(1, 3), []):
            join = self.join(*CONSUMER, "--exec", script)
            output, errors = join.communicate(timeout=DEADLINE_S)
            self.assertEqual((join.returncode, output.split(), self.position()), (1, expected, 3))
            self.assertIn("status 7 for message #4", errors)
        self.assertEqual(self.to_end(*CONSUMER, "--exec", "cat; echo"), numbers(4, 9))

    def test_a_signal_lets_a_short_command_finish_and_kills_a_long_one(self):
        publish(self.store, numbers(1, 3))
        for seconds in (0.3, 600):
            join = self.join(*CONSUMER, "--exec", f"echo started; sleep {seconds}")
            join.stdout.readline()
            join.terminate()
            self.assertEqual(join.communicate(timeout=10)[0], "")
            self.assertEqual((join.returncode, self.position()), (0, 1))

    def test_it_continues_across_a_crash_of_its_daemon(self):
        publish(self.store, numbers(1, 100))
        join = self.join(*CONSUMER, "--until-end", "--reconnect", "forever",
                         "--exec", f"echo $(cat) {self.append}")
        self.wait(lambda: len(self.processed()) >= 10)
        self.restart(self.store)
        self.assertEqual(join.wait(DEADLINE_S), 0)
        self.assertEqual((self.processed(), self.position()), (numbers(1, 100), 100))

    def test_it_works_in_a_queue_group(self):
        worker = self.join("--queue-group", "w", "--prefetch", 1, "--count", 5,
                           "--exec", "echo $CANOPY_GROUP=$(cat)", group="jobs")
        self.assertIn("joined", worker.stderr.readline())
        publish(self.store, numbers(1, 5), group="jobs")
        self.assertEqual(worker.communicate(timeout=DEADLINE_S)[0].split(),
                         [f"jobs={number}" for number in range(1, 6)])

    def test_many_stops_skip_nothing_and_each_repeats_at_most_one_message(self):
        total, stops = (1000, 50) if FULL else (200, 9)
        chance = random.Random(1)
        publish(self.store, numbers(1, total))
        script = f"x=$(cat); sleep 0.002; echo $x {self.append}"
        join = shlex.join(self.store.client("join", "g", *CONSUMER, "--exec", script))
        for stop in range(stops):
            how = (signal.SIGINT, signal.SIGTERM, signal.SIGKILL)[stop % 3]
            goal = len(self.processed()) + chance.randint(1, 8)
            self.stop_pipeline(f"{join} | cat", how, lambda: len(self.processed()) >= goal)
            self.assertLessEqual(self.position(), max(map(int, self.processed())))
        before_last_run = self.position()
        self.to_end(*CONSUMER, "--exec", f"echo $(cat) {self.append}")
        done = self.processed()
        self.assertEqual(list(dict.fromkeys(done)), numbers(1, total))
        self.assertLessEqual(len(done) - total, stops // 3)  # only after SIGKILL
        print(f"{stops} stops within the first {before_last_run} of {total} messages: "
              f"none skipped, {len(done) - total} repeated")


class Outages(ConsumerCase):
    def test_a_refused_replay_creates_no_group(self):
        for words in (["--consumer", "c"], ["--from", "earliest"], ["--until-end"]):
            self.assertIn("no such group", self.store.cli("join", "invoices", *words, status=1))
            self.assertIn("no such group", self.store.cli("publish", "invoices", "x", status=1))

    def test_a_consumer_waits_for_a_gateway_that_returns_after_the_rest_of_the_ring(self):
        plain = self.peer("plain")
        follower = Follower(self, plain, "follower", "g", *CONSUMER)
        publish(plain, ["1"])
        self.wait(lambda: self.position() == 1)
        self.store.kill()
        del plain.command[plain.command.index("--join"):]
        self.restart(plain)
        # The daemon gives up each attempt after 20 s.
        for _ in range(25 if FULL else 2):
            time.sleep(1)
            self.assertIn("no such group", plain.cli("publish", "g", "unstored", status=1))
        self.store.command += ["--join", plain.peer_address()]
        self.restart(self.store)
        self.wait(lambda: plain.succeeds("history", "g"))
        self.assertEqual(self.store.query("publish", "g", 2)["position"], 2)
        self.wait(lambda: self.position() == 2)
        self.assertEqual(follower.payloads(), ["1", "2"])

    def test_a_subscriber_with_last_resumes_like_any_other(self):
        plain = self.peer("plain")
        group = next(name for name in numbers(1, 999)
                     if not self.store.query("route", "--group", name)["hops"])
        self.store.cli("create", group)
        Follower(self, self.store, "keeper", group)
        publish(self.store, ["old"], group=group)
        follower = Follower(self, plain, "follower", group, "--last")
        self.wait(follower.payloads)
        plain.process.terminate()
        plain.process.wait(DEADLINE_S)
        publish(self.store, ["missed", "current"], group=group)
        self.restart(plain)
        self.wait(lambda: "current" in follower.payloads())
        self.assertEqual(follower.payloads(), ["old", "missed", "current"])


if __name__ == "__main__":
    unittest.main()
