"""The README's chart of the link's share by the number of hosts.

Its lines are streams as in `links`, and 200 names at 0.9 of the link as in `names`.
"""

import math
from argparse import ArgumentParser, Namespace
from collections import defaultdict
from dataclasses import replace

from harness.bench.benchmark import Benchmark, Case, Figures
from harness.bench.links.command import measure_streams
from harness.bench.links.names.measure import measure_names
from harness.bench.links.rows import Row
from harness.command import absolute
from harness.errors import Failure

LEFT, RIGHT, TOP, BOTTOM = 64, 560, 68, 288
LABEL_HEIGHT = 17
HOSTS_Y = BOTTOM + 20
# The label, the colour and the dashes of each system's line.
LINES = {"canopy": ("Canopy", "#1a7f37", "none"), "names": ("Canopy, 200 names", "#1a7f37", "8 4"),
         "nats": ("NATS", "#0969da", "none"), "zenoh": ("zenoh", "#bc4c00", "5 5")}
HOSTS = (2, 4, 8, 16, 32)
ROW = Row("chart", "One publisher, 20 Mbit/s links, 1,000-byte messages", rate=20)


def text(x: float, y: float, words: str, anchor: str = "start", colour: str = "#57606a") -> str:
    return f'<text x="{x:.1f}" y="{y:.1f}" text-anchor="{anchor}" fill="{colour}">{words}</text>'


def y_of(share: float) -> float:
    return BOTTOM - share * (BOTTOM - TOP)


def x_of(hosts: int) -> float:
    return LEFT + 20 + (RIGHT - LEFT - 20) * math.log(hosts / HOSTS[0], HOSTS[-1] / HOSTS[0])


def draw_chart(results: list[Figures]) -> str:
    """Returns an SVG image."""
    parts = ['<svg xmlns="http://www.w3.org/2000/svg" width="750" height="340" '
             'font-family="sans-serif" font-size="13">',
             '<rect width="100%" height="100%" rx="6" fill="#fff"/>',
             '<text x="16" y="26" font-size="16" font-weight="bold" fill="#1f2328">'
             "Share of its link's rate that the slowest subscriber gets</text>",
             text(16, 45, ROW.title),
             text((LEFT + RIGHT) / 2, BOTTOM + 40, "Hosts", "middle")]
    parts += [text(x_of(hosts), HOSTS_Y, str(hosts), "middle") for hosts in HOSTS]
    for percent in range(0, 101, 25):
        parts += [f'<path d="M{LEFT} {y_of(percent / 100)}H{RIGHT}" stroke="#d8dee4"/>',
                  text(LEFT - 8, y_of(percent / 100) + 4, f"{percent} %", "end")]
    lines = defaultdict(list)
    for result in sorted(results, key=lambda each: int(each["row"])):
        if result.get("share") is not None:
            lines[result["system"]].append((x_of(int(result["row"])), result["share"]))
    label_y = math.inf
    for system, line in sorted(lines.items(), key=lambda each: round(each[1][-1][1], 2)):
        name, colour, dashes = LINES[system]
        points = " ".join(f"{x:.1f},{y_of(share):.1f}" for x, share in line)
        parts.append(f'<polyline points="{points}" fill="none" stroke="{colour}" '
                     f'stroke-width="2.5" stroke-dasharray="{dashes}"/>')
        parts += [f'<circle cx="{x:.1f}" cy="{y_of(share):.1f}" r="3.5" fill="{colour}">'
                  f"<title>{name}: {share:.2f}</title></circle>" for x, share in line]
        label_y = min(y_of(line[-1][1]) + 4, label_y - LABEL_HEIGHT)
        parts.append(text(RIGHT + 12, label_y, f"{name} {100 * line[-1][1]:.0f} %", colour=colour))
    return "\n".join([*parts, "</svg>\n"])


def measure(case: Case) -> Figures:
    row = replace(ROW, hosts=int(case.row))
    if case.system == "names":
        return measure_names(replace(case, system="canopy"),
                             replace(row, workload="feed", names=200, load=0.9, seconds=12))
    return measure_streams(case, row)


def add_options(parser: ArgumentParser) -> None:
    parser.add_argument("--output", type=absolute, required=True, metavar="FILE",
                        help="the SVG file, which is written only if every run passes")


def check(options: Namespace) -> None:
    if not options.output.parent.is_dir() or options.baseline:
        raise Failure("the chart needs a file in an existing directory, and takes no --baseline")


def finish(options: Namespace, results: list[Figures]) -> None:
    options.output.write_text(draw_chart(results))


BENCHMARK = Benchmark(__doc__, {str(hosts): f"{hosts} hosts" for hosts in HOSTS}, measure,
                      add_options, systems=lambda row: list(LINES), uses_test_bed=True, check=check,
                      finish=finish)
