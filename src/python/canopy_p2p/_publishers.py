"""Tracks which task is responsible for which publishes, and which failures it has yet to learn of.

When a task ends, its unflushed publishes pass to the task that awaits it. If there is none, every
flush covers them, and every running task learns of their failure. The same holds for a helper,
which is a thread that has ended or has never flushed.
"""

from __future__ import annotations

import asyncio
import ctypes
import functools
import threading
import weakref
from collections import deque
from dataclasses import dataclass
from typing import Any

from ._awaiters import awaiters
from ._callers import running_tasks
from ._library import Handle, failure as library_failure, quick
from ._pool_calls import Publisher, other_pool_calls
from ._workers import end_worker
from .errors import Error, error_for

# Beyond this, a task's inherited accounts have no owner, and the library merges ownerless ones.
ACCOUNTS_MAX = 1024
# For each task. Further failures are only missing from the count that it is told.
FAILURES_MAX = 1024


@dataclass(eq=False)
class Failure:
    """The failed publishes that one call of the library has returned."""

    code: int
    count: int
    first: str
    is_for_all: bool = False
    of_helpers: Failure | None = None  # a part of this one, which is also owed on its own


def returned_failure(code: int, count: int) -> Failure:
    """Call it on the thread whose call has returned these."""
    return Failure(code, count, str(library_failure(code)).split("; the first: ", 1)[-1])


def _take_repeated(handle: Handle) -> Failure | None:
    count = ctypes.c_uint64()
    code = quick.canopy_take_repeated_failures(handle.pointer, ctypes.byref(count))
    return returned_failure(code, count.value) if count.value else None


def error_of(failures: list[Failure]) -> Error:
    distinct = set(failures).difference(failure.of_helpers for failure in failures)
    count = sum(failure.count for failure in distinct)
    subject = "1 publish has" if count == 1 else f"{count} publishes have"
    error = error_for(failures[0].code, f"{subject} failed; the first: {failures[0].first}")
    vars(error)["_failures"] = failures
    return error


class Account:
    """The publishes of one task. The library tells them apart by the handle."""

    def __init__(self, handle: Handle, task: Any, failure_before: Failure | None) -> None:
        self.handle = handle
        self.owner: weakref.ref[Any] | None = weakref.ref(task)
        self.published = self.flushed = 0
        self.failure: Failure | None = None  # the latest
        self.failure_before = failure_before  # the node's latest when the account was opened
        self.inherited: list[Account] = []
        self.heirs: list[weakref.ref[Any]] = []  # an ended task no longer knows who awaited it

    def is_unflushed(self) -> bool:
        return self.flushed < self.published


class ThreadState(threading.local):
    is_unflushed = False  # it has published outside tasks


class Publishers:
    """Outside tasks, the node's own handle is used, with which the library tells threads apart."""

    def __init__(self, node: Handle) -> None:
        self.node = node
        self.lock = threading.RLock()
        self.thread = ThreadState()
        self.ownerless: list[Account] = []
        self.merged = self.merged_and_flushed = 0  # counts of accounts
        self.unreported: list[Failure] = []
        # The value is true once a task that this one awaits has been told.
        self.owed: weakref.WeakKeyDictionary[Any, dict[Failure, bool]] = weakref.WeakKeyDictionary()
        self._accounts: weakref.WeakKeyDictionary[Any, Account] = weakref.WeakKeyDictionary()
        self._pool_calls: set[Any] = set()
        self._latest_failure: Failure | None = None
        self._for_all: deque[Failure] = deque(maxlen=FAILURES_MAX)  # until `distribute`
        self._observer = node  # the handle that learns of all failures of helpers

    def start(self) -> None:
        """Call it when the node has been opened."""
        self._observer = self._open_handle()

    def _open_handle(self) -> Handle:
        handle = Handle(quick.canopy_node_free)
        if quick.canopy_publisher_open(self.node.pointer, handle.place):
            return self.node  # it is closed, as the next call will say
        return handle

    def of(self, task: Publisher) -> Handle:
        return self.node if task is None else self.account(task).handle

    def account(self, task: Any) -> Account:
        if account := self._accounts.get(task):
            return account
        account = Account(self._open_handle(), task, self._latest_failure)
        if task.done():
            return account
        account = self._accounts.setdefault(task, account)
        if not asyncio.isfuture(task):
            self._pool_calls.add(task)
        self.find_heirs(task, account)
        task.add_done_callback(functools.partial(self._forget, weakref.ref(self)))
        return account

    @staticmethod
    def find_heirs(task: Any, account: Account) -> list[Any]:
        heirs = awaiters(task)
        account.heirs = [weakref.ref(heir) for heir in heirs]
        return heirs

    def note_publish(self, task: Any, account: Account) -> None:
        account.published += 1
        if task.done():
            with self.lock:
                self._pass_on(account, None)

    def unflushed(self, task: Any) -> list[Account]:
        if not (own := self._accounts.get(task)):
            return []
        own.inherited = list(filter(Account.is_unflushed, own.inherited))
        return own.inherited + ([own] if own.is_unflushed() else [])

    def record(self, failure: Failure, account: Account | None) -> None:
        """Without an account, it is a thread's."""
        self._latest_failure = failure
        failure.of_helpers = self._observe_helpers()
        if len(self.unreported) < FAILURES_MAX:
            self.unreported.append(failure)
        if account:
            account.failure = failure
            self._owe(failure, account.owner() if account.owner else None)
        if self.merged_and_flushed < self.merged:
            self._owe(failure, None)

    @staticmethod
    def skip_repeated(account: Account) -> None:
        """Call it before flushing an account, because tasks get these from `distribute`."""
        _take_repeated(account.handle)

    def distribute(self) -> None:
        """Owes the failures without an owner to every running task, even if it has never used the
        node. Call it before a flush reads `owed`."""
        self._observe_helpers()
        if not self._for_all:
            return
        failures = list(self._for_all)
        with_accounts = [task for reference in self._accounts.keyrefs() if (task := reference())]
        for task in {*running_tasks(), *other_pool_calls(), *with_accounts}:
            self._add_owed(task, failures)
        self._for_all.clear()

    def check_closed(self, task: Publisher) -> None:
        """Raises the failures that the library no longer has, as after a cancelled flush."""
        owed = self.owed.pop(task, {}) if task else {}
        failures = [each for each, is_told in owed.items() if not (is_told or each.is_for_all)]
        failures += self.unreported
        self.unreported.clear()
        if failures:
            raise error_of(failures)

    def add_results(self, subscription: Handle, task: Publisher) -> None:
        """Call it before a task finishes a job. The library finds the results of a thread."""
        if task and (account := self._accounts.get(task)):
            quick.canopy_add_results(subscription.pointer, account.handle.pointer)

    def forget_ended(self, only_in_pools: bool = False) -> None:
        """A task that awaits another resumes before the callback above has run."""
        tasks = [] if only_in_pools else [reference() for reference in self._accounts.keyrefs()]
        for task in [*self._pool_calls, *tasks]:
            if task and task.done():
                self._drop(task)

    def _observe_helpers(self) -> Failure | None:
        if failure := _take_repeated(self._observer):
            self._owe(failure, None)
        return failure

    def _owe(self, failure: Failure, task: Any) -> None:
        if failure.is_for_all:
            return
        if task:
            return self._add_owed(task, [failure])
        failure.is_for_all = True
        self._for_all.append(failure)

    def _add_owed(self, task: Any, failures: list[Failure]) -> None:
        owed = self.owed.setdefault(task, {})
        for failure in failures:
            owed[failure] = False
            if len(owed) > FAILURES_MAX:
                del owed[next(iter(owed))]

    def _pass_on(self, account: Account, heir: Any) -> None:
        if heir and len(inherited := self.account(heir).inherited) < ACCOUNTS_MAX:
            account.owner = weakref.ref(heir)
            return inherited.append(account)
        account.owner = None
        if len(self.ownerless) < ACCOUNTS_MAX:
            return self.ownerless.append(account)
        self.merged += 1
        # A flush of the whole node may have taken this account's failure.
        if self._latest_failure and self._latest_failure is not account.failure_before:
            self._owe(self._latest_failure, None)

    def _drop(self, task: Any) -> None:
        end_worker(task)  # which needs the handle
        with self.lock:
            left = self.unflushed(task)
            self._pool_calls.discard(task)
            if not (own := self._accounts.pop(task, None)):
                return
            own.inherited = []
            heirs = [each for reference in own.heirs if (each := reference())]
            heir = next((each for each in heirs if not each.done()), None)
            for account in left:
                self._pass_on(account, heir)
            for failure, is_told in self.owed.pop(task, {}).items():
                if not is_told:
                    self._owe(failure, heir)
            # The heir learns of these from the exception.
            for failure in getattr(getattr(task, "_exception", None), "_failures", ()):
                if heir:
                    self.account(heir)  # so that the same happens when it ends
                    self.owed.get(heir, {}).pop(failure, None)

    @staticmethod
    def _forget(reference: weakref.ref[Publishers], task: Any) -> None:
        if publishers := reference():
            publishers._drop(task)
