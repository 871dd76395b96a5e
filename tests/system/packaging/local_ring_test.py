"""scripts/run's ring: it works with the real programs, and stand-ins that misbehave are told."""

import os
import shlex
import signal
import stat
import subprocess
import sys
import unittest

from harness.paths import BIN, SOURCE, temporary_folder
from harness.process import Process
from harness.waiting import wait_until

TIMEOUT_S = 120


class LocalRingTest(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(temporary_folder())
        # The rings' own temporary folders go here, so that a test sees whether one was left.
        self.rings = self.folder / "rings"
        self.rings.mkdir()

    def start(self, *arguments, programs=BIN):
        process = subprocess.Popen(
            [sys.executable, "-B", "-m", "harness.demo.local_ring", "--bin", programs, *arguments],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
            env={**os.environ, "TMPDIR": str(self.rings), "PYTHONPATH": str(SOURCE / "scripts")})
        self.addCleanup(self.end, process)
        return process

    @staticmethod
    def end(process):
        if process.poll() is None:
            process.terminate()  # so that it stops its daemons
        process.communicate(timeout=TIMEOUT_S)

    def run_ring(self, *arguments, programs=BIN):
        process = self.start(*arguments, programs=programs)
        output, errors = process.communicate(timeout=TIMEOUT_S)
        return process.returncode, output, errors

    def stand_in(self, name, script):
        folder = self.folder / "bin"
        folder.mkdir(exist_ok=True)
        program = folder / name
        program.write_text(f"#!/bin/sh\n{script}\n", encoding="utf-8")
        program.chmod(program.stat().st_mode | stat.S_IXUSR)
        return folder

    def assert_nothing_left(self):
        self.assertEqual(list(self.rings.iterdir()), [])

    def test_once_shows_a_message_that_crossed_the_ring(self):
        status, output, errors = self.run_ring("--once", "--peers", "3")
        self.assertEqual(status, 0, output + errors)
        self.assertIn("received: ", output)
        self.assertIn("hello from peer-1", output)
        self.assertIn("received from it: hello from the queue", output)
        self.assert_nothing_left()

    def test_groups_only_passes_no_option_of_a_module(self):
        programs = self.stand_in("canopyd", f"""case "$*" in *--gateway* | *--http*) exit 2 ;; esac
            exec {BIN}/canopyd "$@" """)
        (programs / "canopy").symlink_to(BIN / "canopy")
        status, output, errors = self.run_ring("--once", "--groups-only", programs=programs)
        self.assertEqual(status, 0, output + errors)
        self.assertIn("hello from peer-1", output)

    def test_a_silent_build_step_still_reports_progress_and_errors_pass_through(self):
        # SECONDS is the function's clock, and the stand-in for read advances it.
        script = """source scripts/lib/build.sh
            read() { SECONDS=$((SECONDS + 7)); builtin read "$@"; }
            { echo '[3/9] Building'; sleep 2.5; echo 'error: x'; } | report_progress"""
        output = subprocess.check_output(["bash", "-ec", script], cwd=SOURCE, text=True)
        self.assertRegex(output, r"building: \d+ s, 3 of 9 steps done\n")
        self.assertIn("error: x\n", output)
        self.assertNotIn("Building", output)

    def test_once_works_with_a_single_daemon(self):
        status, output, errors = self.run_ring("--once", "--peers", "1")
        self.assertEqual(status, 0, output + errors)
        self.assertIn("hello from peer-1", output)

    def test_printed_commands_work_with_spaces_in_paths(self):
        self.rings = self.folder / "two words"
        self.rings.mkdir()
        ring = self.start("--peers", "1")
        command = next(line for line in ring.stdout if line.endswith(" ring\n"))
        self.assertIn("peer-1", subprocess.check_output(command, shell=True, text=True))

    def test_the_printed_command_adds_a_peer_only_with_the_secret(self):
        ring = self.start("--peers", "1", "--groups-only")
        command = shlex.split(next(line for line in ring.stdout if "--secret-file" in line))
        self.assertEqual(stat.S_IMODE(os.stat(command[-1]).st_mode), 0o600)
        (log,) = self.rings.glob("*/peer-1.log")
        with Process(self.folder / "stranger.log", command[:-2]) as stranger:
            wait_until(lambda: "secret" in stranger.output(), "the refusal", TIMEOUT_S)
            self.assertNotIn("active in the ring", stranger.output())
        with Process(self.folder / "extra.log", command) as extra:
            extra.wait_for_log("active in the ring")
            self.assertIn("extra", subprocess.check_output(
                [BIN / "canopy", "--control", log.with_suffix(".sock"), "ring"], text=True))

    def test_stays_until_interrupted_and_takes_its_daemons_along(self):
        ring = self.start("--peers", "2")
        lines = []
        for line in ring.stdout:
            lines.append(line)
            if "Ctrl-C here stops the ring" in line:
                break
        else:
            self.fail("".join(lines) + ring.stderr.read())
        self.assertIn(" join demo", "".join(lines))
        self.assertIn("sqs create-queue --queue-name demo", "".join(lines))
        self.assertIn(" publish demo ", "".join(lines))
        self.assertIsNone(ring.poll())
        ring.send_signal(signal.SIGINT)
        _, errors = ring.communicate(timeout=TIMEOUT_S)
        self.assertEqual(ring.returncode, 0, errors)
        self.assert_nothing_left()

    def test_a_daemon_that_ends_is_named_with_the_end_of_its_log(self):
        programs = self.stand_in("canopyd", "echo cannot open the door; exit 3")
        status, _, errors = self.run_ring("--once", programs=programs)
        self.assertEqual(status, 1)
        self.assertIn("peer-1 ended with status 3", errors)
        self.assertIn("cannot open the door", errors)
        self.assert_nothing_left()

    def test_a_client_that_fails_ends_the_demonstration(self):
        self.stand_in("canopyd", "echo canopyd x listening on 127.0.0.1:1; exec tail -f /dev/null")
        programs = self.stand_in("canopy", """
            case "$*" in
                *" ring "*) echo '{"complete": true, "peers": [{}]}';;
                *" publish "*) echo no such luck >&2; exit 1;;
                *) echo joined demo >&2; exec tail -f /dev/null;;
            esac""")
        status, _, errors = self.run_ring("--once", "--peers", "1", programs=programs)
        self.assertEqual(status, 1)
        self.assertIn("publishing failed: no such luck", errors)
        self.assert_nothing_left()

    def test_publishes_only_when_the_join_has_completed(self):
        self.stand_in("canopyd", "echo canopyd x listening on 127.0.0.1:1; exec tail -f /dev/null")
        programs = self.stand_in("canopy", f"""cd {self.folder}
            case "$*" in
                *" ring "*) echo '{{"complete": true, "peers": [{{}}]}}';;
                *" groups "*) echo '{{"groups": [{{"group": "demo", "member": true}}]}}';;
                *" publish "*) test -e joined;;
                *) sleep 1; touch joined; echo joined demo >&2; echo hello from peer-1;;
            esac""")
        status, _, errors = self.run_ring("--once", "--groups-only", "--peers", "1",
                                          programs=programs)
        self.assertEqual(status, 0, errors)

    def test_a_demonstration_that_is_interrupted_has_failed(self):
        programs = self.stand_in("canopyd", "exec tail -f /dev/null")
        ring = self.start("--once", programs=programs)
        self.assertIn("starting", ring.stdout.readline())
        wait_until(lambda: list(self.rings.glob("*/*.log")), "a daemon to be started", TIMEOUT_S)
        ring.send_signal(signal.SIGTERM)
        ring.communicate(timeout=TIMEOUT_S)
        self.assertEqual(ring.returncode, 1)
        self.assert_nothing_left()


class ArgumentsTest(unittest.TestCase):
    def test_wrong_use_is_told_with_status_2(self):
        for arguments in (["--peers"], ["--peers", "0"], ["--peers", "many"], ["--nonsense"]):
            for script in ("run", "test"):
                with self.subTest(script=script, arguments=arguments):
                    result = subprocess.run([SOURCE / "scripts" / script, *arguments],
                                            capture_output=True, text=True, timeout=TIMEOUT_S,
                                            check=False)
                    self.assertEqual(result.returncode, 2)
                    self.assertIn(f"scripts/{script}", result.stderr)


if __name__ == "__main__":
    unittest.main()
