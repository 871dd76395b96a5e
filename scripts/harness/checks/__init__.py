"""What scripts/lint and the scripts/check-* commands share."""
