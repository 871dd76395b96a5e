"""The Python package, with peers and with clients."""

import asyncio
import contextlib
import gc
import multiprocessing
import os
import re
import signal
import socket
import subprocess
import threading
import time
import unittest
from concurrent.futures import ThreadPoolExecutor

from embedding_case import ENVIRONMENT, FROM_SOURCE, PACKAGE_PYTHON, EmbeddingCase, examples
from harness.clients.sqs import SqsClient
from harness.cluster.daemon import Daemon
from harness.full_run import FULL
from harness.paths import BIN, SOURCE
from python_case import WAIT, AsClients, PythonCase, TwoNodes, canopy
from support.waiting import until


class Messages(TwoNodes):
    def test_many_arrive_in_order_although_the_window_fills(self):
        count = 100_000 if FULL else 40_000  # the window holds 16,384
        prices = self.first.subscribe("prices", flow="wait")
        with ThreadPoolExecutor(1) as pool:
            sent = pool.submit(lambda: [self.second.publish("prices", b"%d" % n)
                                        for n in range(count)])
            for number in range(count):
                self.assertEqual(prices.receive(WAIT).data, b"%d" % number)
            sent.result()
        self.second.flush()
        with self.assertRaises(TimeoutError):
            prices.receive(0.01)

    def test_data_and_headers_keep_their_bytes(self):
        news = self.first.subscribe("news.>", pattern=True)
        for data in (b"", b"a\0\xff", "é", bytearray(b"x"), memoryview(b"abc")[1:],
                     b"x" * (1 << 20)):
            headers = [("k", "a=b"), ("k", "")] if len(data) < 9 else []
            self.second.publish("news.é", data, headers)
            message = news.receive(WAIT)
            self.assertEqual((message.group, message.data),
                             ("news.é", data.encode() if data == "é" else bytes(data)))
            self.assertEqual(message.all_headers, headers)

    def test_mistakes_are_refused_at_once(self):
        publish, code = self.first.publish, canopy.Code
        self.assert_fails(code.INVALID, "null character", publish, "a\0b")
        self.assert_fails(code.BAD_NAME, "printable", publish, "\n")
        self.assert_fails(code.INVALID, "contains '='", publish, "g", b"", {"a=b": "c"})
        self.assert_fails(code.INVALID, "unknown option 'kee'", publish, "g", kee="1")
        self.assert_fails(code.TOO_LARGE, "too large", publish, "g", bytes(2 << 20))
        self.assert_fails(code.CANNOT_START, "in use", canopy.Node, **self.first_options)
        for arguments in ((5,), ("g", 5), ("g", None), ("g", b"", {"k": 1.5})):
            self.assertRaises(TypeError, publish, *arguments)

    def test_flush_and_close_report_failed_publishes(self):
        self.first.create("guarded", allow_publish=f"peer:{self.peer_names[0]}")
        self.assert_fails(canopy.Code.CONFLICT, "another access list", self.first.create, "guarded",
                          allow_publish="peer:other")
        for _ in range(3):
            self.second.publish("guarded")
        self.assert_fails(canopy.Code.DENIED, "3 publishes have failed", self.second.flush)
        self.second.take_failures()
        self.second.publish("nobody")
        self.assert_fails(canopy.Code.NO_SUCH_GROUP, "nobody", self.second.close)
        self.assertRaises(canopy.Closed, self.second.publish, "g")

    def test_a_loss_is_raised_or_passed_on_and_receiving_goes_on(self):
        losses = []
        raising = self.first.subscribe("g", prefetch=5, flow="drop")
        calling = self.first.subscribe("g", prefetch=5, flow="drop", on_loss=losses.append)
        for number in range(20):
            self.first.publish("g", str(number), ack="members")
        self.first.flush()
        with self.assertRaises(canopy.Lost) as raised:
            next(raising)
        self.assertEqual((raised.exception.count, raised.exception.cause), (15, "slow_subscriber"))
        self.assertEqual((next(raising).data, next(calling).data, losses[0].count),
                         (b"15", b"15", 15))

    def test_a_worker_that_leaves_loses_no_job(self):
        leaving = self.first.subscribe("jobs", queue_group="workers")
        staying = self.second.subscribe("jobs", queue_group="workers")
        for number in range(100):
            self.first.publish("jobs", str(number))
        self.first.flush()
        with leaving:
            done = [leaving.receive(WAIT).data]
        self.assertEqual(list(leaving), [])
        done += [staying.receive(WAIT).data for _ in range(99)]
        self.assertEqual(sorted(map(int, done)), list(range(100)))

    def test_interrupts_cost_no_batch(self):
        def interrupt(*_):
            if is_receiving:
                raise KeyboardInterrupt

        messages = self.first.subscribe("g", prefetch=30_000)
        for _ in range(20_000):
            self.first.publish("g", b"x")
        self.first.flush()
        count = interrupts = is_receiving = 0
        self.addCleanup(signal.signal, signal.SIGALRM, signal.signal(signal.SIGALRM, interrupt))
        self.addCleanup(signal.setitimer, signal.ITIMER_REAL, 0)
        while True:
            try:
                is_receiving = True
                signal.setitimer(signal.ITIMER_REAL, 0.0002 * (1 + interrupts))
                while messages.receive(0):
                    count += 1
            except KeyboardInterrupt:
                is_receiving = False
                interrupts += 1
            except TimeoutError:
                is_receiving = False
                break
        self.assertGreater(interrupts, 0)
        self.assertTrue(20_000 - interrupts <= count <= 20_000, (count, interrupts))

    def test_busy_coroutines_let_other_tasks_run(self):
        async def steps_until_cancelled(step):
            for count in range(100):
                if count == 1:
                    asyncio.current_task().cancel()
                try:
                    await step()
                except asyncio.CancelledError:
                    return count
                time.sleep(0.01)

        async def main():
            async with canopy.AsyncNode(**self.joining) as node:
                messages = await node.subscribe("g")
                for _ in range(200):
                    await node.publish("g", ack="members")
                await node.flush()
                return [await steps_until_cancelled(step)
                        for step in (messages.receive_async, lambda: node.publish("g"))]

        self.assertEqual(asyncio.run(main()), [1, 1])

    def test_a_child_gets_none_of_the_messages_that_its_parent_has_taken(self):
        messages = self.first.subscribe("g")
        for _ in range(3):
            self.first.publish("g")
        self.first.flush()
        messages.receive(WAIT)
        child = multiprocessing.get_context("fork").Process(
            target=self.assertRaises, args=(canopy.Closed, next, messages))
        child.start()
        child.join()
        self.assertEqual(child.exitcode, 0)

    def test_a_queue_feeds_a_group_with_what_a_log_had(self):
        self.first.open_gateway("127.0.0.1:0", queue="jobs", allow_anonymous=True)
        self.first.create("log", mode="durable")
        self.first.publish("log", "early")
        self.first.flush()
        with self.second.subscribe("results") as messages:
            self.first.add_bridge("log", "jobs", from_="earliest")
            self.first.add_bridge("results", "jobs", to_group=True)
            self.assertEqual(messages.receive(WAIT).data, b"early")
        self.first.remove_bridge("results", "jobs", to_group=True)
        self.assertEqual([bridge["direction"] for bridge in self.first.bridges()], ["to_queue"])

    def test_closing_stores_the_backlog_of_a_bridge(self):
        self.first.open_gateway("127.0.0.1:0", queue="jobs", allow_anonymous=True)
        self.first.add_bridge("orders", "jobs")
        for _ in range(5000):
            self.first.publish("orders", "x")
        self.second.close()
        self.first.close()
        with canopy.Node(**self.first_options) as node:
            url = node.open_gateway("127.0.0.1:0", allow_anonymous=True)
            with contextlib.closing(SqsClient(url, WAIT)) as sqs:
                found = sqs.call("GetQueueAttributes", "jobs", AttributeNames=["All"])
        self.assertEqual(found["Attributes"]["ApproximateNumberOfMessages"], "5000")

    def test_a_late_reply_is_no_error(self):
        requests = self.first.subscribe("slow", requests=1)
        with ThreadPoolExecutor(1) as pool:
            asked = pool.submit(self.second.request, "slow", timeout=2)
            request = requests.receive(WAIT)
            self.assertRaises(TimeoutError, asked.result)
        self.assertIs(request.reply("late"), False)

    def test_requests_are_answered_or_passed_on(self):
        def serve(requests, status):
            for request in requests:
                if status or request.data == b"all":
                    request.reply(request.data.upper(), status=status, headers={"k": "v"})
                request.decline()

        for node, status in ((self.first, 0), (self.second, 7)):
            threading.Thread(target=serve, args=(node.subscribe("s", requests=1), status)).start()
        self.assertEqual(self.first.request("s", "one"),
                         (b"ONE", 7, self.peer_names[1], {"k": "v"}))
        self.assertCountEqual([reply.status for reply in self.first.request_all("s", "all")],
                              [0, 7])
        self.assertRaises(canopy.Error, self.first.request, "nobody")

    def test_a_consumer_continues_after_its_node_has_restarted(self):
        self.first.open_gateway("127.0.0.1:0", allow_anonymous=True)
        self.second.create("orders", mode="durable", max_age="1h")
        for number in (1, 2, 2, 3):
            self.second.publish("orders", str(number), id=number, require_storage=True)
        self.second.close()
        orders = self.first.subscribe("orders", consumer="c", from_="earliest")
        orders.commit(orders.receive(WAIT))
        self.first.close()
        with canopy.Node(**self.first_options) as again:
            self.assertEqual(again.name, self.first.name)
            again.open_gateway("127.0.0.1:0", allow_anonymous=True)
            rest = again.subscribe("orders", consumer="c", until_end=True)
            self.assertEqual([message.data for message in rest], [b"2", b"3"])

    def test_a_subscription_keeps_its_node_and_dropping_both_ends_their_threads(self):
        threads = len(os.listdir("/proc/self/task"))
        prices = canopy.Node(**self.joining).subscribe("prices")
        gc.collect()
        self.first.publish("prices", "x")
        self.assertEqual(prices.receive(WAIT).data, b"x")
        del prices
        while len(os.listdir("/proc/self/task")) > threads:
            time.sleep(0.01)

    def test_asyncio_shares_a_subscription_and_loses_nothing_by_cancelling(self):
        count = 30_000 if FULL else 5000

        async def main():
            async with canopy.AsyncNode(**self.joining) as node:
                prices = await node.subscribe("prices")
                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(prices.receive_async(), 0.01)

                async def collect():
                    return [int(message.data) async for message in prices]

                readers = asyncio.gather(collect(), collect())
                witness = await node.subscribe("prices")
                for number in range(count):
                    await node.publish("prices", str(number))
                await node.flush()
                while int((await witness.receive_async()).data) != count - 1:
                    pass
                await asyncio.sleep(0.2)
            return sum(await readers, [])

        self.assertEqual(sorted(asyncio.run(main())), list(range(count)))


class RestrictedFiles(PythonCase):
    def test_clients_need_neither_implicit_groups_nor_the_right_to_read_lists(self):
        daemon = self.start_daemon("a", "--group-creators", "peer:a")
        admin = self.client(daemon)
        admin.create("g")
        (self.folder / "data").write_text("1")
        with admin.receive_files("g", self.folder / "into"):
            admin.send_files("g", self.folder / "data", require=1, timeout=WAIT)
        with self.client(daemon, rights="publish,work").receive_files("g", self.folder / "other"):
            admin.send_files("g", self.folder / "data", require=1, timeout=WAIT)
        for folder in "into", "other":
            self.assertEqual((self.folder / folder / "data").read_text(), "1")


class Files(TwoNodes):
    def test_versions_are_sent_checked_activated_and_withdrawn(self):
        app, copy = self.folder / "app", self.folder / "into/app/version"
        app.mkdir()
        with self.second.receive_files("g", self.folder / "into", allow_replace=True,
                                       keep=2) as job:
            for version in "12":
                (app / "version").write_text(version)
                sent = self.first.send_files("g", app, replace=True, exclude=["*.log", "tmp/"])
                self.assertEqual(next(iter(job))["id"], sent["id"])
            self.assertTrue(self.first.check_files("g", verify=True)["current"])
            self.first.activate_files("g")
            self.assertEqual(copy.read_text(), "1")
            self.assertTrue(self.first.withdraw_files("g", "app")["withdrawn"])
        with self.second.receive_files("g", self.folder / "into"):
            error = self.assert_fails(canopy.Code.UNCONFIRMED, "1 of 1", self.first.send_files, "g",
                                      [app], replace=True)
        self.assertIn("--allow-replace", error.result["receivers"][0]["problem"])
        self.assert_fails(canopy.Code.TIMED_OUT, "0 receivers", self.first.send_files, "g", app,
                          timeout=0.5)

    def test_a_replacement_names_what_a_host_loses(self):
        for path in "app/version", "into/app/own":
            (self.folder / path).parent.mkdir(parents=True)
            (self.folder / path).write_text("1")
        with self.second.receive_files("g", self.folder / "into", allow_replace=True):
            host, = self.first.send_files("g", self.folder / "app", replace=True,
                                          discard_changes=True)["receivers"]
        self.assertEqual((host["lost"], host["lost_count"]), (["app/own"], 1))

    def test_asyncio(self):
        async def main():
            async with canopy.AsyncNode(**self.joining) as node:
                job = await node.receive_files("g", self.folder / "into", count=1)
                await node.send_files("g", __file__)
                return [transfer["names"] async for transfer in job]

        self.assertEqual(asyncio.run(main()), [["python_test.py"]])


class Process(TwoNodes):
    def test_the_examples_of_the_manual_print_what_they_say(self):
        scripts = examples("docs/python.md", "python") + examples("README.md", "python")
        self.assertEqual(len(scripts), 7)
        connection = self.joining if "server" in self.joining else {}
        for script in scripts:
            script = re.sub(r"Node\((server=[^)]*)?", f"Node(**{connection}, ", script)
            self.assertEqual(self.run_python(script), re.search(r"print\(.*  # (.*\n)", script)[1])
            self.assertEqual(self.errors, "")

    def test_forked_workers_open_their_own_nodes_and_leave_this_one_alone(self):
        def work(number):
            self.assertRaises(canopy.Closed, self.first.publish, "results")
            self.assertRaises(canopy.Closed, results.receive, 0)
            self.first.close()
            with canopy.Node(**self.joining) as node:
                node.publish("results", str(number))

        results = self.first.subscribe("results", on_loss=lambda _: None)
        for number in range(4):
            worker = multiprocessing.get_context("fork").Process(target=work, args=(number,))
            worker.start()
            worker.join()
            self.assertEqual((worker.exitcode, results.receive(WAIT).data), (0, b"%d" % number))

    def test_messages_are_flushed_at_exit_and_failures_are_logged(self):
        last_words = self.first.subscribe("g")
        self.run_python(f"import canopy_p2p as c; n = c.Node(**{self.joining}, data='d')\n"
                        "n.open_gateway('127.0.0.1:0', allow_anonymous=True)\n"
                        "n.publish('g', 'bye'); n.publish('nobody')", status=120)
        self.assertEqual(last_words.receive(WAIT).data, b"bye")
        self.assertIn("at exit: 1 publish has failed", self.errors)


class ClientMessages(AsClients, Messages):
    def test_a_loss_is_raised_or_passed_on_and_receiving_goes_on(self):
        """Both the client and its daemon queue messages, so it varies which are dropped."""
        losses, numbers = [], []
        messages = self.first.subscribe("g", prefetch=5, flow="drop", on_loss=losses.append)
        for number in range(100):
            self.first.publish("g", str(number), ack="members")
        self.first.flush()
        while 99 not in numbers:
            numbers.append(int(messages.receive(WAIT).data))
            self.assertEqual(len(numbers) + sum(loss.count for loss in losses), numbers[-1] + 1)
        self.assertEqual({loss.cause for loss in losses}, {"slow_subscriber"})


class ClientFiles(AsClients, Files):
    pass


class ClientProcess(AsClients, Process):
    pass


class Peers(TwoNodes):
    def test_a_name_in_use_is_refused(self):
        self.assert_fails(canopy.Code.NAME_CONFLICT, "name", canopy.Node, name=self.second.name,
                          join=self.first.address)

    def test_a_sole_publisher_of_many_groups_keeps_the_order_of_each(self):
        groups = {name: self.first.subscribe(name) for name in map(str, range(40))}

        def burst():
            for data in b"1", b"2":
                for name in groups:
                    self.second.publish(name, data)
            self.second.flush(WAIT)
            for messages in groups.values():
                self.assertEqual([messages.receive(WAIT).data for _ in "12"], [b"1", b"2"])
            return self.second.status()["counters"]["route.messages_numbered"] > 400

        until(burst, "messages that bypass their roots")

    def test_it_works_beside_libraries_with_their_own_boost_and_openssl(self):
        others = "import ssl, subprocess, libtorrent\n"
        ours = "import canopy_p2p\n"
        use = (SOURCE / "tests/embedding/programs/beside_others.py").read_text()
        for start in (others + ours, ours + others,
                      "import os, sys; sys.setdlopenflags(os.RTLD_NOW | os.RTLD_GLOBAL)\n"
                      + others):
            self.assertEqual(self.run_python(start + use), "ok\n")

    def test_the_log_goes_to_logging(self):
        with self.assertLogs("canopy_p2p", "INFO") as logs, canopy.Node(name="logged"):
            while not any("logged: active in the ring" in line for line in logs.output):
                time.sleep(0.01)

    def test_ctrl_c_ends_every_blocking_call(self):
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        script = SOURCE / "tests/embedding/programs/blocking_calls.py"
        with subprocess.Popen([PACKAGE_PYTHON, script, str(silent.getsockname()[1])], text=True,
                              cwd=self.folder, env=ENVIRONMENT | FROM_SOURCE,
                              stdout=subprocess.PIPE) as child:
            calls = []
            while name := child.stdout.readline():
                time.sleep(0.3)
                child.send_signal(signal.SIGINT)
                self.assertEqual(child.stdout.readline(), "interrupted\n", name)
                calls.append(name)
        self.assertEqual((child.returncode, len(calls)), (0, 9))


class BesideDaemons(EmbeddingCase):
    def start(self, name, *arguments):
        daemon = self.enterContext(Daemon(name, self.folder, BIN,
                                          ["--data", self.folder / name, *arguments]))
        daemon.wait_for_log("active in the ring")
        return daemon

    def test_an_application_gets_the_logs_of_others_only_if_no_daemon_stores_logs(self):
        def create(group):
            self.run_program(*plain.client("create", group, "--mode", "durable"))

        def places():
            listed = self.run_program(*plain.client("groups", "--all"))
            return dict(re.findall(r"^(\S+) +durable .* peer:(\S+)", listed, re.MULTILINE))

        node = self.enterContext(canopy.Node(name="app", data=self.folder / "app"))
        node.open_gateway("127.0.0.1:0", allow_anonymous=True)
        plain = self.start("plain", "--join", node.address)
        create("early")
        store = self.start("store", "--join", node.address, "--gateway", "127.0.0.1:0")
        self.run_program(*store.client("create", "first", "--mode", "durable"))
        node.create("own", mode="durable")
        groups = [f"g{number}" for number in range(10)]
        for group in groups:
            create(group)
        self.assertEqual(places(), {"early": "app", "own": "app", "first": "store",
                                    **dict.fromkeys(groups, "store")})


if __name__ == "__main__":
    unittest.main()
