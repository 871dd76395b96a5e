"""Lets the tests of this folder import the package scripts/harness."""

from pathlib import Path

__path__ = [str(Path(__file__).resolve().parents[2] / "scripts/harness")]
