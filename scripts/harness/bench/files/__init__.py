"""The parts of `scripts/bench files`."""
