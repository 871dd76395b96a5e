"""The benchmarks `ring` and `outages`."""
