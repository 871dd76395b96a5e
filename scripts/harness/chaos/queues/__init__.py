"""`scripts/chaos queues`: faults in the gateways and their database."""
