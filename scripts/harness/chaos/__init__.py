"""The scenarios of scripts/chaos."""
