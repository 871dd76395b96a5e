"""What the tests of embedding share."""

import contextlib
import os
import re
import subprocess
import unittest

from harness.paths import BIN, MANUAL, SOURCE, temporary_folder

DEADLINE_S = 120
LIBRARY = BIN.parent / "lib/libcanopy.so.1"
SYSTEM_PYTHON = "/usr/bin/python3"  # which has Debian's boto3 and libtorrent
PACKAGE_PYTHON = os.environ.get("CANOPY_TEST_PYTHON", SYSTEM_PYTHON)
ENVIRONMENT = {name: value for name, value in os.environ.items()
               if not name.lower().startswith(("canopy_", "aws_", "python", "pip_"))
               and not name.lower().endswith("_proxy")} | {"AWS_EC2_METADATA_DISABLED": "true"}
FROM_SOURCE = {"CANOPY_LIBRARY": str(LIBRARY), "PYTHONPATH": str(SOURCE / "src/python"),
               "PYTHONDONTWRITEBYTECODE": "1"}

uninstrumented_only = unittest.skipIf(os.environ.get("CANOPY_SANITIZE"),
                                      "other programs cannot load an instrumented library")


def examples(page, language):
    return re.findall(rf"```{language}\n(.*?)```", (MANUAL / page).read_text(), re.DOTALL)


class EmbeddingCase(unittest.TestCase):
    def enterContext(self, manager):
        """Python 3.9 lacks this method."""
        stack = contextlib.ExitStack()
        self.addCleanup(stack.close)
        return stack.enter_context(manager)

    def setUp(self):
        self.folder = self.enterContext(temporary_folder())

    def run_program(self, *command, status=0, timeout=DEADLINE_S, **variables):
        result = subprocess.run(command, cwd=self.folder, env=ENVIRONMENT | variables, text=True,
                                capture_output=True, timeout=timeout)
        self.assertEqual(result.returncode, status, result.stdout + result.stderr[-6000:])
        self.errors = result.stderr
        return result.stdout
