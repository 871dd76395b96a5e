"""Combines the rounds of scripts/bench-fanout, checks the targets and formats the result."""

from statistics import median

from harness.bench.fanout.rows import (BURST_RATIO_MAX, CANOPY, CLUSTER_RATIO_MIN, COMPETITORS,
                                       IN_TURN, LATENCY_RATIO_MAX, LIBNATS, NATS_CLUSTER, OLD,
                                       OLD_RATIO_MIN, SHARE_SPREAD_MAX, TLS, WATCHED,
                                       WATCHED_RATIO_MIN, Row)
from harness.bench.rounds import Figures, medians, target

MEDIANS = ("deliveries_per_s", "cpu_ns_per_delivery", "memory_max_mib", "memory_total_mib",
           "cores", "switches_per_message", "p50_ms", "p99_ms")
FAULTS = ("lost", "duplicates", "reordered", "malformed", "failed")


def combine(rounds: list[Figures]) -> Figures:
    """Takes the medians of the figures, the totals of the faults and the least even shares."""
    if errors := [run["error"] for run in rounds if "error" in run]:
        return {"error": errors[0], "rounds": rounds}
    result = medians(rounds, MEDIANS) | {key: sum(run[key] for run in rounds) for key in FAULTS}
    shares = min((run["shares"] for run in rounds), key=lambda each: min(each) / max(each))
    return result | {"shares": shares, "rounds": rounds}


def ratio(one: Figures, other: Figures, figure: str = "deliveries_per_s") -> float:
    """The median of the ratios within each round."""
    return float(median(own[figure] / theirs[figure]
                        for own, theirs in zip(one["rounds"], other["rounds"])))


def check_targets(row: Row, system: str, measured: dict[str, Figures]) -> list[Figures]:
    """A target counts as met only if no round had a fault."""
    own = measured[system]
    targets = []

    def add(name: str, value: float, relation: str, bound: float) -> None:
        targets.append(target(name, value, relation, bound, not any(own[key] for key in FAULTS)))

    if old := measured.get(OLD + system):
        add("speed/old", ratio(old, own, "p50_ms") if row.rate else ratio(own, old), ">=",
            OLD_RATIO_MIN)
    if system == TLS:
        if row.tls_ratio_min and "best-effort" in measured:
            add("TLS/plain", ratio(own, measured["best-effort"]), ">=", row.tls_ratio_min)
        return targets
    if system in row.targets and "ratio" in own:
        add("ratio", own["ratio"], ">=", row.targets[system])
    if system == WATCHED and LIBNATS in measured:
        add("of unwatched", ratio(own, measured[LIBNATS]), ">=", WATCHED_RATIO_MIN)
    if NATS_CLUSTER in measured:
        add("of the cluster", ratio(own, measured[NATS_CLUSTER]), ">=", CLUSTER_RATIO_MIN)
    if IN_TURN in measured:
        add("burst/in turn", ratio(measured[IN_TURN], own), "<=", BURST_RATIO_MAX)
    if row.rate and "nats" in measured:
        for key, bound in LATENCY_RATIO_MAX[system].items():
            add(key.replace("_ms", "/nats"), ratio(own, measured["nats"], key), "<=", bound)
    if row.publishers > row.groups:
        spread = max(own["shares"]) / max(min(own["shares"]), 1e-9)
        add("share spread", spread, "<=", SHARE_SPREAD_MAX)
    return targets


def summarize(row: Row, rounds: dict[str, list[Figures]], skipped: dict[str, str]) -> Figures:
    systems = {system: combine(runs) for system, runs in rounds.items()}
    measured = {system: result for system, result in systems.items() if "error" not in result}
    rivals = [name for name in COMPETITORS if name in measured and not row.rate]
    baseline = max(rivals, key=lambda name: measured[name]["deliveries_per_s"]) if rivals else None
    for system, result in measured.items():
        if baseline:
            result["ratio"] = ratio(result, measured[baseline])
        has_targets = system in (*CANOPY, TLS, LIBNATS, WATCHED)
        result["targets"] = check_targets(row, system, measured) if has_targets else []
    return {"row": row.name, "title": row.title, "baseline": baseline, "systems": systems,
            "skipped": skipped}


def notes(result: Figures) -> list[str]:
    parts = [f"{result[fault]:,} {fault}" for fault in ("reordered", "malformed", "failed")
             if result[fault]]
    if "p50_ms" in result:
        parts.append(f"p50 {result['p50_ms']:.3f} ms, p99 {result['p99_ms']:.3f} ms")
    if len(result["shares"]) > 1:
        parts.append("shares " + " ".join(f"{share:.0%}" for share in result["shares"]))
    return parts + ["{name} {value:.2f} (target {relation} {bound}) ".format(**each)
                    + ("met" if each["met"] else "MISSED") for each in result["targets"]]


def format_memory(rounds: list[Figures]) -> str:
    peaks = [run["memory_mib_by_process"] for run in rounds]
    return "    peak MiB: " + ", ".join(f"{name} {max(each[name] for each in peaks):.1f}"
                                        for name in peaks[0])


def format_summary(summary: Figures, memory: bool = False) -> str:
    columns = "  {:<15}{:>13}{:>7}{:>7}{:>9}{:>7}{:>10}{:>9}{:>11}{:>8}  {}".format
    baseline = f" (ratios to {summary['baseline']})" if summary["baseline"] else ""
    lines = [f"{summary['row']}: {summary['title']}{baseline}",
             columns("", "deliveries/s", "range", "ratio", "CPU ns", "cores", "switches",
                     "max MiB", "lost", "dup.", "")]
    for system, result in summary["systems"].items():
        if "error" in result:
            lines.append(f"  {system:<15} error: {result['error']}")
            continue
        rates = [run["deliveries_per_s"] for run in result["rounds"]]
        lines.append(columns(
            system, f"{result['deliveries_per_s']:,.0f}",
            f"{(max(rates) - min(rates)) / result['deliveries_per_s']:.0%}",
            f"{result['ratio']:.2f}" if "ratio" in result else "-",
            f"{result['cpu_ns_per_delivery']:,.0f}", f"{result['cores']:.1f}",
            f"{result['switches_per_message']:.3g}", f"{result['memory_max_mib']:.0f}",
            f"{result['lost']:,}", f"{result['duplicates']:,}", "; ".join(notes(result))))
        if memory:
            lines.append(format_memory(result["rounds"]))
    lines += [f"  {system:<15} skipped: {reason}" for system, reason in summary["skipped"].items()]
    return "".join(line.rstrip() + "\n" for line in lines)
