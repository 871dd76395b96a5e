"""The table of docs/failures.md, against which simulated and real failures are checked."""

import json
import math
import subprocess
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from harness.errors import Failure
from harness.paths import SOURCE

PAGE = SOURCE / "docs/failures.md"
SEEDS = (1, 2, 3)
UNNOTICED_DELAY_S = 0.25
DELAY_MARGIN_S = 0.3

# The subscribers of `canopy-sim failures`.
COLUMNS = {"plain": "Best-effort", "bridge": "Bridge", "ordered": "Ordered", "durable": "Durable",
           "no-positions": "No positions", "pattern": "Pattern", "queue": "Queue group",
           "responder": "Responder", "last": "`--last`"}
# With the fields of an outcome that show them. A loss implies its report.
EFFECTS = {"loss": "lost", "report": "reports", "disorder": "reordered", "repeat": "repeated"}
PEERS = {"bystander": "Bystander", "other-subscriber": "Another subscriber's",
         "forwarder": "Forwarder", "root": "Root", "publisher": "Publisher's",
         "subscriber": "Subscriber's"}
PLANNED = ("Any other than the subscriber's", "stops or arrives")
EVENTS = {
    "bystander": {"fails in any way": "kill pause cut"},
    "other-subscriber": {"is killed": "kill", "is silent for 2 s": "pause-2 cut-2",
                         "is silent for longer": "pause cut"},
    "forwarder": {"is killed": "kill", "hangs for 2 s": "pause-2", "hangs for longer": "pause",
                  "is cut off": "cut"},
    "root": {"is killed": "kill", "is silent for 2 s": "pause-2 cut-2",
             "is silent for longer": "pause cut"},
    "publisher": {"is killed": "kill", "hangs for 2 s": "pause-2", "hangs for longer": "pause",
                  "is cut off for 2 s": "cut-2", "is cut off for 5 s": "cut-5",
                  "is cut off for 20 s": "cut"},
    "subscriber": {"restarts": "stop rolling-restart", "is killed": "kill",
                   "hangs for 2 s": "pause-2", "hangs for 5 s": "pause-5",
                   "hangs for 20 s": "pause", "is cut off for 2 s": "cut-2",
                   "is cut off for 5 s": "cut-5", "is cut off for 20 s": "cut"},
}
ROWS = [PLANNED, *((PEERS[peer], label) for peer, labels in EVENTS.items() for label in labels)]

Outcome = dict[str, Any]  # a line of `canopy-sim failures --json`
Place = tuple[tuple[str, str], str]  # a row and a column


@dataclass(frozen=True)
class Cell:
    effects: frozenset[str] = frozenset()
    delay_s: int = 0

    @staticmethod
    def parse(text: str) -> "Cell":
        parts = [part for part in text.split(", ") if part != "–"]
        return Cell(frozenset(part for part in parts if not part.endswith(" s")),
                    sum(int(part[:-2]) for part in parts if part.endswith(" s")))

    def text(self) -> str:
        parts = [effect for effect in EFFECTS if effect in self.effects
                 and not (effect == "report" and "loss" in self.effects)]
        return ", ".join(parts + [f"{self.delay_s} s"] * bool(self.delay_s)) or "–"

    def violations(self, outcome: Outcome) -> Iterator[str]:
        allowed = self.effects | ({"report"} if "loss" in self.effects else set())
        yield from sorted(effects_of(outcome) - allowed)
        if outcome["lost"] and not outcome["reports"]:
            yield "a loss without a report"
        if outcome.get("failed"):
            yield "a publish failed on a healthy daemon"
        if outcome.get("longest_delay_seconds", 0) > max(self.delay_s, UNNOTICED_DELAY_S):
            yield f"a delay of {outcome['longest_delay_seconds']} s"


def effects_of(outcome: Outcome) -> frozenset[str]:
    return frozenset(effect for effect, field in EFFECTS.items() if outcome[field])


def place_of(outcome: Outcome) -> Place:
    peer, event = outcome["peer"], outcome["event"]
    for label, events in EVENTS[peer].items():
        if {event, f"{event}-{outcome['seconds']:.0f}"} & set(events.split()):
            return (PEERS[peer], label), outcome["subscriber"]
    if event not in ("stop", "new-root", "rolling-restart"):
        raise Failure(f"the table has no row for {event} at {peer}")
    return PLANNED, outcome["subscriber"]


def table_lines() -> list[str]:
    return [line for line in PAGE.read_text().splitlines()
            if line.count("|") == len(COLUMNS) + 3]


def read_table() -> dict[Place, Cell]:
    rows = [[cell.strip() for cell in line.split("|")[1:-1]] for line in table_lines()]
    if rows[0][2:] != list(COLUMNS.values()) or [tuple(row[:2]) for row in rows[2:]] != ROWS:
        raise Failure(f"the table in {PAGE} has other rows or columns than the checked one")
    return {((peer, event), column): Cell.parse(text)
            for peer, event, *cells in rows[2:] for column, text in zip(COLUMNS, cells)}


def summarize(outcomes: Iterable[Outcome]) -> dict[Place, Cell]:
    table: dict[Place, Cell] = {}
    for outcome in outcomes:
        cell = table.get(place_of(outcome), Cell())
        delay = outcome["longest_delay_seconds"]
        bound = math.ceil(delay + DELAY_MARGIN_S) if delay > UNNOTICED_DELAY_S else 0
        table[place_of(outcome)] = Cell(cell.effects | effects_of(outcome),
                                        max(cell.delay_s, bound))
    return table


def write_table(table: dict[Place, Cell]) -> None:
    rows = [["Daemon", "Event", *COLUMNS.values()],
            *([*row, *(table[row, column].text() for column in COLUMNS)] for row in ROWS)]
    lines = ["| " + " | ".join(row) + " |" for row in rows]
    lines.insert(1, "|---" * len(rows[0]) + "|")
    PAGE.write_text(PAGE.read_text().replace("\n".join(table_lines()), "\n".join(lines)))


def simulate(programs: Path, *options: str) -> list[Outcome]:
    result = subprocess.run([str(programs / "canopy-sim"), "failures", "--json", *options],
                            capture_output=True, text=True, check=False)
    if result.returncode != 0:
        raise Failure(f"canopy-sim failures {' '.join(options)}: {result.stderr}")
    return [json.loads(line) for line in result.stdout.splitlines()]


def simulate_all(programs: Path) -> list[Outcome]:
    runs = [("--seed", str(seed), "--only", column) for seed in SEEDS for column in COLUMNS]
    with ThreadPoolExecutor(2) as pool:
        return [outcome for part in pool.map(lambda run: simulate(programs, *run), runs)
                for outcome in part]
