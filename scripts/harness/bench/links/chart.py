"""Draws the share of the link rate by the number of hosts, with one line for each system."""

import math
import statistics
from collections import defaultdict
from xml.etree import ElementTree

from harness.bench.rounds import Figures
from harness.errors import Failure

LEFT, RIGHT, TOP, BOTTOM = 64, 560, 68, 288
LABEL_HEIGHT = 17
HOSTS_Y = BOTTOM + 20
TITLES = {"canopy": "Canopy", "nats": "NATS"}
STYLES = {"Canopy": ("#1a7f37", "none"), "NATS": ("#0969da", "none"), "zenoh": ("#bc4c00", "5 5")}

Shares = dict[str, dict[int, float]]  # by the line's label and the number of hosts


def text(x: float, y: float, words: str, anchor: str = "start", colour: str = "#57606a") -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}" fill="{colour}">{words}</text>'


def y_of(share: float) -> float:
    return BOTTOM - share * (BOTTOM - TOP)


def caption(rate: float, message_bytes: int) -> str:
    return f"One publisher, {rate:g} Mbit/s links, {message_bytes:,}-byte messages"


def style_of(label: str) -> tuple[str, str]:
    system, _, names = label.partition(", ")
    colour, dashes = STYLES.get(system, ("#57606a", "2 4"))
    return colour, "8 4" if names else dashes


def median_shares(runs: list[Figures]) -> Shares:
    shares: dict[str, dict[int, list[float]]] = defaultdict(lambda: defaultdict(list))
    for run in runs:
        label = TITLES.get(run["system"], run["system"])
        if names := run.get("names"):
            label += f", {names} names" if names > 1 else ", paced"
        shares[label][run["hosts"]].append(run["share"])
    return {label: {hosts: statistics.median(values) for hosts, values in line.items()}
            for label, line in shares.items()}


def read_chart(image: str) -> Shares:
    """The points of an image that draw_chart() has made."""
    root = ElementTree.fromstring(image)
    hosts_at = {each.attrib["x"]: int(each.text or "") for each in root.findall("{*}text")
                if float(each.attrib["y"]) == HOSTS_Y}
    shares: Shares = {}
    for point in root.findall("{*}circle"):
        line = shares.setdefault((point[0].text or "").partition(":")[0], {})
        line[hosts_at[point.attrib["cx"]]] = (BOTTOM - float(point.attrib["cy"])) / (BOTTOM - TOP)
    return shares


def draw_chart(runs: list[Figures], earlier: str = "") -> str:
    """An SVG image of the medians, and of the other lines of an earlier image.

    The runs must differ only in system, names, hosts and seed.
    """
    runs = [run for run in runs if run.get("share") is not None]
    if len({run["hosts"] for run in runs}) < 2:
        raise Failure("the chart needs shares for at least two numbers of hosts")
    shares = (read_chart(earlier) if earlier else {}) | median_shares(runs)
    counts = sorted({hosts for line in shares.values() for hosts in line})
    x_of = {hosts: LEFT + 20 + (RIGHT - LEFT - 20) * math.log(hosts / counts[0],
                                                              counts[-1] / counts[0])
            for hosts in counts}
    parts = ['<svg xmlns="http://www.w3.org/2000/svg" width="750" height="340" '
             'font-family="sans-serif" font-size="13">',
             '<rect width="100%" height="100%" rx="6" fill="#fff"/>',
             '<text x="16" y="26" font-size="16" font-weight="bold" fill="#1f2328">'
             "Share of its link's rate that the slowest subscriber gets</text>",
             text(16, 45, caption(runs[0]["rate"], runs[0]["message_bytes"])),
             text((LEFT + RIGHT) / 2, BOTTOM + 40, "Hosts", "middle")]
    parts += [text(x, HOSTS_Y, str(hosts), "middle") for hosts, x in x_of.items()]
    for percent in range(0, 101, 25):
        parts += [f'<path d="M{LEFT} {y_of(percent / 100)}H{RIGHT}" stroke="#d8dee4"/>',
                  text(LEFT - 8, y_of(percent / 100) + 4, f"{percent} %", "end")]
    lines = {name: [(x_of[hosts], values[hosts]) for hosts in sorted(values)]
             for name, values in shares.items()}
    label_y = math.inf
    for name, line in sorted(lines.items(), key=lambda each: round(each[1][-1][1], 2)):
        colour, dashes = style_of(name)
        points = " ".join(f"{x:.1f},{y_of(share):.1f}" for x, share in line)
        parts.append(f'<polyline points="{points}" fill="none" stroke="{colour}" '
                     f'stroke-width="2.5" stroke-dasharray="{dashes}"/>')
        parts += [f'<circle cx="{x:.1f}" cy="{y_of(share):.1f}" r="3.5" fill="{colour}">'
                  f"<title>{name}: {share:.2f}</title></circle>" for x, share in line]
        label_y = min(y_of(line[-1][1]) + 4, label_y - LABEL_HEIGHT)
        parts.append(text(RIGHT + 12, label_y, f"{name} {100 * line[-1][1]:.0f} %", colour=colour))
    return "\n".join([*parts, "</svg>\n"])
