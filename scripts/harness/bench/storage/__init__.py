"""The benchmarks of queues, on the embedded store and on PostgreSQL."""
