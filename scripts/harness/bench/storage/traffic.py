"""Fills, turns over and drains many queues, with random bodies that LZ4 cannot compress."""

import base64
import contextlib
import os
import random
import threading
import time
from collections import Counter, deque
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, wait

from harness.clients.sqs import SqsClient, Unavailable
from harness.errors import Failure

BATCH_BYTES_MAX = 1 << 20
STALL_TIMEOUT_S = 120
SAMPLE_INTERVAL_S = 2


def random_body(size: int) -> str:
    return base64.b64encode(os.urandom(size * 3 // 4 + 3))[:size].decode()


class QueueTraffic:
    """The client of one queue. It moves to a random gateway when a request fails."""

    def __init__(self, name: str, url: str, urls: list[str], message_size: int) -> None:
        self.name = name
        self.urls = urls
        self.client = SqsClient(url)
        self.message_size = message_size
        self.batch = min(10, BATCH_BYTES_MAX // message_size)
        self.counts: Counter[str] = Counter(sent=0, deleted=0, uncertain_deletes=0, failures=0)
        self.owed = 0  # messages still to send

    def use(self, url: str) -> None:
        self.client.close()
        self.client = SqsClient(url)

    @contextlib.contextmanager
    def _attempt(self) -> Iterator[None]:
        try:
            yield
        except Unavailable:
            self.counts["failures"] += 1
            self.use(random.choice(self.urls))
            time.sleep(0.1)

    def _take(self) -> int:
        messages = self.client.receive(self.name, self.batch)
        self.counts["uncertain_deletes"] += len(messages)
        deleted = len(self.client.delete(self.name, messages))
        self.counts.update(deleted=deleted, uncertain_deletes=-deleted)
        return deleted

    # Each step handles one batch and returns whether there is more to do.

    def fill(self) -> bool:
        if entries := [{"MessageBody": random_body(self.message_size)}
                       for _ in range(min(self.batch, self.owed))]:
            with self._attempt():
                sent = len(self.client.batch("SendMessageBatch", self.name, entries))
                self.counts["sent"] += sent
                self.owed -= sent
        return self.owed > 0

    def turn_over(self) -> bool:
        if not self.owed:
            with self._attempt():
                self.owed += self._take()
        self.fill()
        return True

    def drain(self) -> bool:
        with self._attempt():
            if not self._take():
                time.sleep(0.1)
                return self.client.depth(self.name) > 0
        return True


class Traffic:
    def __init__(self, queues: list[QueueTraffic], threads: int) -> None:
        self.queues = queues
        self.threads = threads

    def total(self, count: str) -> int:
        return sum(queue.counts[count] for queue in self.queues)

    def run(self, step: Callable[[QueueTraffic], bool], observe: Callable[[], bool]) -> None:
        """Repeats `step` on all queues in turn, until they are done or `observe` returns false."""
        waiting = deque(self.queues)
        stopping = threading.Event()

        def work() -> None:
            while not stopping.is_set():
                try:
                    queue = waiting.popleft()
                except IndexError:
                    return
                if step(queue):
                    waiting.append(queue)

        with ThreadPoolExecutor(self.threads) as pool:
            running = {pool.submit(work) for _ in range(self.threads)}
            progress, progress_at = 0, time.monotonic()
            try:
                while running:
                    done, running = wait(running, SAMPLE_INTERVAL_S)
                    for future in done:
                        future.result()
                    if (handled := self.total("sent") + self.total("deleted")) > progress:
                        progress, progress_at = handled, time.monotonic()
                    elif time.monotonic() - progress_at > STALL_TIMEOUT_S:
                        raise Failure(f"no message was sent or deleted for {STALL_TIMEOUT_S} s")
                    if not stopping.is_set() and not observe():
                        stopping.set()
            finally:
                stopping.set()
