"""The measurements behind the scripts/bench-* commands."""
