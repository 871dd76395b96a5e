"""The paced rows of scripts/bench-links, which divide their traffic into many names."""
