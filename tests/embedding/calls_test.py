"""Which caller learns of a failed publish, and what cancelled and late calls leave behind."""

import asyncio
import inspect
import itertools
import os
import socket
import threading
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

    def publish_and_flush(self):
        self.second.publish("g")
        self.second.flush()

    @once_in_a_quick_run
    def test_no_wrapper_and_no_other_flush_hides_a_failure_from_a_task(self):
        async def main(publish_in, is_flushed_elsewhere):
            self.second.publish("g")
            await publish_in(lambda: self.second.publish("nobody"))
            if is_flushed_elsewhere:
                await outcome(asyncio.create_task(as_coroutine(lambda: self.second.flush())))
            return [await outcome(as_coroutine(self.publish_and_flush)) for _ in range(2)]

        self.first.create("g")
        for name, is_flushed_elsewhere in itertools.product(WRAPPERS, (False, True)):
            with self.subTest(name, is_flushed_elsewhere=is_flushed_elsewhere):
                self.assertEqual(asyncio.run(main(WRAPPERS[name], is_flushed_elsewhere)),
                                 [MISSING, None])

    @once_in_a_quick_run
    def test_a_failure_that_was_reported_elsewhere_counts_again_when_its_task_ends(self):
        async def send(node):
            await node.publish("nobody")
            self.assertEqual(await outcome(asyncio.create_task(flush(node))), MISSING)

        async def flush(node):
            await node.flush()

        async def main(node):
            await node.publish("g")
            await asyncio.create_task(send(node))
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
        node.flush()  # a thread learns only of what has been reported since its first call
        for fail in self.fail_in_a_helper, lambda: pool.submit(node.publish, "nobody").result():
            for flush in node.flush, self.publish_and_flush:
                fail()
                self.assert_fails(MISSING, "1 publish has", other.submit(flush).result)
                self.assert_fails(MISSING, "1 publish has", flush)
                other.submit(flush).result()
                flush()

    @once_in_a_quick_run
    def test_a_later_thread_and_close_do_not_repeat_a_helpers_failure(self):
        self.fail_in_a_helper()
        with ThreadPoolExecutor(1) as other:
            self.assert_fails(MISSING, "1 publish has", other.submit(self.second.flush).result)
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
            with self.assertRaisesRegex((TimeoutError, asyncio.TimeoutError),
                                        address if timeout else "^$"):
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
    def test_a_global_async_node_can_be_entered_again(self):
        async def use():
            async with node:
                await asyncio.gather(node.open(), node.open())
                return await node.publish_confirmed("nobody", allow_empty=True)

        node = canopy.AsyncNode(**self.joining)
        self.assertEqual([asyncio.run(use()).no_subscribers for _ in range(2)], [True, True])
        self.assertRaises(canopy.Closed, asyncio.run, node.status())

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

    def test_a_failed_flush_at_exit_replaces_only_the_status_0(self):
        for given, status in (0, 120), (3, 3):
            self.run_python(f"import canopy_p2p, sys; node = canopy_p2p.Node(**{self.joining})\n"
                            f"node.publish('nobody'); sys.exit({given})", status=status)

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
