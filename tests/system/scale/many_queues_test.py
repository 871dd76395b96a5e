"""A gateway with many queues, many long polls or a large backlog. Times are not checked.

tests/storage/queue counts the steps that a backlog or a blocked message group costs.
"""

import json
import resource
import unittest
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

from harness.bench.storage.gateways import run_load
from harness.clients.sqs import ACCOUNT, SqsClient
from harness.cluster.gateway_ring import GatewayRing
from harness.command import raise_file_limit
from harness.full_run import FULL, full_only
from harness.paths import BIN, temporary_folder

CONNECTIONS = 16
POLLS = 10_000 if FULL else 200


class ManyQueues(unittest.TestCase):
    def setUp(self):
        self.folder = self.enterContext(temporary_folder("/var/tmp"))
        raise_file_limit()
        self.start()

    def start(self):
        self.gateway = self.enterContext(closing(GatewayRing(BIN, self.folder))).add_gateway([])
        self.url = self.gateway.queues_url()

    def restart(self):
        self.assertTrue(self.gateway.terminate())
        self.start()

    def client(self):
        return self.enterContext(closing(SqsClient(self.url, timeout_s=120)))

    def for_each(self, names, call):
        def work(first):
            client = self.client()
            for name in names[first::CONNECTIONS]:
                call(client, name)

        with ThreadPoolExecutor(CONNECTIONS) as pool:
            list(pool.map(work, range(CONNECTIONS)))

    def create(self, count):
        names = [f"q{number:06}" for number in range(count)]
        self.for_each(names, SqsClient.create_queue)
        return names

    def listed(self):
        client, page = self.client(), {}
        while True:
            answer = client.call("ListQueues", MaxResults=1000, **page)
            yield from (url.rpartition("/")[2] for url in answer.get("QueueUrls", []))
            if "NextToken" not in answer:
                return
            page = {"NextToken": answer["NextToken"]}

    def test_every_queue_is_there_after_a_restart(self):
        names = self.create(100_000 if FULL else 1100)
        self.restart()
        self.assertCountEqual(self.listed(), names)

    def test_deleted_queues_leave_only_the_others(self):
        def cycle(client, name):
            client.create_queue(name)
            client.call("SendMessage", name, MessageBody="deleted")
            client.call("DeleteQueue", name)

        (kept,) = self.create(1)
        self.client().call("SendMessage", kept, MessageBody="kept")
        self.for_each([f"gone{number}" for number in range(5000 if FULL else 100)], cycle)
        self.restart()
        self.assertEqual(list(self.listed()), [kept])
        self.assertEqual([message["Body"] for message in self.client().take(kept)], ["kept"])

    @unittest.skipIf(resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 2 * POLLS, "too few files")
    def test_each_long_poll_gets_the_message_of_its_queue(self):
        polls = {name: self.client() for name in self.create(POLLS)}
        for name, poll in polls.items():
            request = {"QueueUrl": f"{self.url}/{ACCOUNT}/{name}", "WaitTimeSeconds": 20}
            poll.http.request("POST", "/", json.dumps(request), {
                "X-Amz-Target": "AmazonSQS.ReceiveMessage",
                "Content-Type": "application/x-amz-json-1.0"})
        if FULL:
            self.assertLess(self.gateway.memory_mib("RssAnon"), 150)
        # On a busy machine, the earliest polls may have expired.
        latest = list(polls)[-200:]
        self.for_each(latest, lambda client, name: client.call("SendMessage", name,
                                                               MessageBody=name))
        for name in latest:
            (message,) = json.load(polls[name].http.getresponse())["Messages"]
            self.assertEqual(message["Body"], name)

    def receive(self, *arguments):
        """canopy-bench verifies the messages that it gets, and the number of the others."""
        report = run_load(self.gateway, 2, "--mode", "receive", "--batch", 10, "--size", 1024,
                          *arguments)
        self.assertGreater(report["messages"], 0)
        self.assertLess(self.gateway.memory_mib("VmHWM"), 1024)

    @full_only
    def test_a_backlog_stays_on_the_disk(self):
        self.receive("--backlog", 1_500_000)

    @full_only
    def test_a_blocked_message_group_hides_no_other(self):
        self.receive("--fifo", "--backlog", 1000, "--blocked", 100_000)


if __name__ == "__main__":
    unittest.main()
