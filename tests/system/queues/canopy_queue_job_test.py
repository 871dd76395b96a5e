"""`canopy queue work`: what a job is given, how long it is held, and how it is stopped."""

import json
import os
import signal
import tempfile
import time
import unittest

from harness.process import Process
from support.daemon_case import DaemonCase, start
from support.waiting import DEADLINE_S, until

GATEWAY = ("--gateway", "127.0.0.1:0")


class JobCase(DaemonCase):
    arguments = GATEWAY

    def setUp(self):
        super().setUp()
        self.name = self.id().rpartition(".")[2][:60]
        self.output("queue", "create", self.name)

    def send(self, *words):
        self.output("queue", "send", self.name, *words)

    def spawn(self, command, label="a", **options):
        return self.enterContext(
            Process(self.ring.folder / f"{self.name}.{label}", command, **options))

    def worker(self, script, *flags, label="a", **options):
        return self.spawn(self.command("queue", "work", self.name, "--exec", script, *flags),
                          label, **options)

    def busy_worker(self, script, *flags, **options):
        self.send("job")
        worker = self.worker(script, *flags, **options)
        worker.wait_for_log("started")
        return worker

    def stored(self):
        queue = self.ask("queue", "ls", self.name)["queues"][0]
        return queue["available"], queue["in_flight"]

    def assert_ends(self, worker, status=0):
        self.assertEqual(worker.process.wait(DEADLINE_S), status, worker.output())


class Input(JobCase):
    def run_job(self, *flags):
        """Returns the job's input and its variables."""
        lines = self.output("queue", "work", self.name, "--count", 1, *flags, "--exec",
                            "od -An -tx1; env | grep ^CANOPY_").splitlines()
        return bytes.fromhex(lines[0]), dict(line.split("=", 1) for line in lines[1:])

    def test_a_job_gets_what_was_published_to_its_bridge(self):
        self.output("bridge", "add", "orders", self.name)
        for payload, flags, expected, encoding in [
                (b"\x08\x96\x01", [], b"\x08\x96\x01", None), (b"CJYB", [], b"CJYB", None),
                (b"\x08\x96\x01", ["--decode"], b"\x08\x96\x01", None),
                (b"CJYB", ["--decode"], b"CJYB", None)]:
            self.output("publish", "orders", "-", "--header", "kind=a", data=payload)
            given, variables = self.run_job(*flags)
            self.assertEqual((given, variables.get("CANOPY_ATTRIBUTE_CANOPY_ENCODING")),
                             (expected, encoding))
            self.assertEqual(variables["CANOPY_ATTRIBUTE_KIND"], "a")

    def test_a_job_gets_its_attributes_group_and_receive_count(self):
        attributes = ["n:Number=7", "raw:Binary=AAE=", "text=$(x) '", "canopy.group=g",
                      "canopy-group=other", *(f"big{n}={'x' * 40_000}" for n in range(2))]
        self.send("job", "--group", "tenant", *(f"--attribute={each}" for each in attributes))
        self.output("queue", "receive", self.name, "--visibility", 0)
        os.environ["CANOPY_ATTRIBUTE_INHERITED"] = "x"
        self.addCleanup(os.environ.pop, "CANOPY_ATTRIBUTE_INHERITED")
        variables = self.run_job()[1]
        self.assertEqual({name.removeprefix("CANOPY_ATTRIBUTE_"): value[:10]
                          for name, value in variables.items() if "_ATTRIBUTE_" in name},
                         {"N": "7", "RAW_BASE64": "AAE=", "TEXT": "$(x) '", "CANOPY_GROUP": "g",
                          "BIG0": "x" * 10})
        self.assertEqual((variables["CANOPY_MESSAGE_GROUP"], variables["CANOPY_RECEIVE_COUNT"]),
                         ("tenant", "2"))
        self.assertRegex(self.complaint, "(?s)'big1'.*64 KiB.*'canopy-group'")

    def test_a_body_that_cannot_be_decoded_stays_in_the_queue(self):
        self.send("?", "--attribute", "canopy.encoding=base64")
        self.send("!")
        self.assertEqual(self.run_job("--decode")[0], b"!")
        self.assertIn("is base64, but its body is not", self.complaint)
        self.assertEqual(self.stored(), (0, 1))


class Stopping(JobCase):
    def test_grace_lets_a_job_finish_and_keeps_it_hidden(self):
        worker = self.busy_worker("echo started; sleep 5.5", "--grace", "1min", "--visibility", 2)
        worker.signal(signal.SIGTERM)
        self.assertEqual(self.output("queue", "receive", self.name, "--wait", 4), "")
        self.assert_ends(worker)
        self.assertEqual(self.stored(), (0, 0))

    def test_after_the_grace_every_process_of_the_job_may_clean_up(self):
        child = "sh -c 'trap \"sleep 0.5; echo cleaned\" TERM; sleep 60 & echo started; wait'"
        worker = self.busy_worker(f"{child} & setsid {child}; true", "--grace", "200ms")
        until(lambda: worker.output().count("started") == 2, "both children")
        worker.signal(signal.SIGTERM)
        self.assert_ends(worker)
        self.assertEqual(worker.output().count("cleaned"), 2)
        self.assertNotIn("killed", worker.output())
        self.assertEqual(self.stored(), (1, 0))

    def test_a_job_that_exits_with_0_at_sigterm_is_not_deleted(self):
        worker = self.busy_worker("trap 'exit 0' TERM; echo started; sleep 60 & wait", "--grace", 0)
        worker.signal(signal.SIGINT)
        self.assert_ends(worker)
        self.assertEqual(self.stored(), (1, 0))

    def test_a_job_that_ignores_sigterm_is_killed(self):
        worker = self.busy_worker("trap '' TERM; echo started; sleep 60", "--grace", 0)
        worker.signal(signal.SIGTERM)
        self.assert_ends(worker)
        self.assertRegex(worker.output(), "(?s)sent SIGTERM.*killed the unfinished job")
        self.assertEqual(self.stored(), (1, 0))

    def test_sighup_stops_a_worker_and_its_job(self):
        worker = self.busy_worker("echo $$ started; exec sleep 60")
        worker.signal(signal.SIGHUP)
        self.assert_ends(worker)
        self.assertIn("killed the unfinished job", worker.output())
        self.assertRaises(ProcessLookupError, os.kill, int(worker.output().split()[0]), 0)
        self.assertEqual(self.stored(), (1, 0))

    def test_sighup_also_ends_the_command_of_a_subscriber(self):
        join = self.spawn(self.command("join", "g", "--exec", "echo $$ started; exec sleep 60"))
        join.wait_for_log("joined")
        self.output("publish", "g", "job")
        pid = int(join.wait_for_log(r"(\d+) started")[1])
        join.signal(signal.SIGHUP)
        self.assert_ends(join)
        self.assertRaises(ProcessLookupError, os.kill, pid, 0)

    def test_an_ignored_sighup_stays_ignored(self):
        self.send("one")
        worker = self.spawn(["nohup", *self.command("queue", "work", self.name, "--count", 2,
                                                    "--exec", "kill -HUP $PPID; cat")])
        worker.wait_for_log("one")
        self.send("two")
        self.assert_ends(worker)

    def test_a_bad_grace_is_refused(self):
        for text in "soon", "-1", "":
            self.output("queue", "work", self.name, "--exec", "cat", f"--grace={text}", status=2)


class Holding(JobCase):
    arguments = (*GATEWAY, "--sqs-visibility-timeout-max", "8s")

    def test_the_last_extension_asks_for_the_time_that_remains(self):
        worker = self.busy_worker("echo started; sleep 6.8", "--visibility", 6, "--count", 1)
        while worker.is_running():
            self.assertEqual(self.output("queue", "receive", self.name, "--wait", 1), "")
        self.assertEqual(worker.output(), "started\n")
        self.assertEqual(self.stored(), (0, 0))

    def test_a_refused_extension_is_reported(self):
        worker = self.busy_worker("echo started; exec sleep 60", "--visibility", 3)
        self.output("queue", "purge", self.name, "--yes")
        worker.wait_for_log("may run again: .*raise --visibility")
        worker.terminate()

    def test_a_job_beyond_the_limit_is_reported(self):
        worker = self.busy_worker("echo started; exec sleep 60", "--visibility", 8)
        worker.wait_for_log("may run again: a job can stay hidden for at most 8 s")
        worker.terminate()


class Outages(JobCase):
    def pause_daemon(self):
        self.daemon.signal(signal.SIGSTOP)
        self.addCleanup(self.daemon.signal, signal.SIGCONT)

    def test_workers_outlast_a_silent_daemon(self):
        flags = ("--reconnect", "forever", "--timeout", 0.5, "--count", 1, "--visibility", 3)
        flag = self.ring.folder / "finish"
        busy = self.busy_worker(f"echo started; until [ -e {flag} ]; do sleep 0.1; done", *flags)
        self.output("queue", "create", "idle")
        self.output("queue", "send", "idle", "first")
        idle = self.spawn(self.command("queue", "work", "idle", "--exec", "cat", *flags[:4],
                                       "--count", 2), "idle")
        idle.wait_for_log("first")
        self.pause_daemon()
        for worker in busy, idle:
            worker.wait_for_log("does not answer; waiting")
        self.daemon.signal(signal.SIGCONT)
        flag.touch()
        self.output("queue", "send", "idle", "second")
        for worker in busy, idle:
            self.assert_ends(worker)
        self.assertEqual(self.stored(), (0, 0))

    def test_the_wait_for_a_silent_daemon_ends_with_reconnect(self):
        worker = self.busy_worker("echo started; exec sleep 60", "--reconnect", "500ms",
                                  "--timeout", 0.5, "--visibility", 3)
        self.pause_daemon()
        self.assert_ends(worker, 1)
        self.assertRegex(worker.output(), "(?s)killed the unfinished job.*timed out")

    def test_a_signal_ends_the_job_while_the_daemon_is_silent(self):
        worker = self.busy_worker("echo started; exec sleep 60", "--reconnect", "forever",
                                  "--visibility", 1)
        self.pause_daemon()
        time.sleep(0.5)  # until the next extension is waiting
        worker.signal(signal.SIGTERM)
        self.assert_ends(worker)
        self.assertRegex(worker.output(), "(?s)killed the unfinished job.*may run again")

    def test_giving_up_is_the_last_word(self):
        ring, other = start(self.enterContext(tempfile.TemporaryDirectory()), *GATEWAY)
        self.addCleanup(ring.stop)
        other.query("queue", "create", "jobs")
        other.query("queue", "send", "jobs", "job")
        worker = self.spawn(other.client("queue", "work", "jobs", "--exec", "true", "--json",
                                         "--reconnect", "500ms"))
        worker.wait_for_log("status")
        other.terminate()
        self.assert_ends(worker, 1)
        self.assertIn("did not come back within 500ms",
                      json.loads(worker.output().splitlines()[-1])["error"]["message"])
        self.assertNotIn("this peer is shutting down", worker.output())


if __name__ == "__main__":
    unittest.main()
