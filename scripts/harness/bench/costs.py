"""The processor time that each thread spends on a GB, in scripts/bench-files and bench-links."""

from collections import Counter
from collections.abc import Iterable
from statistics import mean

from harness.bench.rounds import Figures
from harness.process import Process

POOL_THREAD = "canopy-pool"


class ThreadTimes:
    """Counts from its creation. A process that ends must be sampled until it does."""

    def __init__(self, processes: Iterable[Process]) -> None:
        self.before = {each.name: each.thread_cpu_ns() for each in processes}
        self.latest: dict[str, dict[tuple[int, str], int]] = {}

    def sample(self, processes: Iterable[Process]) -> None:
        for each in processes:
            self.latest.setdefault(each.name, {}).update(each.thread_cpu_ns())

    def seconds(self, process: str) -> dict[str, float]:
        """By name. Threads of one name, such as those of the pool, are added up."""
        before = self.before.get(process, {})
        spent: Counter[str] = Counter()
        # A thread takes its name with its first job, and the later name replaces the earlier.
        threads = {number: (name, ns) for (number, name), ns in self.latest[process].items()}
        earlier = {number: ns for (number, _), ns in before.items()}
        for number, (name, ns) in threads.items():
            spent[name] += ns - earlier.get(number, 0)
        return {name: ns / 1e9 for name, ns in spent.items()}

    def per_gb(self, roles: dict[str, list[Process]], size: int) -> Figures:
        """Each role's figures are those of its busiest process. `total` is the mean of a host."""
        threads: dict[str, float] = {}
        for role, processes in roles.items():
            for process in processes:
                for name, seconds in self.seconds(process.name).items():
                    key = f"{role}.{name}"
                    threads[key] = max(threads.get(key, 0), seconds / size * 1e9)
        totals = {role: mean(sum(self.seconds(each.name).values()) for each in processes)
                  for role, processes in roles.items()}
        return {name: value for name, value in threads.items() if value >= 0.01} | {
            "busiest_thread": max(value for name, value in threads.items()
                                  if not name.endswith(POOL_THREAD)),
            **{f"{side}_total": sum(value for role, value in totals.items()
                                    if role.startswith(side))
               / size * 1e9 for side in ("sender", "member")}}
