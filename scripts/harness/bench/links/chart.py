"""Draws the share of the link rate by the number of hosts, with one line for each system."""

import math
import statistics
from collections import defaultdict

from harness.bench.rounds import Figures
from harness.errors import Failure

LEFT, RIGHT, TOP, BOTTOM = 64, 560, 68, 288
LABEL_HEIGHT = 17
STYLES = {"canopy": ("Canopy", "#1a7f37", "none"), "nats": ("NATS", "#0969da", "none"),
          "zenoh": ("zenoh", "#bc4c00", "5 5")}


def text(x: float, y: float, words: str, anchor: str = "start", colour: str = "#57606a") -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}" fill="{colour}">{words}</text>'


def y_of(share: float) -> float:
    return BOTTOM - share * (BOTTOM - TOP)


def draw_chart(runs: list[Figures]) -> str:
    """An SVG image of the medians. The runs must differ only in system, hosts and seed."""
    runs = [run for run in runs if run.get("share")]
    counts = sorted({run["hosts"] for run in runs})
    if len(counts) < 2:
        raise Failure("the chart needs shares for at least two numbers of hosts")
    shares: dict[str, dict[int, list[float]]] = defaultdict(lambda: defaultdict(list))
    for run in runs:
        shares[run["system"]][run["hosts"]].append(run["share"])
    x_of = {hosts: LEFT + 20 + (RIGHT - LEFT - 20) * math.log(hosts / counts[0],
                                                              counts[-1] / counts[0])
            for hosts in counts}
    parts = ['<svg xmlns="http://www.w3.org/2000/svg" width="690" height="340" '
             'font-family="sans-serif" font-size="13">',
             '<rect width="100%" height="100%" rx="6" fill="#fff"/>',
             '<text x="16" y="26" font-size="16" font-weight="bold" fill="#1f2328">'
             "Share of its link's rate that the slowest subscriber gets</text>",
             text(16, 45, f"One publisher, {runs[0]['rate']:g} Mbit/s links, "
                  f"{runs[0]['message_bytes']:,}-byte messages"),
             text((LEFT + RIGHT) / 2, BOTTOM + 40, "Hosts", "middle")]
    parts += [text(x, BOTTOM + 20, str(hosts), "middle") for hosts, x in x_of.items()]
    for percent in range(0, 101, 25):
        parts += [f'<path d="M{LEFT} {y_of(percent / 100)}H{RIGHT}" stroke="#d8dee4"/>',
                  text(LEFT - 8, y_of(percent / 100) + 4, f"{percent} %", "end")]
    lines = {system: [(x_of[hosts], statistics.median(values[hosts])) for hosts in sorted(values)]
             for system, values in shares.items()}
    label_y = math.inf
    for system, line in sorted(lines.items(), key=lambda each: round(each[1][-1][1], 1)):
        name, colour, dashes = STYLES.get(system, (system, "#57606a", "2 4"))
        points = " ".join(f"{x:.1f},{y_of(share):.1f}" for x, share in line)
        parts.append(f'<polyline points="{points}" fill="none" stroke="{colour}" '
                     f'stroke-width="2.5" stroke-dasharray="{dashes}"/>')
        parts += [f'<circle cx="{x:.1f}" cy="{y_of(share):.1f}" r="3.5" fill="{colour}">'
                  f"<title>{name}: {share:.2f}</title></circle>" for x, share in line]
        label_y = min(y_of(line[-1][1]) + 4, label_y - LABEL_HEIGHT)
        parts.append(text(RIGHT + 12, label_y, f"{name} {100 * line[-1][1]:.0f} %", colour=colour))
    return "\n".join([*parts, "</svg>\n"])
