"""Judges whether a daemon's memory levels off."""

import statistics

GROWTH_MAX_MIB = 1.0
GROWTH_MAX_SHARE = 0.03


def quarters(samples_mib: list[float]) -> list[float]:
    """The median of each quarter of the run. There must be at least four samples."""
    count = len(samples_mib)
    return [round(statistics.median(samples_mib[count * part // 4:count * (part + 1) // 4]), 1)
            for part in range(4)]


def levels_off(samples_mib: list[float]) -> bool:
    """Whether the last quarter is hardly above the highest earlier one."""
    *earlier, last = quarters(samples_mib)
    return last - max(earlier) <= max(GROWTH_MAX_MIB, GROWTH_MAX_SHARE * max(earlier))
