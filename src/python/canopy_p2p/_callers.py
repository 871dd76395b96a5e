"""Finds the asyncio task on whose behalf a method runs."""

from __future__ import annotations

import asyncio
import functools
import gc
import sys
import types
import weakref
from collections.abc import Callable
from contextvars import ContextVar
from typing import Any, Optional, TypeVar, cast

Method = TypeVar("Method", bound=Callable[..., Any])
Caller = Optional["asyncio.Task[Any]"]

STARTING_TASKS_MAX = 64
# The sets in which the versions of asyncio keep the tasks of all event loops.
TASK_REGISTRIES = ("_all_tasks", "_scheduled_tasks", "_eager_tasks")
_starters: ContextVar[tuple[weakref.ref[Any], ...]] = ContextVar("canopy_p2p_tasks", default=())


def calling_task() -> Caller:
    loop = asyncio._get_running_loop()
    task = asyncio.current_task(loop) if loop else None
    if task and not ((known := _starters.get()) and known[-1]() is task):
        _starters.set(tuple(map(weakref.ref, [*starting_tasks()[-STARTING_TASKS_MAX:], task])))
    return task


def starting_tasks() -> list[Any]:
    """The running tasks that had used this package when they started the current one."""
    return [task for reference in _starters.get() if (task := reference()) and not task.done()]


def running_tasks() -> list[Any]:
    """Those of all event loops, whereas `asyncio.all_tasks` needs to be given one."""
    found: list[Any] = []
    for name in TASK_REGISTRIES:
        registry: Any = getattr(asyncio.tasks, name, ())
        # Iterating over a WeakSet fails if another thread adds to it.
        members = list(getattr(registry, "data", registry))
        found += [each() if isinstance(each, weakref.ref) else each for each in members]
    if sys.version_info >= (3, 14):  # it lists its own tasks only in C
        referrers = gc.get_referrers(asyncio.Task, *asyncio.Task.__subclasses__())
        found += [each for each in referrers if issubclass(type(each), asyncio.Task)]
    return [task for task in found if task and not task.done()]


class _CallerMethod(functools.partial[Any]):
    """As a partial, it still passes `inspect.iscoroutinefunction`."""

    def __call__(self, /, *arguments: Any, **options: Any) -> Any:
        options["_caller"] = calling_task()
        return self.func(*arguments, **options)

    def __get__(self, instance: object, _: object = None) -> Any:
        return self.func if instance is None else types.MethodType(self, instance)


def with_caller(method: Method) -> Method:
    """Passes the task that calls a coroutine method as its `_caller`. The method cannot find that
    out itself, because `wait_for`, `gather` and `shield` run it in a task of their own."""
    return cast(Method, _CallerMethod(method))


class _BlockingMethod:
    def __init__(self, method: Callable[..., Any]) -> None:
        self._method = method

    def __get__(self, instance: Any, _: object = None) -> Any:
        if instance is None:
            return self._method
        bound = types.MethodType(self._method, instance)
        if not asyncio._get_running_loop() or not (task := calling_task()):
            return bound
        instance._expect(task)
        return functools.partial(self._call, bound, task)

    @staticmethod
    def _call(bound: Any, task: asyncio.Task[Any], /, *arguments: Any, **options: Any) -> Any:
        caller = calling_task() or (None if task.done() else task)
        return bound(*arguments, _caller=caller, **options)


def with_delegating_caller(method: Method) -> Method:
    """Passes the task that gives a blocking method to a thread, as `asyncio.to_thread` does, as its
    `_caller`. The object's `_expect` gets that task first, on its loop. A context variable would
    not do, because tasks inherit it, and what the thread sets does not reach the task."""
    return cast(Method, _BlockingMethod(method))
