"""`scripts/chaos everyday`: accounts for every message while an operator works."""
