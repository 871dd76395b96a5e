"""Tracks which thread or task runs each job of a subscription, and confirms the finished jobs.

The end of a thread or task confirms nothing, because it may only have fetched the job for another.
Such a job is finished by a later receive, or by a clean close.
"""

from __future__ import annotations

import ctypes
import functools
import sys
import threading
import weakref
from collections import deque
from collections.abc import Callable
from typing import Any

from ._callers import Caller, calling_task
from ._library import Handle, lib, quick
from ._waiting import Readable
from .message import Message


class Worker:
    """A thread or task."""

    def __init__(self, task: Caller) -> None:
        self.sources: weakref.WeakSet[RunningJobs] = weakref.WeakSet()
        self._task = weakref.ref(task) if task else None

    def task(self) -> Caller:
        return self._task() if self._task else None

    def has_failed(self) -> bool:
        task: Any = self.task()
        if task and task.done():
            # Only a failed task has a stack. exception() would keep asyncio from logging it.
            return bool(task.cancelled() or task.get_stack(limit=1))
        return hasattr(task, "cancelling") and bool(task.cancelling())

    def end(self, failed: bool) -> None:
        task = self.task()
        returns_job = task is not None and not failed and isinstance(task.result(), Message)
        for jobs in list(self.sources):
            if failed or (self in jobs.looping and not returns_job):
                jobs.put_back(self)
            elif self in jobs.running:
                jobs.pass_on(self)


class _ThreadWatch:
    """It is destroyed when its thread ends."""

    def __init__(self) -> None:
        self.worker = Worker(None)
        weakref.finalize(self, self.worker.end, False).atexit = False
        # The application may have replaced the hook since the previous thread.
        if getattr(threading.excepthook, "func", None) is not _on_thread_failure:
            threading.excepthook = functools.partial(_on_thread_failure, threading.excepthook)


def _on_thread_failure(previous_hook: Callable[[Any], object], failure: Any) -> None:
    if watch := getattr(_thread, "watch", None):
        watch.worker.end(True)
    previous_hook(failure)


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


def end_worker(task: Caller) -> None:
    if worker := _tasks.pop(task, None):
        worker.end(worker.has_failed())


class RunningJobs:
    """The library hands back whatever is still unconfirmed when the subscription ends."""

    def __init__(self, subscription: Handle, readable: Readable, is_client: bool,
                 add_results: Callable[[Caller], None]) -> None:
        self.add_results = add_results
        self.running: dict[Worker, list[Message]] = {}
        self.returned: deque[Message] = deque()  # by failed workers, for the next one that asks
        # They got their job from a client's loop. An exception may have ended that loop, and been
        # caught, so only asking for the next job finishes it.
        self.looping: weakref.WeakSet[Worker] = weakref.WeakSet()
        self._subscription = subscription
        self._readable = readable
        self._anybody = Worker(None)  # it has the jobs of workers that have ended
        self._is_client = is_client
        self.is_holding = False  # the library keeps further such jobs unconfirmed

    def start(self, worker: Worker, job: Message, in_loop: bool) -> None:
        worker.sources.add(self)
        (self.looping.add if in_loop else self.looping.discard)(worker)
        self.running.setdefault(worker, []).append(job)

    def pass_on(self, worker: Worker) -> None:
        self.add_results(worker.task())
        self.running.setdefault(self._anybody, []).extend(self.running.pop(worker, ()))
        self._readable.wake_all()

    def make_room(self) -> None:
        """Call it before waiting, or the jobs of ended workers could fill a client's prefetch."""
        if self._is_client and self._anybody in self.running:
            self._hold(True)
            self.confirm(self._anybody)

    def finish(self, worker: Worker) -> None:
        """The worker asks for its next job."""
        task = worker.task() or calling_task()
        if worker not in self.running:
            self._note_ended_tasks()
            worker = self._anybody
        if worker in self.running:
            self.add_results(task)
            self.confirm(worker)
        if self.is_holding:
            self._hold(False)

    def _hold(self, holds: bool) -> None:
        self.is_holding = holds
        quick.canopy_hold_confirmations(self._subscription.pointer, holds)

    def _note_ended_tasks(self) -> None:
        """A task that awaits another may resume before that one's other callbacks have run."""
        for worker in list(self.running):
            if (task := worker.task()) and task.done():
                end_worker(task)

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

    def close(self) -> None:
        """For a subscription that nobody has closed."""
        self.prepare_close()()

    def prepare_close(self, *closers: Worker) -> Callable[[], object]:
        """Returns the call that unsubscribes, which may wait for results. The jobs of the closers
        and of ended workers are finished, unless an exception is being handled."""
        self._note_ended_tasks()
        is_clean = not sys.exc_info()[0]
        if closers:
            closers += (self._anybody,)
        if closers and is_clean and self.is_holding:
            self._hold(False)
        done = []
        for worker in list(self.running):
            # On a peer, any ordinary end finishes all jobs.
            is_done = is_clean and (worker in closers or not self._is_client)
            if is_done and worker not in self.looping and not worker.has_failed():
                self.add_results(worker.task() or calling_task())
                done += [job._job for job in self.running.pop(worker, ())]
        return lambda: lib.canopy_confirm_and_unsubscribe(
            self._subscription.pointer, (ctypes.c_uint64 * len(done))(*done), len(done))
