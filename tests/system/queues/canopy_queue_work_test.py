"""`canopy queue work` loses no job when a command fails or a worker ends."""

import json
import signal
import unittest

from harness.process import Process
from support.daemon_case import DaemonCase
from support.waiting import DEADLINE_S, until


class WorkTest(DaemonCase):
    arguments = ("--gateway", "127.0.0.1:0", "--sqs-message-size", "8MiB")
    words = ("queue",)

    def setUp(self):
        super().setUp()
        self.name = self.id().rpartition(".")[2]
        self.output("create", self.name)

    def worker(self, label, script, *flags):
        return self.enterContext(Process(self.ring.folder / f"{self.name}.{label}",
                                         self.command("work", self.name, "--exec", script, *flags)))

    def stored(self):
        queue = self.ask("ls", self.name)["queues"][0]
        return queue["available"], queue["in_flight"]

    def test_workers_share_the_jobs_and_get_their_exact_text(self):
        jobs = [f"$(job {number});\t'" for number in range(30)]
        workers = [self.worker(label, "cat; echo", "--count", "10") for label in "abc"]
        self.output("send", self.name, "-", "--lines", data="\n".join(jobs).encode())
        for worker in workers:
            self.assertEqual(worker.process.wait(DEADLINE_S), 0)
        self.assertCountEqual("".join(each.output() for each in workers).splitlines(), jobs)
        self.assertEqual(self.stored(), (0, 0))

    def test_a_failed_job_runs_again(self):
        sent = self.ask("send", self.name, "job")["id"]
        script = f"echo noise; ! mkdir '{self.ring.folder}'/$CANOPY_MESSAGE_ID"
        lines = self.output("work", self.name, "--json", "--count", "1", "--visibility", "1",
                            "--exec", script).splitlines()
        self.assertEqual(list(map(json.loads, lines)),
                         [{"id": sent, "status": 1}, {"id": sent, "status": 0}])

    def test_a_long_job_stays_hidden_until_its_worker_is_killed(self):
        self.output("send", self.name, "job")
        worker = self.worker("a", "cat; while kill -0 $PPID; do sleep 1; done", "--visibility", "4")
        until(worker.output, "the job to start")
        self.assertEqual(self.output("receive", self.name, "--wait", "5"), "")
        worker.kill()
        self.assertEqual(self.output("work", self.name, "--count", "1", "--exec", "cat"), "job")

    def test_a_stopped_worker_returns_its_job_at_once(self):
        self.output("send", self.name, "job")
        worker = self.worker("a", "cat; sleep 600", "--visibility", "600")
        until(worker.output, "the job to start")
        worker.signal(signal.SIGTERM)
        self.assertEqual(worker.process.wait(DEADLINE_S), 0)
        self.assertEqual(self.stored(), (1, 0))

    def test_a_broken_command_does_not_run_through_the_queue(self):
        self.output("send", self.name, "-", "--lines", data=b"job\n" * 50)
        self.output("work", self.name, "--exec", "./missing", status=1)
        self.assertEqual(self.stored(), (50, 0))
        worker = self.worker("a", "cat /proc/uptime; false")
        until(lambda: worker.output().count("exited") >= 4, "four failures")
        times = [float(line.split()[0]) for line in worker.output().splitlines()[:8:2]]
        self.assertGreater(times[3] - times[0], 0.7)

    def script(self, name, text):
        path = self.ring.folder / name
        path.write_text(text)
        path.chmod(0o700)
        return str(path)

    def test_a_job_that_needs_a_missing_program_fails_like_any_other(self):
        branch = 'if [ "$(cat)" = pdf ]; then no-such-tool; fi'
        for command in (branch, "grep -q true || /dev/null", "$(cat)", 'read job; "$job"',
                        f"run() {{ {branch}; }}; run", self.script("job", f"#!/bin/sh\n{branch}"),
                        f"cd {self.ring.folder} && A='b c' ./job"):
            with self.subTest(command):
                for job in "pdf", "true":
                    self.output("send", self.name, job)
                self.output("work", self.name, "--count=1", "--visibility=600", "--exec", command)
                self.assertRegex(self.complaint, "exited with status 12[67]")

    def test_a_mistyped_command_ends_the_worker(self):
        self.output("send", self.name, "job")
        for command in ('no-such-tool "$(cat)"', "cat | no-such-tool", "A=1 exec no-such-tool",
                        "cd / && ./missing", "/dev/null", "sh missing.sh", "if true; then",
                        "no-such-tool>/dev/null", "cat >/dev/null 2>&1; no-such-tool",
                        'job=$(cat); no-such-tool "$job"', 'echo "$CANOPY_MESSAGE_ID" | ./missing',
                        self.script("broken", "#!/no/shell\n")):
            with self.subTest(command):
                self.output("work", self.name, "--exec", command, status=1)
                self.assertIn("cannot be run", self.complaint)
                self.assertEqual(self.stored(), (1, 0))

    def test_a_job_that_only_an_sdk_can_send_names_the_right_limit(self):
        self.output("create", "big", "--attribute", f"MaximumMessageSize={8 << 20}")
        self.output("send", "big", "-", data=b"x" * (5 << 20), status=1)
        self.assertIn("the limit of this command", self.complaint)

    def test_mistakes_are_errors(self):
        self.output("work", "missing", "--exec", "cat", status=1)
        for flags in [], ["--exec", " "], ["--exec", "cat", "--visibility", "0"]:
            self.output("work", self.name, *flags, status=2)


if __name__ == "__main__":
    unittest.main()
