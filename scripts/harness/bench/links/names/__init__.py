"""The parts of `scripts/bench names`, which divides a fixed load among many names."""
