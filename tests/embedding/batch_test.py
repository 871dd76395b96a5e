"""A batch raises if and only if one of its own messages has failed."""

import asyncio
import contextlib
import unittest
from concurrent.futures import ThreadPoolExecutor

from python_case import WAIT, AsClients, TwoNodes, canopy

MISSING = canopy.Code.NO_SUCH_GROUP
GROUPS = ["g", "nobody"] * 500
ANSWERS = [None, MISSING] * 500


class Batches(TwoNodes):
    def setUp(self):
        super().setUp()
        self.first.create("g")

    def test_each_request_of_a_threaded_server_gets_its_own_answer(self):
        def serve(group):
            try:
                with self.second.batch(WAIT) as batch:
                    batch.publish("g")
                    helpers.submit(batch.publish, group).result()
            except canopy.Error as error:
                return error.code

        with ThreadPoolExecutor(4) as helpers, ThreadPoolExecutor(100) as server:
            self.assertEqual(list(server.map(serve, GROUPS)), ANSWERS)
        self.second.flush()

    def test_each_request_of_an_asyncio_server_gets_its_own_answer(self):
        async def serve(node, group):
            try:
                async with node.batch(WAIT) as batch:
                    await asyncio.gather(batch.publish("g"))
                    await asyncio.to_thread(lambda: batch.batch.publish(group))
            except canopy.Error as error:
                return error.code

        async def main():
            async with canopy.AsyncNode(**self.joining) as node:
                return await asyncio.gather(*(serve(node, group) for group in GROUPS))

        self.assertEqual(asyncio.run(main()), ANSWERS)

    def test_it_shares_no_failure_with_a_flush(self):
        node = self.second
        with self.assertRaisesRegex(canopy.Error, "^2 publishes have failed; the first: nobody"):
            with node.batch() as failing:
                failing.publish("nobody")
                failing.publish("nobody")
                node.flush()
        node.publish("nobody")
        with node.batch():
            pass
        self.assert_fails(MISSING, "^1 publish has", node.flush)
        node.take_failures()

    def test_it_waits_only_for_its_own_messages(self):
        node = self.second
        with self.first.subscribe("jobs", queue_group="w", prefetch=1) as jobs:
            with self.assertRaises(canopy.Timeout), node.batch(0.1) as stalled:
                stalled.publish("jobs")
                stalled.publish("jobs")
            with node.batch(WAIT) as other:
                other.publish("g")
            for _ in range(2):
                jobs.receive(WAIT)

    def test_a_block_that_raises_keeps_its_exception_and_ends_the_batch(self):
        with self.assertRaises(KeyError), self.second.batch() as batch:
            batch.publish("g")
            raise KeyError
        self.assertRaises(canopy.Closed, batch.publish, "g")

    def test_a_coroutine_waits_for_room_and_for_its_timeout(self):
        async def read(messages, count):
            for _ in range(count):
                await messages.receive_async()

        async def main(messages):
            async with canopy.AsyncNode(**self.joining) as node, node.batch(WAIT) as batch:
                sent = 0
                with contextlib.suppress(canopy.Error):
                    while True:
                        await batch.publish("jobs", bytes(1 << 19), timeout=0.2)
                        sent += 1
                await asyncio.gather(batch.publish("jobs", bytes(1 << 19), timeout=WAIT),
                                     read(messages, sent + 1))
                return sent

        with self.first.subscribe("jobs", queue_group="w", prefetch=1) as messages:
            self.assertGreaterEqual(asyncio.run(asyncio.wait_for(main(messages), 2 * WAIT)), 16)


class ClientBatches(AsClients, Batches):
    pass


if __name__ == "__main__":
    unittest.main()
