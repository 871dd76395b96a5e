"""The parts of scripts/generate-manuals."""
