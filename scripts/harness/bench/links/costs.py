"""The processor time per GB in the cost rows of scripts/bench-links."""

from statistics import mean, median

from harness.bench.costs import ThreadTimes
from harness.bench.links.rows import RELAY
from harness.bench.links.systems import Deployment
from harness.bench.rounds import Figures

RATIOS = ("member_of_relay", "sender_of_relay")


def costs_per_gb(run: Deployment, times: ThreadTimes, size: int) -> Figures:
    """Of a chain of relays, only those between its ends count as members."""
    threads = {process.name: {name: seconds / size * 1e9
                              for name, seconds in times.seconds(process.name).items()}
               for process in run.processes}
    if run.system == RELAY:
        return {"relay_s_per_gb": mean(sum(each.values()) for name, each in threads.items()
                                       if name.startswith(RELAY))}
    members = [each for name, each in threads.items() if run.hosts[name] != 0]
    sender = [each for name, each in threads.items() if run.hosts[name] == 0]
    return {"threads_s_per_gb": threads,
            "member_s_per_gb": max(max(each.values()) for each in members),
            "sender_s_per_gb": sum(sum(each.values()) for each in sender)}


def compare_costs(run: Figures, relay: Figures) -> Figures:
    """Returns nothing if either run has failed."""
    if "relay_s_per_gb" not in relay or "member_s_per_gb" not in run:
        return {}
    return {ratio: run[ratio.replace("of_relay", "s_per_gb")] / relay["relay_s_per_gb"]
            for ratio in RATIOS}


def format_medians(runs: list[Figures]) -> str:
    compared = [run for run in runs if RATIOS[0] in run]
    return f"  medians of {len(compared)} rounds: " + ", ".join(
        f"{ratio} {median(run[ratio] for run in compared):.2f}" for ratio in RATIOS if compared)
