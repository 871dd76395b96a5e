"""Runs scripts/bench for a test."""

import json
import os
import subprocess
import sys
import unittest

from harness.command import NOT_ALLOWED
from harness.paths import BIN, CACHE, SOURCE

TIMEOUT_S = 500
# Compiling the benchmarks takes longer than many a short run, so the runs share the bytecode.
ENVIRONMENT = os.environ | {"PYTHONPYCACHEPREFIX": str(CACHE / "bytecode"),
                            "PYTHONDONTWRITEBYTECODE": ""}


def run_bench(*words, status=0):
    result = subprocess.run([sys.executable, SOURCE / "scripts/bench", *words], env=ENVIRONMENT,
                            capture_output=True, text=True, timeout=TIMEOUT_S)
    if result.returncode == NOT_ALLOWED:
        raise unittest.SkipTest(result.stderr)
    assert result.returncode == status, f"{result.args}\n{result.stdout}\n{result.stderr}"
    return result


def bench(command, *more, programs=BIN, status=0):
    """Returns the result of each row and system. `command` is split at spaces."""
    output = run_bench(*command.split(), *more, "--bin", programs, "--json", status=status).stdout
    return list(map(json.loads, output.splitlines()))
