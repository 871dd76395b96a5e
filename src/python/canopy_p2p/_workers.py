"""Tracks which thread or task has received each job of a subscription."""

from __future__ import annotations

import asyncio
import ctypes
import threading
import weakref
from collections import Counter, deque
from collections.abc import Callable
from typing import Any, Union

from ._library import Handle, lib, log, quick
from ._waiting import Readable
from .errors import Code, Error
from .message import Message

Worker = Union[threading.Thread, "asyncio.Task[Any]"]
ABANDONMENTS_MAX = 3


def current_worker() -> Worker:
    # The public functions raise in a thread without a loop, which takes longer than a quick job.
    loop = asyncio._get_running_loop()
    return (asyncio.current_task(loop) if loop else None) or threading.current_thread()


def _has_ended(worker: Worker) -> bool:
    return not worker.is_alive() if isinstance(worker, threading.Thread) else worker.done()


class RunningJobs:
    """The library hands back whatever is still unconfirmed when the subscription ends."""

    def __init__(self, subscription: Handle, readable: Readable) -> None:
        self.running: dict[Worker, list[Message]] = {}
        self.returned: deque[Message] = deque()  # for the next worker that asks
        # They got their job from a loop. An exception may have ended that loop, and been caught,
        # so only asking for the next job finishes it.
        self._looping: weakref.WeakSet[Worker] = weakref.WeakSet()
        self._watched: weakref.WeakSet[Worker] = weakref.WeakSet()
        self._abandonments: Counter[int] = Counter()  # by the job's number
        self._subscription = subscription
        self._readable = readable

    def start(self, worker: Worker, job: Message, in_loop: bool) -> None:
        (self._looping.add if in_loop else self._looping.discard)(worker)
        self.running.setdefault(worker, []).append(job)
        if not isinstance(worker, threading.Thread) and worker not in self._watched:
            self._watched.add(worker)
            readable = self._readable  # the task must not keep the subscription
            worker.add_done_callback(lambda _: readable.wake_all())

    def finish(self, worker: Worker) -> None:
        for job in self.running.pop(worker, ()):
            self.confirm(job)

    def confirm(self, job: Message) -> int:
        number, job._job = job._job, 0
        if not number:
            return 0
        self._abandonments.pop(number, None)
        return int(quick.canopy_confirm(self._subscription.pointer, number))

    def retry(self, job: Message) -> None:
        for jobs in list(self.running.values()):
            if job in jobs:
                jobs.remove(job)
        if job not in self.returned:
            self.returned.append(job)
        self._readable.wake_all()

    def reclaim(self) -> None:
        """Returns the jobs of workers that have ended, since nobody can tell if they were done."""
        jobs = [job for worker in list(self.running) if _has_ended(worker)
                for job in self.running.pop(worker, ()) if job._job]
        if not jobs:
            return
        self.returned.extend(jobs)
        self._readable.wake_all()
        self._abandonments.update(job._job for job in jobs)
        problem = "the thread or task that received a job has ended without confirming it"
        if any(self._abandonments[job._job] % ABANDONMENTS_MAX == 0 for job in jobs):
            raise Error(f"{problem}, {ABANDONMENTS_MAX} times: subscribe with confirm=True, and "
                        "call confirm(job)", Code.UNCONFIRMED)
        log.warning("%s, so the job runs again", problem)

    def prepare_leaving(self, finished: Worker | None) -> Callable[[], object]:
        """Returns the call that unsubscribes, which may wait for the results of jobs."""
        jobs = self.running.pop(finished, []) if finished and finished not in self._looping else []
        done = (ctypes.c_uint64 * len(jobs))(*(job._job for job in jobs))
        return lambda: lib.canopy_confirm_and_unsubscribe(self._subscription.pointer, done,
                                                          len(done))
