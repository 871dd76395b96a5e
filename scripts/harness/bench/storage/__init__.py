"""The modes of scripts/bench-storage."""
