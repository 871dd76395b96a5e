"""The metrics, from their declarations in the sources (src/base/text/counter_info.hpp)."""

import itertools
import re
from collections.abc import Iterator
from typing import NamedTuple

from harness.paths import SOURCE
from harness.reference.markdown import Blocks, table

COUNTER = re.compile(r'\{"(\w+\.[\w.]+)",\s*"([^"]+\.)"'
                     r'(?:\}|,\s*as_gauge\(\s*"(\w+)"|,\s*warns\(\s*"(\w+)")')
SAMPLE = re.compile(r'\.(gauge|counter|histogram)\(\s*"(\w+)",\s*"([^"]+)"')


class Metric(NamedTuple):
    name: str
    kind: str
    meaning: str
    counter: str = ""  # its name in `canopy status --counters`
    check: str = ""  # the check of `canopy doctor` that warns of a rise


def declared() -> Iterator[Metric]:
    for path in (SOURCE / "src").rglob("*.[ch]pp"):
        text = re.sub(r"^ *//.*|\\$", "", path.read_text(encoding="utf-8"), flags=re.MULTILINE)
        text = re.sub(r'" *\n\s*"', "", text)  # joins adjacent literals
        for counter, meaning, gauge, check in COUNTER.findall(text):
            name = gauge or counter.replace(".", "_") + "_total"
            yield Metric(f"canopy_{name}", "gauge" if gauge else "counter", meaning, counter, check)
        for kind, name, meaning in SAMPLE.findall(text):
            yield Metric(f"canopy_{name}", kind, meaning)


def page() -> Blocks:
    yield ("[Monitoring](../monitoring.md) says which metrics to watch. A daemon exports only "
           "those of the features that it runs.")
    metrics = sorted(declared(), key=lambda metric: (metric.counter.partition(".")[0], metric.name))
    yield "## State and traffic"
    yield table(["Metric", "Type", "Meaning"],
                ([f"`{each.name}`", each.kind, each.meaning] for each in metrics
                 if not each.counter))
    yield "## Counters"
    yield ("`canopy status --counters` prints these under their short names. A metric that does "
           "not end in `_total` is a gauge.\nThe last column names the check of `canopy doctor` "
           "that warns when the counter rises.")
    for prefix, group in itertools.groupby(metrics, lambda each: each.counter.partition(".")[0]):
        if prefix:
            yield f"### {prefix}"
            yield table(["Short name", "Metric", "Meaning", "Check"],
                        ([f"`{each.counter}`", f"`{each.name}`", each.meaning, each.check]
                         for each in group))
