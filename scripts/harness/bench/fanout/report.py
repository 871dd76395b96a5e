"""Combines the rounds of scripts/bench-fanout, checks the targets and formats the result."""

from harness.bench.fanout.rows import (BURST_RATIO_MAX, CANOPY, COMPETITORS, IN_TURN,
                                       LATENCY_RATIO_MAX, LIBNATS, OLD, OLD_RATIO_MIN,
                                       SHARE_SPREAD_MAX, TLS, Row)
from harness.bench.rounds import Figures, medians, target

MEDIANS = ("deliveries_per_s", "cpu_ns_per_delivery", "memory_max_mib", "memory_total_mib",
           "cores", "p50_ms", "p99_ms")
FAULTS = ("lost", "duplicates", "reordered", "malformed", "failed")


def combine(rounds: list[Figures]) -> Figures:
    """Takes the medians of the figures, the totals of the faults and the least even shares."""
    if errors := [run["error"] for run in rounds if "error" in run]:
        return {"error": errors[0], "rounds": rounds}
    result = medians(rounds, MEDIANS) | {key: sum(run[key] for run in rounds) for key in FAULTS}
    shares = min((run["shares"] for run in rounds), key=lambda each: min(each) / max(each))
    return result | {"shares": shares, "rounds": rounds}


def check_targets(row: Row, system: str, measured: dict[str, Figures]) -> list[Figures]:
    """A target counts as met only if no round had a fault."""
    own = measured[system]
    targets = []

    def add(name: str, value: float, relation: str, bound: float) -> None:
        targets.append(target(name, value, relation, bound, not any(own[key] for key in FAULTS)))

    if old := measured.get(OLD + system):
        add("speed/old", old["p50_ms"] / own["p50_ms"] if row.rate
            else own["deliveries_per_s"] / old["deliveries_per_s"], ">=", OLD_RATIO_MIN)
    if system == TLS:
        if row.tls_ratio_min and "best-effort" in measured:
            plain = measured["best-effort"]["deliveries_per_s"]
            add("TLS/plain", own["deliveries_per_s"] / plain, ">=", row.tls_ratio_min)
        return targets
    if system in row.targets and "ratio" in own:
        add("ratio", own["ratio"], ">=", row.targets[system])
    if IN_TURN in measured:
        add("burst/in turn", measured[IN_TURN]["deliveries_per_s"] / own["deliveries_per_s"], "<=",
            BURST_RATIO_MAX)
    if row.rate and "nats" in measured:
        for key, bound in LATENCY_RATIO_MAX.items():
            add(key.replace("_ms", "/nats"), own[key] / measured["nats"][key], "<=", bound)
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
            result["ratio"] = result["deliveries_per_s"] / measured[baseline]["deliveries_per_s"]
        has_targets = system in (*CANOPY, TLS, LIBNATS)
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
    columns = "  {:<15}{:>13}{:>7}{:>7}{:>9}{:>7}{:>9}{:>11}{:>8}  {}".format
    baseline = f" (ratios to {summary['baseline']})" if summary["baseline"] else ""
    lines = [f"{summary['row']}: {summary['title']}{baseline}",
             columns("", "deliveries/s", "range", "ratio", "CPU ns", "cores", "max MiB", "lost",
                     "dup.", "")]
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
            f"{result['memory_max_mib']:.0f}",
            f"{result['lost']:,}", f"{result['duplicates']:,}", "; ".join(notes(result))))
        if memory:
            lines.append(format_memory(result["rounds"]))
    lines += [f"  {system:<15} skipped: {reason}" for system, reason in summary["skipped"].items()]
    return "".join(line.rstrip() + "\n" for line in lines)
