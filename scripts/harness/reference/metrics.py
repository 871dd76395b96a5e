"""The metrics, from their declarations in the sources (src/base/text/counter_info.hpp)."""

import itertools
import re
from collections.abc import Iterator
from typing import NamedTuple

from harness.paths import SOURCE
from harness.reference.markdown import Blocks, table
from harness.reference.stable_metrics import STABLE, STABLE_SECTIONS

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


def stable_part(metrics: list[Metric]) -> Blocks:
    by_name = {each.name: each for each in metrics}
    if missing := STABLE - by_name.keys():
        raise LookupError(f"stable metrics are no longer declared: {', '.join(sorted(missing))}")
    yield "## Stable metrics"
    for title, names in STABLE_SECTIONS.items():
        yield f"### {title}"
        yield table(["Metric", "Type", "Meaning", "Short name", "Check"],
                    ([f"`{each.name}`", each.kind, each.meaning,
                      each.counter and f"`{each.counter}`", each.check]
                     for each in (by_name[name] for name in names)))


def diagnostic_part(metrics: list[Metric]) -> Blocks:
    yield "## Diagnostics"
    yield ("**Any release may rename, change or remove these.** Where a table gives no type, a "
           "metric that does not end in `_total`\nis a gauge.")
    yield "### State and traffic"
    yield table(["Metric", "Type", "Meaning"],
                ([f"`{each.name}`", each.kind, each.meaning] for each in metrics
                 if not each.counter))
    for prefix, group in itertools.groupby(metrics, lambda each: each.counter.partition(".")[0]):
        if prefix:
            yield f"### {prefix}"
            yield table(["Short name", "Metric", "Meaning", "Check"],
                        ([f"`{each.counter}`", f"`{each.name}`", each.meaning, each.check]
                         for each in group))


def page() -> Blocks:
    yield (f"The {len(STABLE)} [stable metrics](#stable-metrics) keep their names, types and "
           "labels, so build alerts and dashboards on them.\nAll others are "
           "[diagnostics](#diagnostics), which help to investigate a problem. "
           "[Monitoring](../monitoring.md) says\nwhich metrics to watch. A daemon exports only "
           "those of the features that it runs.")
    yield ("`canopy status --counters` prints the metrics that have a short name. The column "
           "*Check* names the check of\n`canopy doctor` that warns when the counter rises.")
    metrics = sorted(declared(), key=lambda metric: (metric.counter.partition(".")[0], metric.name))
    yield from stable_part(metrics)
    yield from diagnostic_part([each for each in metrics if each.name not in STABLE])
