"""Flushes the publishes of a caller, and of the tasks that await it or have started it."""

from __future__ import annotations

import ctypes
import time
from collections import deque

from ._callers import starting_tasks
from ._library import check, lib, quick
from ._pool_calls import Publisher
from ._publishers import Account, Failure, Publishers, error_of, returned_failure
from ._workers import has_jobs
from .errors import Code

POLL_S = 0.001


class Flush:
    """It covers what was published before it was made. If it is abandoned, the failures remain."""

    def __init__(self, publishers: Publishers, caller: Publisher) -> None:
        if publishers.node.is_inherited:  # this raises, whereas the lock might never be released
            check(quick.canopy_flush(publishers.node.pointer, None, 0, None))
        self._publishers, self._caller = publishers, caller
        self._mark = ctypes.c_uint64()
        self._found: list[Failure] = []
        with publishers.lock:
            own = self._own = publishers.account(caller) if caller else None
            self._awaiters = publishers.find_heirs(caller, own) if own else []
            self._merged = publishers.merged
            self._steps = deque((each, each.published, each.failure) if each else (None, 0, None)
                                for each in self._accounts())

    def _accounts(self) -> list[Account | None]:
        """None is this thread. Flushing one that has nothing unflushed covers the whole node."""
        publishers = self._publishers
        accounts: list[Account | None] = [*publishers.ownerless]
        if not self._caller:
            self._covers_all = not publishers.thread.is_unflushed
            return [*accounts, None]
        if publishers.thread.is_unflushed:
            accounts.append(None)
        mine = publishers.unflushed(self._caller)
        self._covers_all = not mine
        for task in dict.fromkeys(self._awaiters + starting_tasks()):
            if task is self._caller or not (theirs := publishers.unflushed(task)):
                continue
            # A worker that never sees the exception would confirm a job whose result has failed.
            if has_jobs(task) and task not in self._awaiters:
                self._covers_all = True
            else:
                accounts += theirs
        return [*accounts, *mine, *([self._own] if self._covers_all else [])]

    def attempt(self, wait_ms: int, is_last: bool = False) -> bool:
        """Returns whether it is complete. The last attempt raises instead of returning False."""
        end = time.monotonic() + wait_ms / 1000
        while self._steps:
            if self._steps[0][0] is self._own and wait_ms:
                is_done = self._step(max(int(1000 * (end - time.monotonic())), 1), is_last)
            else:
                with self._publishers.lock:  # other flushes may cover the same account
                    is_done = self._step(0, is_last)
            if is_done:
                self._steps.popleft()
            elif time.monotonic() + POLL_S >= end:
                return False
            else:
                time.sleep(POLL_S)
        with self._publishers.lock:
            self._report()
        return True

    def _step(self, wait_ms: int, is_last: bool) -> bool:
        account, published, failure_before = self._steps[0]
        if account and account.failure and account.failure is not failure_before:
            self._found.append(account.failure)  # another flush has taken it meanwhile
            self._steps[0] = account, published, account.failure
        is_for_node = self._covers_all and len(self._steps) == 1
        if account and account.flushed >= published and not is_for_node:
            return True
        if account:
            self._publishers.skip_repeated(account)
        handle, count = account.handle if account else self._publishers.node, ctypes.c_uint64()
        flush = (lib if wait_ms else quick).canopy_flush
        code = flush(handle.pointer, ctypes.byref(self._mark), wait_ms, ctypes.byref(count))
        if code and not count.value:
            if code != Code.TIMED_OUT or is_last:
                check(code)
            return False
        with self._publishers.lock:
            if code:
                self._found.append(returned_failure(code, count.value))
                self._publishers.record(self._found[-1], account)
            if account:
                account.flushed = max(account.flushed, published)
            else:
                self._publishers.thread.is_unflushed = False
        return True

    def _report(self) -> None:
        publishers = self._publishers
        publishers.ownerless = list(filter(Account.is_unflushed, publishers.ownerless))
        publishers.merged_and_flushed = max(publishers.merged_and_flushed, self._merged)
        publishers.distribute()
        found = [*(publishers.owed.pop(self._caller, ()) if self._caller else ()), *self._found]
        for task in self._awaiters:
            owed = publishers.owed.get(task, {})
            found += [each for each, is_told in owed.items() if not is_told]
            owed.update(dict.fromkeys(owed, True))
        found += [each for each in publishers.unreported if self._covers_all or each.is_for_all]
        if reported := set(found):
            publishers.unreported[:] = [one for one in publishers.unreported if one not in reported]
            raise error_of(found)
