"""Which caller learns of a failed publish, and what cancelled and late calls leave behind."""

import asyncio
import inspect
import itertools
import os
import socket
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from harness.full_run import FULL
from harness.waiting import wait_until
from python_case import WAIT, AsClients, TwoNodes, canopy

MISSING = canopy.Code.NO_SUCH_GROUP


def threads():
    return set(os.listdir("/proc/self/task"))


async def as_coroutine(function):
    function()


async def in_group(function):
    async with asyncio.TaskGroup() as group:
        group.create_task(as_coroutine(function))


def in_pool(function):
    return asyncio.get_running_loop().run_in_executor(None, function)


WRAPPERS = {
    "direct": as_coroutine,
    "task": lambda function: asyncio.create_task(as_coroutine(function)),
    "gather": lambda function: asyncio.gather(as_coroutine(function)),
    "shield": lambda function: asyncio.shield(as_coroutine(function)),
    "wait_for thread": lambda function: asyncio.wait_for(asyncio.to_thread(function), WAIT),
    "nested pool": lambda function: asyncio.wait_for(asyncio.gather(in_pool(function)), WAIT),
}


async def outcome(call):
    try:
        await call
    except canopy.Error as error:
        return error.code


def once_in_a_quick_run(test):
    """Marks a test of the package's own bookkeeping, which only a full run repeats with clients."""
    test.is_repeated = FULL
    return test


class Calls(TwoNodes):
    def run_async(self, use):
        async def main():
            async with canopy.AsyncNode(**self.joining) as node:
                return await use(node)

        return asyncio.run(asyncio.wait_for(main(), 2 * WAIT))

    def test_each_task_learns_of_its_own_failures(self):
        async def send(node, group, wrap, pause_s):
            await wrap(node.publish(group))
            await asyncio.sleep(pause_s)
            try:
                await wrap(node.flush())
            except canopy.Error as error:
                return error.code

        async def main(node):
            self.assertTrue(inspect.iscoroutinefunction(node.publish))
            for wrap in (lambda call: call), asyncio.create_task:
                for pause_s in (0, 0.01) * 25:
                    self.assertEqual(await asyncio.gather(send(node, "g", wrap, 0),
                                                          send(node, "nobody", wrap, pause_s)),
                                     [None, MISSING])

        self.first.create("g")
        self.run_async(main)

    @once_in_a_quick_run
    def test_a_task_learns_of_its_own_failures_through_a_thread(self):
        async def send(group, pause_s):
            await asyncio.to_thread(self.second.publish, group)
            await asyncio.sleep(pause_s)
            try:
                await asyncio.to_thread(self.second.flush)
            except canopy.Error as error:
                return error.code

        async def main():
            asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
            return await asyncio.gather(send("nobody", 0.2), send("g", 0.1))

        self.first.create("g")
        self.assertEqual(asyncio.run(main()), [MISSING, None])

    @once_in_a_quick_run
    def test_a_task_learns_of_its_own_failures_through_its_own_functions(self):
        async def fail(run, published, flushed):
            await run(lambda: self.second.publish("nobody"))
            published.set()
            await flushed.wait()
            with self.assertRaisesRegex(canopy.Error, "1 publish has failed"):
                await run(lambda: self.second.flush())

        async def main(run):
            failing = asyncio.create_task(fail(run, published := asyncio.Event(),
                                               flushed := asyncio.Event()))
            await published.wait()
            await run(lambda: self.second.publish("g"))
            await run(lambda: self.second.flush())
            flushed.set()
            await failing

        self.first.create("g")
        pool = self.enterContext(ThreadPoolExecutor(1))
        asyncio.run(main(asyncio.to_thread))
        asyncio.run(main(lambda call: asyncio.get_running_loop().run_in_executor(pool, call)))

    def publish_and_flush(self):
        self.second.publish("g")
        self.second.flush()

    def test_wrappers_neither_hide_a_failure_nor_pass_it_to_other_tasks(self):
        async def fail(publish_in, flush_in, published, flushed):
            await publish_in(lambda: self.second.publish("nobody"))
            published.set()
            await flushed.wait()
            return [await outcome(run(self.publish_and_flush))
                    for run in (flush_in, flush_in, as_coroutine)]

        async def bystander(flush_in, published, flushed):
            await published.wait()
            own = await outcome(flush_in(self.publish_and_flush))
            of_all = await outcome(as_coroutine(self.second.flush))
            flushed.set()
            return [own, of_all]

        async def main(publish_in, flush_in):
            events = asyncio.Event(), asyncio.Event()
            return await asyncio.gather(fail(publish_in, flush_in, *events),
                                        bystander(flush_in, *events))

        self.first.create("g")
        wrappers = {**WRAPPERS, "group": in_group}
        for names in itertools.product(wrappers, WRAPPERS):
            with self.subTest(names):
                self.assertEqual(asyncio.run(main(*map(wrappers.get, names))),
                                 [[MISSING, None, None], [None, MISSING]])

    @once_in_a_quick_run
    def test_a_started_task_reports_a_failure_and_does_not_hide_it(self):
        async def send(node, results):
            await node.publish("g")
            results.put_nowait(await outcome(node.flush()))

        async def main(node):
            for is_awaited in True, False:
                await node.publish("nobody")
                task = asyncio.create_task(send(node, results := asyncio.Queue()))
                if is_awaited:
                    await asyncio.wait([task])
                self.assertEqual([await results.get(), await outcome(node.flush()),
                                  await outcome(node.flush())], [MISSING, MISSING, None])

        self.first.create("g")
        self.run_async(main)

    @once_in_a_quick_run
    def test_every_task_learns_of_a_failure_that_has_no_owner(self):
        async def send(node, group):
            await node.publish(group)

        async def unawaited(node):
            task = asyncio.create_task(send(node, "nobody"))
            while not task.done():
                await asyncio.sleep(0)

        async def too_many(node):
            await asyncio.gather(*(send(node, "g") for _ in range(2100)))
            await asyncio.gather(send(node, "nobody"))

        async def main(node):
            for publish in unawaited, too_many:
                await publish(node)
                with ThreadPoolExecutor(1) as other:
                    flushed = other.submit(lambda: node.node.flush())
                self.assert_fails(MISSING, "1 publish", flushed.result)
                self.assertEqual([await outcome(node.flush()) for _ in range(2)], [MISSING, None])

        self.first.create("g")
        self.run_async(main)

    def test_allow_empty_does_not_waive_storage(self):
        self.assertRaises(canopy.Error, self.second.publish_confirmed, "nobody", allow_empty=True,
                          require_storage=True)

    @once_in_a_quick_run
    def test_a_task_learns_of_the_failures_of_one_that_has_ended(self):
        async def send(node):
            await node.publish("nobody")
            await asyncio.sleep(0.1)

        async def main(node):
            await node.publish("g")
            await asyncio.create_task(send(node))
            with self.assertRaisesRegex(canopy.Error, "1 publish has failed"):
                await node.flush()

        self.first.create("g")
        self.run_async(main)

    def test_each_thread_learns_of_its_own_failures(self):
        node, other = self.second, self.enterContext(ThreadPoolExecutor(1))
        node.create("g")
        # This thread is told too while the other has never flushed, or if it has published nothing.
        for publishes, is_told in (True, True), (True, False), (False, True):
            other.submit(node.publish, "nobody").result()
            if publishes:
                node.publish("g")
            if is_told:
                self.assert_fails(MISSING, "1 publish has", node.flush)
            else:
                node.flush()
            self.assert_fails(MISSING, "1 publish has", other.submit(node.flush).result)
            other.submit(node.flush).result()

    def fail_in_a_helper(self):
        # The method itself, looked up in a task, would count as that task's.
        helper = threading.Thread(target=lambda: self.second.publish("nobody"))
        helper.start()
        helper.join()

    def test_no_flush_hides_a_helpers_failure_from_the_other_threads(self):
        node = self.second
        node.create("g")
        other, pool = (self.enterContext(ThreadPoolExecutor(1)) for _ in range(2))
        for fail in self.fail_in_a_helper, lambda: pool.submit(node.publish, "nobody").result():
            for flush in node.flush, self.publish_and_flush:
                fail()
                self.assert_fails(MISSING, "1 publish has", other.submit(flush).result)
                self.assert_fails(MISSING, "1 publish has", flush)
                other.submit(flush).result()
                flush()

    @once_in_a_quick_run
    def test_no_flush_hides_a_helpers_failure_from_a_task(self):
        async def main():
            await asyncio.gather(*(as_coroutine(lambda: self.second.publish("g")) for _ in "ab"))
            self.fail_in_a_helper_and_flush_elsewhere()
            self.assert_fails(MISSING, "1 publish has", self.second.flush)
            self.second.flush()

        self.first.create("g")
        asyncio.run(main())

    def fail_in_a_helper_and_flush_elsewhere(self):
        self.fail_in_a_helper()
        with ThreadPoolExecutor(1) as other:
            flushed = other.submit(lambda: self.second.flush())
        # The count may include earlier ones, because a thread's start time has a low resolution.
        self.assert_fails(MISSING, "failed; the first: nobody", flushed.result)

    @once_in_a_quick_run
    def test_a_task_learns_of_a_helpers_failure_once_however_it_flushes(self):
        async def main(has_published, fail, flush_in):
            if has_published:
                self.second.publish("g")
            fail()
            with self.assertRaisesRegex(canopy.Error, "^1 publish has failed; the first: nobody"):
                await flush_in(lambda: self.second.flush())
            for run in flush_in, as_coroutine:
                await run(self.publish_and_flush)

        self.first.create("g")
        failures = self.fail_in_a_helper, self.fail_in_a_helper_and_flush_elsewhere
        for has_published, fail, name in itertools.product((False, True), failures, WRAPPERS):
            with self.subTest(has_published=has_published, fail=fail.__name__, flush_in=name):
                asyncio.run(main(has_published, fail, WRAPPERS[name]))

    @once_in_a_quick_run
    def test_each_running_function_learns_of_a_helpers_failure_and_no_later_one(self):
        def flush_after_the_failure():
            if barrier.wait() == 0:
                self.fail_in_a_helper_and_flush_elsewhere()
            barrier.wait()
            self.assert_fails(MISSING, "1 publish has", self.second.flush)

        async def main():
            await asyncio.gather(*(in_pool(flush_after_the_failure) for _ in range(3)))
            await asyncio.gather(in_pool(self.publish_and_flush),
                                 as_coroutine(self.publish_and_flush))

        self.first.create("g")
        barrier = threading.Barrier(3, timeout=WAIT)
        asyncio.run(main())

    @once_in_a_quick_run
    def test_a_task_learns_of_the_failure_of_a_task_in_another_loop(self):
        async def main():
            with ThreadPoolExecutor(1) as other:
                other.submit(asyncio.run, as_coroutine(lambda: self.second.publish("nobody")))
                flushed = other.submit(lambda: self.second.flush())
            self.assert_fails(MISSING, "1 publish has", flushed.result)
            self.assert_fails(MISSING, "1 publish has", self.second.flush)
            self.second.flush()

        asyncio.run(main())

    @once_in_a_quick_run
    def test_a_later_thread_and_close_do_not_repeat_a_helpers_failure(self):
        self.fail_in_a_helper()
        with ThreadPoolExecutor(1) as other:
            self.assert_fails(MISSING, "1 publish has", other.submit(self.second.flush).result)
        time.sleep(2 / os.sysconf("SC_CLK_TCK"))  # the resolution of a thread's start time
        with ThreadPoolExecutor(1) as later:
            later.submit(self.second.flush).result()
        self.second.close()

    def test_a_message_has_its_own_result(self):
        node = self.second
        node.create("g", mode="ordered")
        messages = self.first.subscribe("g")
        receipts = [node.publish_confirmed("g", ack="members"),
                    self.run_async(lambda other: other.publish_confirmed("g"))]
        for receipt, message in zip(receipts, messages):
            self.assertEqual(receipt[:2], (message.epoch, message.position))
        self.assertEqual([receipt.members_reached for receipt in receipts], [1, None])
        self.assert_fails(MISSING, "nobody", node.publish_confirmed, "nobody")
        self.assertTrue(node.publish_confirmed("nobody", allow_empty=True).no_subscribers)
        node.flush()

    def test_uncollected_failures_are_logged_and_still_reported(self):
        with self.assertLogs("canopy_p2p", "WARNING") as logs:
            threading.Thread(target=self.second.publish, args=["nobody"]).start()
            wait_until(lambda: "1 publish has failed; the first: nobody" in str(logs.output),
                       "the warning")
        self.assert_fails(MISSING, "1 publish has", self.second.close)

    def test_a_cancelled_worker_leaves_its_queue_group(self):
        async def work(node, done):
            async for job in await node.subscribe("jobs", queue_group="w"):
                done.put_nowait(job.data)

        async def main(node):
            queues = asyncio.Queue(), asyncio.Queue()
            workers = [asyncio.create_task(work(node, done)) for done in queues]
            while any(done.empty() for done in queues):
                await node.publish_confirmed("jobs", allow_empty=True)
            workers[0].cancel()
            await asyncio.wait(workers[:1])  # the task keeps its exception
            left = {b"%d" % number for number in range(100)}
            for job in left:
                await node.publish("jobs", job)
            while left:
                left.discard(await queues[1].get())

        self.run_async(main)

    def test_requests_need_no_threads_and_cancelled_ones_are_not_served(self):
        async def main(node):
            requests = await node.subscribe("s", requests=1)
            before = threads()
            calls = [asyncio.create_task(node.request("s", "old", timeout=600)) for _ in range(300)]
            held = await requests.receive_async()
            self.assertLessEqual(threads(), before)
            for call in reversed(calls):
                call.cancel()
            await asyncio.wait(calls)
            await node.status()
            self.assertFalse(await held.reply_async())
            fresh = asyncio.create_task(node.request("s", "new", timeout=WAIT))
            request = await requests.receive_async()
            await request.reply_async(request.data)
            self.assertEqual((request.data, (await fresh).data), (b"new", b"new"))

        self.run_async(main)

    @once_in_a_quick_run
    def test_five_tasks_open_one_node(self):
        async def opened(node):
            return (await node.open()).node

        async def main():
            node = canopy.AsyncNode(**self.joining)
            self.assertEqual(len(set(await asyncio.gather(*map(opened, [node] * 5)))), 1)
            await node.close()

        asyncio.run(main())

    def test_an_open_that_is_cancelled_or_times_out_releases_its_directory(self):
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        address = f"127.0.0.1:{silent.getsockname()[1]}"
        options = {"join": address} if "join" in self.joining else {"server": f"http://{address}"}
        for timeout, patience in (None, 0.05), (0.05, None), (None, 0.05):
            node = canopy.AsyncNode(data=self.folder / "d", timeout=timeout, **options)
            with self.assertRaisesRegex(TimeoutError, address if timeout else "^$"):
                asyncio.run(asyncio.wait_for(node.open(), patience))

    @once_in_a_quick_run
    def test_a_child_keeps_a_file_that_has_the_numbers_of_a_closed_lock(self):
        self.run_python("""import canopy_p2p as canopy, os, sys
with canopy.Node(data=sys.argv[1]):
    paths = {fd: os.path.realpath(f"/proc/self/fd/{fd}") for fd in range(100)}
locks = {fd: path for fd, path in paths.items() if path.endswith("lock")}
assert locks, paths
for fd, path in locks.items():
    os.dup2(os.open(path, os.O_RDONLY), fd)
if not os.fork():
    os._exit(any(os.readlink(f"/proc/self/fd/{fd}") != path for fd, path in locks.items()))
assert os.wait()[1] == 0, "the child lost the file"
""", self.folder / "closed")

    @once_in_a_quick_run
    def test_a_pool_publishes_while_garbage_is_collected_and_other_threads_run(self):
        self.first.create("g")
        self.assertEqual(self.run_python(f"""import canopy_p2p as canopy, gc, threading, time
from concurrent.futures import ThreadPoolExecutor
def recurse(depth):
    return recurse(depth - 1) if depth else time.sleep(0.002)
def grow_and_free_the_stack():
    while True:
        recurse(500)
        time.sleep(0.002)
def let_others_run(*_):
    if threading.get_ident() == pooled:
        time.sleep(0.0002)
with canopy.Node(**{self.joining}) as node, ThreadPoolExecutor(1) as pool:
    pooled = pool.submit(threading.get_ident).result()
    threading.Thread(target=grow_and_free_the_stack, daemon=True).start()
    gc.callbacks.append(let_others_run)
    gc.set_threshold(1)
    for _ in range(100):
        pool.submit(node.publish, "g").result()
    gc.callbacks.clear()
    print(gc.isenabled())
    gc.disable()
    pool.submit(node.publish, "g").result()
    print(gc.isenabled())"""), "True\nFalse\n")

    def test_a_global_object_closes_its_node_at_exit(self):
        self.assertEqual(self.run_python(f"""import canopy_p2p as canopy
class Service:
    def __del__(self):
        try:
            self.node.status()
        except canopy.Closed:
            self.node.close()
            print("closed")
service = Service()
service.node = canopy.Node(**{self.joining})"""), "closed\n")
        self.assertEqual(self.errors, "")


class ClientCalls(AsClients, Calls):
    def setUp(self):
        if not getattr(getattr(self, self._testMethodName), "is_repeated", True):
            self.skipTest("needs a full run")
        super().setUp()

    def test_a_flush_does_not_wait_for_a_thread_that_flushes_for_itself(self):
        node, other = self.second, self.enterContext(ThreadPoolExecutor(1))
        node.create("g")
        with self.first.subscribe("jobs", queue_group="w", prefetch=1):
            other.submit(lambda: [node.flush(), *map(node.publish, ["jobs"] * 2)]).result()
            node.publish("g")
            node.flush(WAIT)
            self.assert_fails(canopy.Code.TIMED_OUT, "may still be delivered", node.close, 0.1)

    def test_requests_to_a_busy_group_hold_up_no_other(self):
        async def main(node):
            busy, free = [await node.subscribe(name, requests=1) for name in ("busy", "free")]
            calls = [asyncio.create_task(node.request(name, timeout=600))
                     for name in ["busy"] * 500 + ["free"]]
            for requests in [free] + [busy] * 500:
                await (await requests.receive_async()).reply_async()
            await asyncio.gather(*calls)

        self.run_async(main)


if __name__ == "__main__":
    unittest.main()
