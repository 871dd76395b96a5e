"""The benchmarks of scripts/bench. README.md describes their methods."""
