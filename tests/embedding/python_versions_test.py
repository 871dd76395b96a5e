"""Runs the package's tests on the oldest and the newest Python that it supports."""

import os
import shutil
import subprocess
import sys
import unittest

from harness.full_run import FULL
from harness.paths import SOURCE

FILES = ("python", "calls", "workers", "batch", "client", "absent_daemon")


def install(version):
    prefix = SOURCE / f"build/deps/python{version}"
    if not prefix.exists():
        subprocess.run(["micromamba", "create", "--quiet", "--yes", "--prefix", prefix,
                        "--override-channels", "--channel", "conda-forge", f"python={version}"],
                       check=True)
    return prefix / "bin/python"


class Versions(unittest.TestCase):
    def run_files(self, version):
        python = install(version)
        for name in FILES:
            with self.subTest(name):
                result = subprocess.run([python, "-B", SOURCE / f"tests/embedding/{name}_test.py"],
                                        env=os.environ | {"CANOPY_TEST_PYTHON": str(python)})
                self.assertEqual(result.returncode, 0)

    def test_oldest(self):
        self.assertIn("Requires-Python: >=3.9\n",
                      (SOURCE / "scripts/packaging/python_wheel.py").read_text())
        self.run_files("3.9")

    def test_newest(self):
        self.run_files("3.15")


if __name__ == "__main__":
    if not FULL or os.environ.get("CANOPY_SANITIZE") or not shutil.which("micromamba"):
        print("skipped: needs a full run without sanitizers, and micromamba")
        sys.exit(77)
    unittest.main()
