"""`scripts/chaos overlay`: faults in the ring and its groups."""
