"""Lets the tests of this folder import the helpers in tests/system/lib."""

from pathlib import Path

__path__ = [str(Path(__file__).resolve().parents[1] / "system/lib")]
