"""Small clients for the protocols that the tests and benchmarks speak."""
