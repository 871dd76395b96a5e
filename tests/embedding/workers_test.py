"""When a Python worker's jobs are confirmed, and where the unfinished ones go."""

import asyncio
import contextlib
import ctypes
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from embedding_case import ENVIRONMENT, FROM_SOURCE, PACKAGE_PYTHON
from harness.process import Process
from python_case import WAIT, AsClients, TwoNodes, canopy


def numbers(jobs, count):
    return sorted(int(jobs.receive(WAIT).data) for _ in range(count))


class Workers(TwoNodes):
    def join(self, node, **options):
        return node.subscribe("jobs", queue_group="w", **options)

    def send(self, count, padding=0):
        for number in range(count):
            self.first.publish("jobs", str(number) + " " * padding)

    def assert_gets_only(self, jobs, expected):
        self.assertEqual(numbers(jobs, len(expected)), expected)
        self.assertRaises(canopy.Timeout, jobs.receive, 0.2)

    def start_worker(self, script):
        script = ("import canopy_p2p, signal, threading\n"
                  f"node = canopy_p2p.Node(**{self.joining})\n"
                  "jobs = node.subscribe('jobs', queue_group='w', prefetch=3)\n"
                  f"print('subscribed')\n{script}")
        worker = self.enterContext(Process(self.folder / "worker.log",
                                           [PACKAGE_PYTHON, "-uc", script],
                                           env=ENVIRONMENT | FROM_SOURCE))
        worker.wait_for_log("subscribed")
        return worker

    def test_a_close_confirms_the_job_unless_there_is_an_exception(self):
        for closes_node in False, True:
            for fails in False, True:
                node = self.enterContext(canopy.Node(**self.joining))
                jobs = self.join(node)
                with contextlib.suppress(KeyboardInterrupt), node if closes_node else jobs:
                    self.send(3)
                    numbers(jobs, 2)
                    other = self.join(self.first)
                    if fails:
                        raise KeyboardInterrupt
                with other:
                    self.assert_gets_only(other, [1, 2] if fails else [2])

    def test_an_uncaught_exception_returns_the_job(self):
        worker = self.start_worker("go = node.subscribe('go')\nprint(next(jobs))\nnext(go)\n1 / 0")
        self.send(1)
        worker.wait_for_log("Message")
        other = self.join(self.first)
        self.first.publish("go", ack="none")
        self.assert_gets_only(other, [0])

    def test_only_a_clean_exit_confirms_however_the_node_is_closed(self):
        async def fail_and_close(wrap):
            node = await canopy.AsyncNode(**self.joining).open()
            jobs = await node.subscribe("jobs", queue_group="w")
            self.send(1)
            await jobs.receive_async()
            other = self.join(self.first)
            # A full default executor must not hold up the close.
            asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(1))
            closed = threading.Event()
            asyncio.get_running_loop().run_in_executor(None, closed.wait, WAIT)
            await wrap(node.close())
            closed.set()
            return other

        for wrap in asyncio.shield, asyncio.gather, lambda call: asyncio.wait_for(call, WAIT / 2):
            with asyncio.run(fail_and_close(wrap)) as other:
                self.assert_gets_only(other, [0])

    def test_a_job_returns_if_the_commit_of_an_exit_stack_raises(self):
        with contextlib.suppress(ZeroDivisionError), contextlib.ExitStack() as stack:
            stack.callback((jobs := self.join(self.second)).close)
            stack.callback(lambda: 1 / 0)
            self.send(1)
            jobs.receive(WAIT)
            other = self.join(self.first)
        self.assert_gets_only(other, [0])

    def test_the_job_of_an_ended_thread_runs_again_a_few_times(self):
        jobs, received = self.join(self.second, prefetch=1), []
        self.send(1)
        with self.assertLogs("canopy_p2p", "WARNING"):
            for _ in range(3):
                thread = threading.Thread(target=lambda: received.extend(numbers(jobs, 1)))
                thread.start()
                thread.join(WAIT)
        self.assertEqual(received, [0, 0, 0])
        self.assert_fails(canopy.Code.UNCONFIRMED, "confirm=True", jobs.receive, WAIT)
        self.assert_gets_only(jobs, [0])

    def test_the_job_of_a_cancelled_task_goes_to_one_that_waits(self):
        async def work(started):
            async for _ in jobs:
                started.set()
                await asyncio.sleep(WAIT)

        async def main():
            stuck = asyncio.create_task(work(started := asyncio.Event()))
            await started.wait()
            asyncio.get_running_loop().call_later(0.05, stuck.cancel)
            self.assertEqual((await asyncio.wait_for(jobs.receive_async(), WAIT)).data, b"0")
            self.send(20)
            for _ in range(20):  # these count as this task's
                await asyncio.wait_for(jobs.receive_async(), WAIT)

        jobs = self.join(self.second, prefetch=1)
        self.send(1)
        asyncio.run(main())

    def test_a_task_that_asks_twice_at_once_confirms_neither_job(self):
        async def fetch():
            return await asyncio.gather(jobs.receive_async(), jobs.receive_async())

        with self.join(self.second) as jobs:
            self.send(2)
            self.assertEqual(len(asyncio.run(fetch())), 2)
            other = self.join(self.first)
        self.assert_gets_only(other, [0, 1])

    def test_a_close_returns_the_job_that_another_thread_is_running(self):
        with ThreadPoolExecutor(1) as pool, self.join(self.second) as jobs:
            self.send(1)
            pool.submit(jobs.receive, WAIT).result()
            other = self.join(self.first)
        self.assert_gets_only(other, [0])

    def test_a_job_returns_if_its_result_fails(self):
        def work(jobs):
            jobs.receive(WAIT)
            others.append(self.join(self.first))
            self.second.publish("nobody")

        def ask_for_more(jobs):
            work(jobs)
            self.assert_fails(canopy.Code.UNCONFIRMED, "nobody", jobs.receive, WAIT)

        others = []
        for run in work, ask_for_more:
            with self.join(self.second) as jobs:
                self.send(1)
                run(jobs)
            self.assertRaises(canopy.Error, self.second.flush)
            self.second.take_failures()
            with others.pop() as other:
                self.assert_gets_only(other, [0])

    def test_with_confirm_only_confirmed_jobs_are_finished(self):
        with self.join(self.second, confirm=True) as jobs:
            self.send(5)
            for job in [jobs.receive(WAIT) for _ in range(5)][::2]:
                jobs.confirm(job)
            other = self.join(self.first)
        self.assert_gets_only(other, [1, 3])

    def test_a_job_can_be_retried_until_it_is_confirmed(self):
        for explicit in False, True:
            with self.join(self.second, prefetch=1, confirm=explicit) as jobs:
                self.send(1)
                jobs.retry(job := jobs.receive(WAIT))
                self.assertIs(jobs.receive(WAIT), job)
                with self.assertLogs("canopy_p2p", "WARNING"):
                    job.decline()
                jobs.confirm(job)
                self.assertRaises(canopy.InvalidArgument, jobs.retry, job)

    def test_waiting_jobs_survive_a_restart_of_the_only_worker(self):
        for key in None, "k":
            with self.join(self.second, prefetch=1) as jobs:
                for number in range(20):
                    self.first.publish("jobs", str(number), key=key)
                numbers(jobs, 1)
                self.assertRaises(canopy.Timeout, self.first.flush, 0.1)
            self.assertRaises(canopy.Timeout, self.first.flush, 0.3)
            with self.join(self.second) as jobs:
                self.assert_gets_only(jobs, list(range(1, 20)))
            self.first.flush(WAIT)
            self.first.create("jobs")


class ClientWorkers(AsClients, Workers):
    def test_slow_jobs_stall_no_thread_and_only_they_return_after_a_kill(self):
        worker = self.start_worker("""def work():
    for job in jobs:
        if int(job.data) in (0, 7, 199):
            print(f"stuck at {int(job.data)}")
            signal.pause()
for _ in range(3):
    threading.Thread(target=work).start()""")
        self.send(200, padding=65536)
        worker.wait_for_log("stuck at 199")
        other = self.join(self.first)
        worker.kill()
        self.assert_gets_only(other, [0, 7, 199])

    def test_the_jobs_of_the_only_worker_wait_for_its_replacement_after_a_kill(self):
        worker = self.start_worker("signal.pause()")
        self.send(3)
        self.first.flush(WAIT)
        worker.kill()
        time.sleep(1)  # for which there is no worker
        self.assert_gets_only(self.join(self.first), [0, 1, 2])

    def test_the_jobs_of_the_only_worker_wait_for_its_replacement_after_a_close(self):
        with self.join(self.second) as jobs:
            self.send(3)
            self.first.flush(WAIT)
            numbers(jobs, 1)
        time.sleep(1)  # for which there is no worker
        self.assert_gets_only(self.join(self.first), [1, 2])

    def test_a_job_returns_if_its_loop_ends_with_a_caught_exception(self):
        def work(jobs):
            with jobs, contextlib.suppress(KeyboardInterrupt):
                for job in jobs:
                    if job.data == b"1":
                        raise KeyboardInterrupt

        async def work_async(jobs):
            with jobs, contextlib.suppress(KeyboardInterrupt):
                async for job in jobs:
                    if job.data == b"1":
                        raise KeyboardInterrupt

        for run in work, lambda jobs: asyncio.run(work_async(jobs)):
            jobs = self.join(self.second)
            self.send(2)
            run(jobs)
            with self.join(self.second) as other:
                self.assert_gets_only(other, [1])

    def test_a_killed_worker_loses_no_job_whose_result_it_has_not_sent(self):
        results = self.first.subscribe("results", queue_group="w", prefetch=1)
        worker = self.start_worker("for job in jobs:\n"
                                   "    node.publish('results', job.data + b' ' * 32768)\n"
                                   "    print('done', int(job.data))")
        self.send(400)
        worker.wait_for_log("done 399")  # so the waiting results have not stalled it
        other = self.join(self.first)
        worker.kill()
        # Only the first result has been acknowledged, so all later jobs must return.
        missing = set(range(400)) - set(numbers(results, 1))
        while missing:
            missing.discard(int(other.receive(WAIT).data))

    def test_no_job_returns_for_a_failure_that_is_taken(self):
        node = self.second
        with self.join(node, prefetch=1) as jobs:
            self.send(2)
            jobs.receive(WAIT)
            node.publish("nobody")
            self.assertRaises(canopy.Error, node.flush)
            self.assertRaises(canopy.Error, node.publish_confirmed, "nobody")
            node.take_failures()
            jobs.receive(WAIT)
            node.publish("nobody", allow_empty=True)
        self.assert_gets_only(self.join(self.first), [])

    def test_a_job_of_a_c_program_returns_if_its_result_fails(self):
        node, lib = self.second._handle.pointer, canopy._library.lib
        for finish in "receive", "free":
            jobs, events = ctypes.c_void_p(), ctypes.c_void_p()
            options = (ctypes.c_char_p * 2)(b"queue-group=w")
            self.assertFalse(lib.canopy_subscribe(node, b"jobs", options, -1, ctypes.byref(jobs)))
            self.send(1)
            self.assertFalse(lib.canopy_receive(jobs, 1, WAIT * 1000, ctypes.byref(events)))
            lib.canopy_events_free(events)
            self.second.publish("nobody")
            if finish == "receive":
                self.assertEqual(lib.canopy_receive(jobs, 1, WAIT * 1000, ctypes.byref(events)),
                                 canopy.Code.UNCONFIRMED)
            lib.canopy_subscription_free(jobs)
            self.assertRaises(canopy.Error, self.second.flush)
            self.second.take_failures()
            with self.join(self.first) as other:
                self.assert_gets_only(other, [0])

    def test_finished_jobs_do_not_stall_a_worker_that_publishes_further_jobs(self):
        jobs = self.join(self.second, prefetch=1)
        self.send(300, padding=50_000)
        for _ in range(700):
            self.second.publish("jobs", jobs.receive(WAIT).data, timeout=WAIT)
        self.assert_gets_only(jobs, list(range(300)))

    def test_other_tasks_run_while_a_worker_waits_for_its_last_result(self):
        async def work():
            async with self.join(self.second) as jobs:
                self.send(1)
                await jobs.receive_async()
                for _ in range(2):  # the second waits for room
                    self.second.publish("results")
                reader = asyncio.create_task(read())
            await reader

        async def read():
            for _ in range(2):
                await results.receive_async()

        results = self.first.subscribe("results", queue_group="w", prefetch=1)
        asyncio.run(work())
        self.assert_gets_only(self.join(self.first), [])

    def test_a_job_that_fails_behind_a_generator_returns(self):
        def each(jobs):
            with jobs:
                yield from jobs

        jobs = self.join(self.second)
        self.send(1)
        with contextlib.suppress(KeyboardInterrupt):
            for _ in each(jobs):
                other = self.join(self.first)
                raise KeyboardInterrupt
        self.assert_gets_only(other, [0])


if __name__ == "__main__":
    unittest.main()
