"""The parts of `scripts/bench fanout`."""
