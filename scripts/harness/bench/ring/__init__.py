"""The parts of scripts/bench-ring."""
