"""The modes of scripts/bench-placement."""
