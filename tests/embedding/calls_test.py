"""How a failed publish is reported, and what cancelled and late calls leave behind."""

import asyncio
import itertools
import os
import socket
import threading
import unittest
from unittest import mock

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

    @once_in_a_quick_run
    def test_every_flush_raises_until_the_failures_are_taken(self):
        async def main(publish_in, flush_in):
            await publish_in(lambda: self.second.publish("nobody"))
            self.second.publish("g")
            return [await outcome(flush_in(self.second.flush)) for _ in range(2)]

        self.first.create("g")
        for publishing, flushing in itertools.product(WRAPPERS, repeat=2):
            with self.subTest(publishing=publishing, flushing=flushing):
                self.assertEqual(asyncio.run(main(WRAPPERS[publishing], WRAPPERS[flushing])),
                                 [MISSING, MISSING])
                self.assertIs(self.second.take_failures().code, MISSING)
                self.assertIsNone(self.second.take_failures())
                self.second.flush()

    def test_a_flush_reports_what_a_task_has_published_for_another(self):
        async def forward(node, waiting):
            while True:
                await node.publish(await waiting.get())
                waiting.task_done()

        async def main(node):
            waiting = asyncio.Queue()
            forwarder = asyncio.create_task(forward(node, waiting))
            await node.publish("g")
            waiting.put_nowait("nobody")
            await waiting.join()
            self.assertEqual(await outcome(node.flush()), MISSING)
            self.assertIn("1 publish has failed", str(node.take_failures()))
            forwarder.cancel()

        self.first.create("g")
        self.run_async(main)

    @once_in_a_quick_run
    def test_a_node_can_be_mocked(self):
        node = mock.create_autospec(canopy.Node, instance=True)
        node.publish("g", b"data")
        node.publish.assert_called_once_with("g", b"data")
        self.assertRaises(TypeError, node.publish)
        asyncio.run(mock.create_autospec(canopy.AsyncNode, instance=True).flush())

    def test_a_child_of_multiprocessing_flushes_when_it_exits(self):
        messages = self.first.subscribe("g")
        self.assertEqual(self.run_python(f"""import canopy_p2p, multiprocessing
def work(group):
    global node
    node = canopy_p2p.Node(**{self.joining})
    for _ in range(2000):
        node.publish(group, "x" * 1000)
for group in "g", "nobody":
    child = multiprocessing.get_context("fork").Process(target=work, args=[group])
    child.start()
    child.join()
    print(child.exitcode)"""), "0\n120\n")
        for _ in range(2000):
            messages.receive(WAIT)

    def test_allow_empty_does_not_waive_storage(self):
        self.assertRaises(canopy.Error, self.second.publish_confirmed, "nobody", allow_empty=True,
                          require_storage=True)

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
            wait_until(lambda: "a publish has failed: nobody" in str(logs.output), "the warning")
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

    def test_a_max_age_of_0_is_no_limit(self):
        self.first.create("log", mode="durable", max_age=0)
        self.assertTrue(self.first.publish_confirmed("log").persisted)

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
