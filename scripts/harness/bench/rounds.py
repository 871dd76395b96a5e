"""Repeats measurements, combines their figures and compares them with targets."""

from collections.abc import Callable, Iterable
from statistics import median
from typing import Any, TypeVar

Figures = dict[str, Any]
System = TypeVar("System")
Result = TypeVar("Result")


def take_turns(systems: Iterable[System], rounds: int, measure: Callable[[System], Result],
               reversing: bool = False) -> dict[System, list[Result]]:
    """Measures each system once per round, so that other load on the machine affects all alike.

    `reversing` reverses the order after each round, so that a steady drift favours none either.
    """
    order = list(systems)
    results: dict[System, list[Result]] = {system: [] for system in order}
    for _ in range(rounds):
        for system in order:
            results[system].append(measure(system))
        if reversing:
            order.reverse()
    return results


def medians(runs: list[Figures], names: Iterable[str] = ()) -> Figures:
    """The median of each of the named figures that the runs have, by default of all."""
    return {name: median(run[name] for run in runs) for name in names or runs[0] if name in runs[0]}


def median_run(runs: list[Figures], name: str) -> Figures:
    """The run that has the lower median of the named figure."""
    return sorted(runs, key=lambda run: run[name])[(len(runs) - 1) // 2]


def target(name: str, value: float | None, relation: str, bound: float, clean: bool) -> Figures:
    """The relation is >= or <=. A target counts as met only if the runs were clean."""
    within = value is not None and (value >= bound if relation == ">=" else value <= bound)
    return {"name": name, "value": value, "relation": relation, "bound": bound,
            "met": within and clean}
