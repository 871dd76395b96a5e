"""Tracks which thread or task runs each job of a subscription, and confirms the finished jobs."""

from __future__ import annotations

import ctypes
import sys
import threading
import weakref
from collections import deque
from collections.abc import Callable
from typing import Any

from ._callers import Caller
from ._library import Handle, lib, quick
from ._pool_calls import Publisher, publishing_task
from ._waiting import Readable
from .message import Message

POOL_MODULES = ("concurrent.futures.thread", "multiprocessing.pool")


class Worker:
    """A thread or task. When it ends, its jobs are confirmed, unless it has failed."""

    def __init__(self, task: Caller) -> None:
        self.sources: weakref.WeakSet[RunningJobs] = weakref.WeakSet()
        self._task = weakref.ref(task) if task else None

    def task(self) -> Caller:
        return self._task() if self._task else None

    def has_failed(self) -> bool:
        task: Any = self.task()
        if task and task.done():
            # Calling exception() would keep asyncio from logging one that nobody retrieves.
            return bool(task.cancelled() or getattr(task, "_exception", None))
        return hasattr(task, "cancelling") and bool(task.cancelling())

    def end(self, failed: bool, may_have_failed: bool = False) -> None:
        for jobs in list(self.sources):
            if failed or (may_have_failed and jobs.is_client):
                jobs.put_back(self)
            elif isinstance(getattr(self.task(), "_result", None), Message):
                jobs.pass_on(self)
            elif self in jobs.looping:
                jobs.put_back(self)
            elif self in jobs.running:
                jobs.add_results(self.task())
                jobs.confirm(self)


class _ThreadWatch:
    """It is destroyed when its thread ends."""

    def __init__(self) -> None:
        worker = self.worker = Worker(None)
        thread: Any = threading.current_thread()
        # A pool catches the exceptions of what it runs, so its threads always end normally.
        is_pooled = getattr(getattr(thread, "_target", None), "__module__", None) in POOL_MODULES
        weakref.finalize(self, worker.end, False, is_pooled).atexit = False
        # The public hook, threading.excepthook, belongs to the application, which may replace it.
        report: Any = getattr(thread, "_invoke_excepthook", None)
        if report:
            def on_exception(*arguments: object) -> None:
                worker.end(True)
                report(*arguments)

            thread._invoke_excepthook = on_exception


_thread = threading.local()
_tasks: weakref.WeakKeyDictionary[Any, Worker] = weakref.WeakKeyDictionary()


def worker_of(task: Caller) -> Worker:
    """Without a task, it is this thread. The first call for a task must be on its loop."""
    if task is None:
        if not hasattr(_thread, "watch"):
            _thread.watch = _ThreadWatch()
        watch: _ThreadWatch = _thread.watch
        return watch.worker
    if task not in _tasks:
        _tasks[task] = Worker(task)
        task.add_done_callback(end_worker)
    return _tasks[task]


def has_jobs(task: Caller) -> bool:
    return bool((worker := _tasks.get(task)) and worker.sources)


def end_worker(task: Caller) -> None:
    if worker := _tasks.pop(task, None):
        worker.end(worker.has_failed())


class RunningJobs:
    """The library hands back whatever is still unconfirmed when the subscription ends."""

    def __init__(self, subscription: Handle, readable: Readable, is_client: bool,
                 add_results: Callable[[Publisher], None]) -> None:
        self.add_results = add_results
        self.running: dict[Worker, list[Message]] = {}
        self.returned: deque[Message] = deque()  # by failed workers, for the next one that asks
        # They got their job from a client's loop. An exception may have ended that loop, and been
        # caught, so only asking for the next job finishes it.
        self.looping: weakref.WeakSet[Worker] = weakref.WeakSet()
        self._subscription = subscription
        self._readable = readable
        self._anybody = Worker(None)
        self.is_client = is_client

    def start(self, worker: Worker, job: Message, in_loop: bool) -> None:
        worker.sources.add(self)
        (self.looping.add if in_loop else self.looping.discard)(worker)
        self.running.setdefault(worker, []).append(job)

    def pass_on(self, worker: Worker) -> None:
        """The task has returned its job, which runs until anybody asks for the next."""
        self.running.setdefault(self._anybody, []).extend(self.running.pop(worker, ()))

    def finish(self, worker: Worker) -> None:
        """The worker asks for its next job."""
        if worker in self.running or self._anybody in self.running:
            self.add_results(worker.task() or publishing_task())
        self.confirm(worker)
        self.confirm(self._anybody)

    def confirm(self, worker: Worker) -> None:
        for job in self.running.pop(worker, ()):
            quick.canopy_confirm(self._subscription.pointer, job._job)
            job._job = 0

    def put_back(self, worker: Worker) -> None:
        self.returned.extend([job for job in self.running.pop(worker, ()) if job._job])
        self._readable.wake_all()

    def retry(self, job: Message) -> None:
        for jobs in list(self.running.values()):
            if job in jobs:
                jobs.remove(job)
        if job not in self.returned:
            self.returned.append(job)
        self._readable.wake_all()

    def close(self, *closers: Worker) -> None:
        """Unsubscribes. The closers' jobs are finished, unless an exception is being handled."""
        done = []
        if closers:
            closers += (self._anybody,)
        for worker in list(self.running):
            if worker in self.looping:
                continue
            task = worker.task()
            # Released programs, which are peers, expect any ordinary end to finish all jobs.
            is_done = not sys.exc_info()[0] and (worker in closers or not self.is_client)
            if (is_done or (task and task.done())) and not worker.has_failed():
                self.add_results(task or publishing_task())
                done += [job._job for job in self.running.pop(worker, ())]
        lib.canopy_confirm_and_unsubscribe(self._subscription.pointer,
                                           (ctypes.c_uint64 * len(done))(*done), len(done))
