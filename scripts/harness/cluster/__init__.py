"""Starts daemons, database servers and private networks."""
