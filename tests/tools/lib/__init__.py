"""Helpers of the tests of the tools. The package also has those of tests/gateway/lib."""

from pathlib import Path

__path__.append(str(Path(__file__).resolve().parents[2] / "gateway/lib"))
