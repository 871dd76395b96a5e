"""The frame of the benchmarks and chaos scenarios: options, progress, output and exit status."""

import argparse
import json
import math
import resource
import signal
import subprocess
import sys
from collections.abc import Callable, Collection
from pathlib import Path
from typing import Any, NoReturn

from harness.errors import Failure, NotAllowed, Stopped
from harness.paths import RELEASE_BIN

NOT_ALLOWED = 77  # ctest reports this status as a skipped test


def make_parser(description: str, **more: Any) -> argparse.ArgumentParser:
    """A parser with the options --bin and --json."""
    parser = argparse.ArgumentParser(description=description, conflict_handler="resolve",
                                     formatter_class=argparse.RawDescriptionHelpFormatter, **more)
    parser.add_argument("--bin", type=absolute, default=RELEASE_BIN, metavar="DIR",
                        help="the folder of the programs (build/release/bin)")
    parser.add_argument("--json", action="store_true", help="print JSON, one object a line")
    return parser


def parse_options(parser: argparse.ArgumentParser, *programs: str) -> argparse.Namespace:
    """Also checks that --bin has the programs."""
    options = parser.parse_args()
    for program in programs:
        if not (options.bin / program).exists():
            parser.error(f"{options.bin} has no {program}: build it, or name --bin")
    return options


def absolute(text: str) -> Path:
    return Path(text).resolve()


def between(kind: type, low: float, high: float = math.inf) -> Callable[[str], Any]:
    def number(text: str) -> Any:
        if not low <= (value := kind(text)) <= high:
            raise argparse.ArgumentTypeError(
                f"at least {low} is needed" if high == math.inf else f"must be {low} to {high}")
        return value

    return number


def positive(text: str) -> float:
    if not 0 < (value := float(text)) < math.inf:
        raise argparse.ArgumentTypeError("must be positive")
    return value


COUNT = between(int, 1)


def list_of(choices: Collection[str]) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        for name in text.split(","):
            if name not in choices:
                raise argparse.ArgumentTypeError(f"{name!r} is not one of {', '.join(choices)}")
        return text.split(",")

    return parse


def say(progress: str) -> None:
    """Replaces the line of progress, if standard error is a terminal."""
    if sys.stderr.isatty():
        print(f"\r{progress}\033[K", end="", file=sys.stderr, flush=True)


def show(options: argparse.Namespace, result: Any, as_text: Callable[[Any], str]) -> None:
    say("")
    print(json.dumps(result) if options.json else as_text(result), flush=True)


def raise_file_limit() -> None:
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))


def stop_on(*signals: int) -> None:
    """Makes the signals raise Stopped, so that the program cleans up."""
    def stop(number: int, _: object) -> None:
        raise Stopped(number)

    for number in signals:
        signal.signal(number, stop)


def run_command(main: Callable[[], bool], name: str = "") -> NoReturn:
    """Exits with 0 if `main` returns true, and with 1 if it returns false or fails.

    After a signal, the status is 128 plus the signal's number.
    """
    stop_on(signal.SIGTERM)
    try:
        sys.exit(0 if main() else 1)
    except (Failure, OSError, subprocess.SubprocessError) as error:
        status, problem = 1, str(error)
    except NotAllowed as error:
        status, problem = NOT_ALLOWED, f"skipped, cannot build the network: {error}"
    except KeyboardInterrupt as error:
        number = error.args[0] if isinstance(error, Stopped) else signal.SIGINT
        status, problem = 128 + number, "interrupted"
    say("")
    print(f"{name or Path(sys.argv[0]).name}: {problem}", file=sys.stderr)
    sys.exit(status)
