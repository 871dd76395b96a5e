"""The parts of scripts/bench-links."""
