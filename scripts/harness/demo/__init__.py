"""The demonstrations that scripts/run starts."""
