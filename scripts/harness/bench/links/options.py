"""The command line of scripts/bench-links."""

import argparse
import dataclasses
import re
import shlex
from pathlib import Path

from harness.bench.build import add_build_option
from harness.bench.links.chart import caption
from harness.bench.links.rows import COMPETITORS, ROOTS, ROWS, SYSTEMS, Row, root_candidates
from harness.command import between, list_of, make_parser

HOSTS_MAX = 250
CHART_HOSTS = (2, 4, 8, 16, 32)

FIGURES = """figures:
  root      the host that is the group's root; host 0 publishes
  share     payload rate at the slowest subscriber, from the first byte published to the last
            delivered, divided by the rate of the slowest kind of link (weak uplinks aside);
            with several groups, their sum
  copies    bytes sent by the busiest host, with headers, per byte of the stream; the copies
            entering a zone are counted in the same way
  lost      deliveries that were skipped, or had not come after 15 s without any delivery
  pending   deliveries that were outstanding when --drain ended
  evicted   how often a live peer was declared dead, from the peers' counters and logs
  p50, p99  latency of a quiet group of 100-byte messages from host 0 to all other hosts
  added     the p99 of that latency, after subtracting each subscriber's latency in the idle ring
  MiB       peak resident memory of the largest peer
  cores     processor use of the whole machine; near the number of cores, it limits the share
  of relay  in the cost rows, processor time per GB as a multiple of that of a bare TCP relay in
            the same round: of the members' busiest thread, and of all threads on host 0
  clean run every output equals the input, no process fails and no live peer is evicted
  back at speed
            time from the kill to the first delivery after which the slowest survivor receives,
            in each of the next two seconds, 75 % of its rate in the two seconds before the kill;
            with --detour, the longer of these times after the two changes
  replaced  time until all neighbours have evicted the silent peer and a route to one of its
            keys ends at another peer

figures of the paced rows, of which the first four leave out the warm-up:
  share     payload rate of the messages that reached their last subscriber during the feeding
            time, divided by the link's rate; it exceeds --load while a backlog shrinks
  mean      the same for each name's average subscriber
  p50, p99  time from a message's scheduled sending to each delivery
  uplink    bytes sent by the busiest host, with headers, divided by --rate
  reordered deliveries after a later one of the same publisher and name, or NATS connection
  unsent    messages that a slowed publisher had not sent when the feeding time ended

files in each run's directory under --logs, which is named after row, system, root and seed:
  host-N.log, host-N.status.json    each peer's log, and a daemon's final status and counters
  timeline.tsv                      for each second: bytes delivered so far to the slowest and
                                    the fastest subscriber, and bytes that each host sent
  result.json, during-N.log         all figures, and the output of each --during
  faults.txt, subscribers.tsv       in paced rows: the faulty deliveries, and each name's hosts;
                                    their timeline has the share, p99 and use of each uplink
"""


def host_numbers(text: str) -> tuple[int, ...]:
    return tuple(dict.fromkeys(map(between(int, 0, HOSTS_MAX - 1), text.split(","))))


def plain_name(text: str) -> str:
    if not re.fullmatch(r"\w[\w.-]{0,63}", text, re.ASCII) or text == "quiet":
        raise argparse.ArgumentTypeError("needs up to 64 letters, digits, '.', '_' or '-', "
                                         "and cannot be 'quiet'")
    return text


def add_row_options(parser: argparse.ArgumentParser) -> None:
    """Each of these replaces the field of Row that has the same name."""
    add = parser.add_argument_group("changes to the selected rows").add_argument
    for option, kind, low, high, text in [
        ("--hosts", int, 2, HOSTS_MAX, "hosts, including the publishers"),
        ("--rate", float, 0, 100_000, "Mbit/s of each host's link; 0 leaves it unshaped"),
        ("--message-bytes", int, 16, 1_000_000, "size of a message"),
        ("--seconds", float, 0.1, 3600, "feeding time; feeding ends sooner once a link would "
         "need this long for the stream"),
        ("--load", float, 0, 10, "publish at this share of the link; 0 means full speed"),
        ("--groups", int, 1, 2000, "busy groups; host N publishes to group N, and all others join"),
        ("--quiet-rate", float, 0, 50, "messages a second in the quiet group; 0 omits it"),
        ("--zones", int, 1, 8, "zones of consecutive hosts, with a link between each pair"),
        ("--zone-rate", float, 0.1, 100_000, "Mbit/s between zones that have no delay or loss"),
        ("--round-trip", float, 0, 2000, "ms between any two hosts, or between any two zones"),
        ("--detour", float, 0, 2000, "the round trip in the middle third of the feeding time"),
        ("--loss", float, 0, 50, "percent of the packets that are lost, in each direction"),
        ("--mtu", int, 576, 65_000, "bytes in a packet, in rows with delay or loss"),
        ("--members", int, 0, HOSTS_MAX, "only the last N hosts subscribe, or in a paced row N "
         "random ones to each name; 0 means the default"),
        ("--weak", int, 0, HOSTS_MAX, "give the last N hosts a tenth of the uplink"),
        ("--kill", int, 0, HOSTS_MAX, "after 40 %% of the feeding time, send SIGKILL to the N "
         "peers that have sent the most, except publishers, roots and gateways"),
        ("--busy-loops", int, 0, 64, "run all hosts on one core, beside N busy loops"),
    ]:
        add(option, type=between(kind, low, high), metavar="N", help=text)
    add("--delay", type=between(float, 0, 1000), metavar="MS", help="half of --round-trip")
    add("--unnamed-zones", action="store_true", default=None, help="give the peers no --zone")
    add("--tls", action="store_true", default=None, help="use TLS between the daemons")
    add("--congestion", type=plain_name, metavar="NAME",
        help="the only TCP congestion control that hosts may use, such as cubic or bbr")
    add("--mode", choices=("best-effort", "ordered", "durable"), help="mode of Canopy's groups")
    add("--gateways", type=host_numbers, metavar="N,N",
        help="in durable mode, the hosts whose daemons store groups, on tmpfs (default: 1)")


def add_paced_options(parser: argparse.ArgumentParser) -> None:
    add = parser.add_argument_group("changes to the paced rows").add_argument
    add("--names", type=between(int, 1, 10_000), metavar="N", help="number of names")
    add("--warm-up", type=between(float, 0, 3600), metavar="S",
        help="the part of --seconds that share, latency and uplink leave out (default: 6)")
    add("--connections", type=between(int, 1, 500), metavar="N",
        help="a publisher divides its names among this many connections (default: 1)")
    for option, text in [("--sparse", "in a mix, names may have less than a third of the hosts"),
                         ("--shared-names", "every publisher uses every name"),
                         ("--no-positions", "native clients join without positions")]:
        add(option, action="store_true", default=None, help=text)


def links_parser(description: str) -> argparse.ArgumentParser:
    rows = "".join(f"  {row.name:<13}{row.title}\n" for row in ROWS.values())
    parser = make_parser(description, epilog=f"rows:\n{rows}\n{FIGURES}")
    add_build_option(parser)
    add = parser.add_argument
    add("--rows", type=list_of([*ROWS, "all"]), default=["16-hosts"], metavar="A,B",
        help="rows from the list below, or all (default: 16-hosts)")
    add("--systems", type=list_of(SYSTEMS), default=["canopy", *COMPETITORS, "tcp"], metavar="A,B",
        help="any of canopy (daemons), embedded (nodes in one process per host; no quiet group), "
        "libnats (a daemon and a NATS client per host), nats (a server on host 0, and one in each "
        "distant zone), zenoh, and tcp (one connection over the longest path); the cost rows "
        "add relay; the paced rows have canopy, libnats, and nats with a server on every host "
        "(default: canopy, nats, zenoh and tcp)")
    add("--root", type=lambda text: text.split(","), default=["subscriber"], metavar="A,B",
        help="where the root is, with one run for each: subscriber (not a weak one; the default), "
        "publisher, weak, remote (in another zone than the publisher), any, or a host number")
    add("--seed", type=int, default=1, metavar="N",
        help="chooses among the hosts that --root allows, and draws a paced workload; each round "
        "adds 1 (default: 1)")
    add("--group", type=plain_name, metavar="NAME",
        help="name of the first busy group, which then decides its root")
    add("--rounds", type=between(int, 1, 1000), default=1, metavar="N",
        help="repetitions of each run (default: 1)")
    add("--drain", type=between(float, 0, 3600), default=30, metavar="S",
        help="cut a run off this long after the feeding time (default: 30)")
    add("--daemon-flags", type=shlex.split, default=[], metavar="TEXT",
        help="further options for canopyd, as in --daemon-flags='--log-level debug'")
    add("--during", action="append", default=[], metavar="COMMAND",
        help="shell command to run on host 0 after half of the feeding time, such as "
        "'canopy tree $GROUP'; host N's control socket is /run/host-N.sock; needs --logs; "
        "repeatable")
    add("--logs", type=Path, metavar="DIR", help="keep logs, counters and timelines in DIR")
    add("--chart", type=Path, metavar="FILE", help="run the rows with each of "
        f"{', '.join(map(str, CHART_HOSTS))} hosts, and draw the shares into this SVG file")
    add("--keep-lines", action="store_true",
        help="keep those lines of an existing --chart that are not measured again")
    add_row_options(parser)
    add_paced_options(parser)
    return parser


def chart_rows(parser: argparse.ArgumentParser, args: argparse.Namespace) -> list[Row]:
    if args.hosts or not args.chart.parent.is_dir():
        parser.error("--chart needs no --hosts, and a file in an existing directory")
    if (len({row.names or bool(row.workload) for row in args.rows}) < len(args.rows)
            or any(row.workload not in ("", "feed") for row in args.rows)):
        parser.error("--chart takes one row at full speed, and feeds of different numbers of names")
    first, *others = {caption(row.rate, row.message_bytes) for row in args.rows}
    if others:
        parser.error("the rows of a chart need the same --rate and --message-bytes")
    if args.keep_lines and not (args.chart.is_file() and first in args.chart.read_text()):
        parser.error("--keep-lines needs a chart with the same --rate and --message-bytes")
    return [dataclasses.replace(row, hosts=hosts,
                                name=(row.workload and f"{row.name}-") + f"{hosts}-hosts")
            for row in args.rows for hosts in CHART_HOSTS]


def parse_arguments(description: str) -> argparse.Namespace:
    """In the result, `rows` holds the Row objects with all changes applied."""
    parser = links_parser(description)
    args = parser.parse_args()
    if args.delay is not None:
        args.round_trip = 2 * args.delay
    changes = {field.name: value for field in dataclasses.fields(Row) if field.name != "systems"
               and (value := getattr(args, field.name, None)) is not None}
    args.rows = [dataclasses.replace(ROWS[name], **changes)
                 for name in (ROWS if "all" in args.rows else args.rows)]
    if args.chart:
        args.rows = chart_rows(parser, args)
    elif args.keep_lines:
        parser.error("--keep-lines needs --chart")
    for row in args.rows:
        if problem := row.problem():
            parser.error(f"row {row.name}: {problem}")
        for root in args.root:
            if not all(root_candidates(row, root, row.publisher_of(group))
                       for group in range(row.groups)):
                parser.error(f"row {row.name}: no host fits --root {root}; it takes a host number "
                             f"or one of {', '.join(ROOTS)}")
    if args.during and not args.logs:
        parser.error("--during needs --logs")
    return args
