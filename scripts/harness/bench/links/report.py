"""Checks the runs of scripts/bench-links against their targets, and formats them."""

from harness.bench.links.rows import CANOPY, Row
from harness.bench.rounds import Figures, target

FAULTS = ("lost", "pending", "duplicates", "reordered", "malformed")
COLUMNS = "  {:<9}{:>5}{:>7}{:>8}{:>7}{:>8}{:>8}{:>9}{:>8}{:>8}{:>7}{:>5}{:>7}".format
PACED_COLUMNS = "  {:<9}{:>5}{:>7}{:>7}{:>7}{:>7}{:>8}{:>11}{:>8}{:>8}{:>9}{:>5}{:>7}".format
CARRIED = 0.98  # of the load; messages in flight at the ends of the measurement vary the share
INDENT = " " * 6


def is_faulty(run: Figures) -> bool:
    """Whether an output differs from the input, or a process failed."""
    return any(run.get(key) for key in (*FAULTS, "failures", "error"))


def fails_benchmark(run: Figures) -> bool:
    return is_faulty(run) if run["system"] in CANOPY else "error" in run


def check_targets(row: Row, run: Figures) -> list[Figures]:
    """A target counts as met only in a clean run, which has no faults and no evictions."""
    if run["system"] not in CANOPY or "error" in run:
        return []
    clean = not is_faulty(run) and not run["evictions"]
    at_least = row.at_least or ({"share": round(CARRIED * row.load, 3)} if row.workload else {})
    return [target(name, run[name], relation, bound, clean)
            for relation, bounds in ((">=", at_least), ("<=", row.at_most))
            for name, bound in bounds.items() if name in run]


def format_heading(row: Row) -> str:
    parts = [f"{row.hosts} hosts", f"{row.rate:g} Mbit/s" if row.rate else "unshaped"]
    optional = {f"{row.message_bytes:,} B, {row.mode}": not row.silence,
                f"{row.groups} groups": row.groups > 1, f"{row.weak} weak": row.weak,
                f"{row.zones} zones joined at {row.zone_rate:g} Mbit/s": row.has_trunks(),
                f"{row.zones} distant zones": row.zones > 1 and row.is_routed(),
                f"{row.round_trip:g} ms": row.round_trip, f"{row.loss:g} % loss": row.loss,
                row.congestion: row.congestion,
                f"one core with {row.busy_loops} busy loops": row.busy_loops}
    parts += [text for text, applies in optional.items() if applies]
    if row.workload:
        return f"{row.name}: {', '.join(parts)}, load {row.load:g}\n" + PACED_COLUMNS(
            "", "seed", "share", "mean", "p50 s", "p99 s", "lost", "reordered", "unsent", "uplink",
            "evicted", "MiB", "cores")
    return f"{row.name}: {', '.join(parts)}\n" + COLUMNS(
        "", "root", "share", "Mbit/s", "time", "copies", "lost", "evicted", "p50 ms", "p99 ms",
        "added", "MiB", "cores")


def number(value: float | None, form: str = ".2f") -> str:
    return "-" if value is None else format(value, form)


def notes(run: Figures) -> list[str]:
    def numbers(key: str) -> str:
        return " ".join(map(number, run[key]))

    lines = [f"{run[fault]:,} {fault}" for fault in FAULTS[2:] if run.get(fault)]
    if run["row"] == "mix":
        lines.append("names: {names}, at {rates} rates; publishers: {publishers}; subscribers of a "
                     "name: {subscribers_min} to {subscribers_max}".format(**run))
    if run.get("pending"):
        lines.append(f"cut off with {run['pending']:,} of {run['deliveries_expected']:,} "
                     "deliveries pending")
    if "zone_entries" in run:
        lines.append(f"copies entering each zone: {numbers('zone_entries')}")
    if "group_shares" in run:
        lines.append(f"shares of the groups: {numbers('group_shares')}; "
                     f"largest/smallest {number(run['share_spread'])}")
    if "killed" in run:
        recovery = ("never back at speed" if run["recovery_s"] is None
                    else f"back at speed after {run['recovery_s']:.2f} s")
        lines.append(f"killed hosts {', '.join(map(str, run['killed']))}: {recovery}; "
                     f"longest pause {number(run['pause_s'])} s")
    if "detour_recovery_s" in run:
        lines.append(f"back at speed {number(run['detour_recovery_s'])} s after a change of route")
    if "relay_s_per_gb" in run:
        lines.append(f"a relay takes {run['relay_s_per_gb']:.2f} s per GB")
    if "member_of_relay" in run:
        lines.append(f"a member's busiest thread takes {run['member_s_per_gb']:.2f} s per GB "
                     f"({run['member_of_relay']:.2f} of a relay), and the sender "
                     f"{run['sender_s_per_gb']:.2f} s ({run['sender_of_relay']:.2f})")
    if "replaced_s" in run:
        lines.append(f"evicted after {run['evicted_s']:.2f} s, "
                     f"replaced after {run['replaced_s']:.2f} s")
    lines += ["target {name} {relation} {bound} in a clean run: ".format(**each)
              + ("met" if each["met"] else "MISSED") for each in run["targets"]]
    return lines + run.get("failures", [])


def format_paced_run(run: Figures) -> str:
    forms = {"seed": "d", "share": ".3f", "share_mean": ".3f", "p50_s": ".2f", "p99_s": ".2f",
             "lost": ",", "reordered": ",", "unsent": ",", "uplink": ".2f", "evictions": ",",
             "memory_max_mib": ".0f", "cores": ".2f"}
    line = PACED_COLUMNS(run["system"], *(number(run.get(key), forms[key]) for key in forms))
    return "\n".join([line, *(INDENT + note for note in notes(run | {"reordered": 0}))])


def format_run(run: Figures) -> str:
    for outcome in ("skipped", "error"):
        if outcome in run:
            return f"  {run['system']:<9} {outcome}: {run[outcome]}"
    if "names" in run:
        return format_paced_run(run)
    forms = {"share": ".2f", "mbit_per_s": ".1f", "seconds": ".1f", "copies": ".2f", "lost": ",",
             "evictions": ",", "quiet_p50_ms": ".1f", "quiet_p99_ms": ".1f",
             "quiet_added_p99_ms": ".0f", "memory_max_mib": ".0f", "cores": ".2f"}
    line = COLUMNS(run["system"], run["roots"][0] if len(run["roots"]) == 1 else "-",
                   *(number(run.get(key), form) for key, form in forms.items()))
    return "\n".join([line, *(INDENT + note for note in notes(run))])
