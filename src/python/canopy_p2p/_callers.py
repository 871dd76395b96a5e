"""Finds the asyncio task on whose behalf a method runs."""

from __future__ import annotations

import asyncio
import functools
import types
from collections.abc import Callable
from typing import Any, Optional, TypeVar, cast

Method = TypeVar("Method", bound=Callable[..., Any])
Caller = Optional["asyncio.Task[Any]"]


def calling_task() -> Caller:
    try:
        return asyncio.current_task(asyncio.get_running_loop())  # this way it raises sooner
    except RuntimeError:  # this thread runs no event loop
        return None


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
        if not (task := calling_task()):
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
