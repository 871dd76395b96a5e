"""A few seeds of `scripts/chaos everyday` account for every message, and leave no files."""

import json
import os
import subprocess
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.command import NOT_ALLOWED
from harness.full_run import FULL
from harness.paths import BIN, SOURCE, temporary_folder


def run_seeds(seeds, steps):
    """Returns the seeds, the finished process and the files that it has left."""
    with temporary_folder() as folder:
        folder.chmod(0o711)  # for PostgreSQL's account
        environment = {**os.environ, "TMPDIR": str(folder)}
        if os.environ.get("CANOPY_SANITIZE"):  # Python cannot load an instrumented library
            environment["CANOPY_LIBRARY"] = str(folder / "absent")
        run = subprocess.run([SOURCE / "scripts/chaos", "everyday", "--bin", BIN, "--json",
                              "--steps", str(steps), "--seed", ",".join(map(str, seeds))],
                             capture_output=True, text=True, env=environment)
        return seeds, run, list(folder.iterdir())


class Everyday(unittest.TestCase):
    """Each of the five named situations loses messages unless they are recovered."""

    @classmethod
    def setUpClass(cls):
        # The seeds mostly wait, so all five run at once unless a sanitizer slows the daemons down.
        with ThreadPoolExecutor(1 if os.environ.get("CANOPY_SANITIZE") else 2) as threads:
            cls.short = threads.submit(run_seeds, [222, 225, 253], steps=2)
            cls.long = threads.submit(run_seeds, [211, 217], steps=5)

    def test_a_lone_restart_a_long_job_and_another_filter(self):
        self.check(*self.short.result())

    def test_a_deletion_and_the_removal_of_a_bridge(self):
        self.check(*self.long.result())

    @unittest.skipUnless(FULL, "takes minutes")
    def test_more_seeds(self):
        self.check(*run_seeds(range(1, 31), steps=6))

    def check(self, seeds, run, files_left):
        self.assertEqual(files_left, [])
        if run.returncode == NOT_ALLOWED:
            self.skipTest(run.stderr)
        reports = [json.loads(line) for line in run.stdout.splitlines()]
        self.assertCountEqual([report["seed"] for report in reports], seeds, run.stderr)
        for report in reports:
            with self.subTest(report["seed"]):
                self.assertEqual(report["violations"], [], json.dumps(report, indent=1))
                self.assertGreater(report["delivered"], report["excused"])
        self.assertEqual(run.returncode, 0)


if __name__ == "__main__":
    unittest.main()
