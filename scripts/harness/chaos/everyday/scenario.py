"""Accounts for every message while an operator does everyday work on a cluster.

A seed chooses one to six daemons, a store, and pipelines from publishers through groups, topics and
bridges to readers. It then chooses operations, such as restarts, which run one at a time under
traffic. Each acknowledged message must reach each reader that was subscribed, unchanged, as often
and in the order that the manual promises. The product's counters must agree.

The exit status is 0 if all seeds pass, 1 if not, and 77 without root or network namespaces.
"""

import argparse
import json
import re
import subprocess
import sys
import tempfile
from multiprocessing.pool import ThreadPool
from pathlib import Path

from harness.chaos.everyday.experiment import STORES, Experiment
from harness.chaos.everyday.operations import OPERATIONS
from harness.chaos.everyday.payloads import WEIGHTS
from harness.chaos.everyday.testbed import find_library
from harness.chaos.frame import prepare_for_databases, remove, run_scenario, scenario_parser
from harness.clients.sqs import Json
from harness.cluster import network
from harness.command import COUNT, NOT_ALLOWED, between, parse_options, run_command, show
from harness.errors import Failure, NotAllowed

SEEDS_MAX = 100_000


def seeds(text: str) -> list[int]:
    found: list[int] = []
    for part in text.split(","):
        match = re.fullmatch(r"(\d{1,18})(?:-(\d{1,18}))?", part)
        more = range(int(match[1]), int(match[2] or match[1]) + 1) if match else range(0)
        if not 0 < len(more) <= SEEDS_MAX - len(found):
            raise argparse.ArgumentTypeError(f"give up to {SEEDS_MAX} seeds, as in 7, 1-100 or 3,8")
        found += more
    return found


def parse_arguments() -> argparse.Namespace:
    parser = scenario_parser("everyday", __doc__)
    add = parser.add_argument
    add("--seed", "--seeds", type=seeds, default=[1], metavar="SEEDS",
        help="a seed, a range such as 1-100, or a list such as 3,8 (1)")
    add("--jobs", type=COUNT, default=8, metavar="N", help="seeds that run at once (8)")
    add("--steps", type=COUNT, default=6, metavar="N", help="operations of each seed (6)")
    add("--operation", action="append", choices=OPERATIONS, metavar="NAME",
        help=f"choose only this operation (repeatable): {', '.join(OPERATIONS)}")
    add("--payload", action="append", choices=list(WEIGHTS), metavar="KIND",
        help=f"send only text and this kind (repeatable): {', '.join(WEIGHTS)}")
    add("--daemons", type=between(int, 1, 6), metavar="N", help="overrides the seed's choice")
    add("--store", choices=STORES, help="overrides the seed's choice")
    add("--minutes", type=between(int, 1, 600), metavar="N",
        help="only replace hosts, for this long, and check that the others' memory levels off")
    add("--canopyd", action="append", default=[], metavar="OPTION",
        help="extra daemon argument, as in --canopyd=--log-level=debug")
    add("--keep", action="store_true",
        help="keep the logs, data and ledger; of several seeds, only for those that fail")
    options = parse_options(parser, "canopyd", "canopy")
    if options.minutes and (options.operation or (options.daemons or 6) < 4):
        parser.error("--minutes needs at least four daemons, and takes no --operation")
    return options


def format_report(report: Json) -> str:
    lines = ["seed {seed} {verdict} in {seconds} s: daemons {daemons}, gateways {gateways}, "
             "{store}, acknowledged {acknowledged}, delivered {delivered}, excused {excused}"
             .format(verdict="passed" if report["passed"] else "FAILED", **report)]
    lines += [f"MiB of {name} in each quarter of {len(report['operations'])} replacements: {sizes}"
              for name, sizes in report["memory_mib"].items()]
    if not report["passed"]:
        lines += [f"{at:7.2f} s  {operation}" for at, operation in report["operations"]]
        lines += ["{kind}: {detail}".format(**each) for each in report["violations"]]
        lines += [f"kept in {report['folder']}"] if report["folder"] else []
    return "\n  ".join(lines)


def run_in_namespaces(options: argparse.Namespace) -> bool:
    prepare_for_databases(options.folder)
    tempfile.tempdir = str(options.folder)
    network.run("ip", "link", "set", "lo", "up")
    report = Experiment(options, options.seed[0]).run()
    show(options, report, format_report)
    return bool(report["passed"])


def run_as_child(seed: int) -> Json:
    """If this process ends first, the child gets SIGTERM and cleans up."""
    run = subprocess.run(["setpriv", "--pdeathsig", "TERM", sys.executable, *sys.orig_argv[1:],
                          "--seed", str(seed), "--json"], capture_output=True, text=True)
    if run.returncode == NOT_ALLOWED:
        raise NotAllowed(run.stderr.strip().partition("network: ")[2])
    if not run.stdout:
        raise Failure(f"seed {seed} ended without a report:\n{run.stderr}")
    return dict(json.loads(run.stdout))


def run_seeds(options: argparse.Namespace) -> bool:
    failed = []
    with ThreadPool(options.jobs) as pool:
        for report in pool.imap_unordered(run_as_child, options.seed):
            if not report["passed"]:
                failed.append(report["seed"])
            elif report["folder"]:
                remove(Path(report["folder"]))
                report["folder"] = None
            show(options, report, format_report)
    print(f"chaos: {len(options.seed) - len(failed)} of {len(options.seed)} seeds passed"
          + (f"; failed: {','.join(map(str, sorted(failed)))}" if failed else ""), file=sys.stderr)
    return not failed


def main() -> None:
    options = parse_arguments()
    if not network.is_inside() and not find_library(options.bin):
        print("chaos: running without Python clients, because libcanopy.so.1 is neither in "
              f"{options.bin.parent / 'lib'} nor named by CANOPY_LIBRARY", file=sys.stderr)
    if len(options.seed) > 1:
        run_command(lambda: run_seeds(options), "chaos")
    run_scenario(options, run_in_namespaces, needs_root=True)


if __name__ == "__main__":
    main()
