"""The test bed of network namespaces, and the benchmarks `links`, `names` and `chart`."""
