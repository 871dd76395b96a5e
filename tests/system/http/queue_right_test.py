"""The `queue` right of API tokens reaches the messages of the queues that it names, and no more."""

import json
import signal
import subprocess
import unittest

from remote_cli_test import COMMANDS, RemoteCase, canopy, command_line
from support.waiting import DEADLINE_S, until
from support.web_case import GATEWAY

RIGHTS = {"named": "queue:jobs,queue:mail-*,queue:steps.fifo,queue:absent", "all": "queue",
          "inspecting": "inspect,queue:jobs", "groups": "admin:>,admin:jobs",
          "others": "inspect,work,publish", "spare": "queue:jobs"}
TOKEN = {name: f"{name}-0123456789abcdef" for name in RIGHTS}
OWN, OTHER = "000000000000", "111111111111"
ARN = f"arn:aws:sqs:us-east-1:{OWN}:"
NEEDS = "needs a token with"


class QueueRight(RemoteCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.tokens = cls.token_file.read_text() + "".join(
            f"{TOKEN[name]} {rights}\n" for name, rights in RIGHTS.items())
        cls.token_file.write_text(cls.tokens)
        cls.peer = cls.start("a", *GATEWAY, "--create-on-first-use")
        cls.url = cls.peer.url
        for words in ("jobs", "jobs2", "mail-eu", "steps.fifo", "secret", "jobs --region eu-west-1",
                      f"jobs --account {OTHER}"):
            cls.peer.cli("queue", "create", *words.split())

    def call(self, action, token="named", **parameters):
        return canopy(self.url, ["queue", "call", action, json.dumps(parameters)],
                      TOKEN.get(token, token))

    def test_a_worker_and_its_producer_need_no_other_right(self):
        url = json.loads(self.call("GetQueueUrl", QueueName="jobs").stdout)["QueueUrl"]
        for token, queue in ("named", url), ("named", "mail-eu"), ("all", "jobs2"):
            def ok(words, **options):
                return self.ok(self.url, f"queue {words}", TOKEN[token], **options)
            ok(f"send {queue} -", data="a")
            ok(f"send {queue} --lines", data="b\nc\n")
            self.assertIn("ApproximateNumberOfMessages", ok(f"stats {queue}"))
            self.assertEqual(ok(f"peek {queue}"), "a\nb\nc\n")
            self.assertEqual(ok(f"work {queue} --count 1 --exec cat"), "a")
            self.assertEqual(ok(f"receive {queue} --max 5 --delete"), "b\nc\n")
        self.ok(self.url, "queue send steps.fifo x --group g --dedup 1", TOKEN["named"])
        self.ok(self.url, ["queue", "work", "steps.fifo", "--count", 1, "--visibility", 1,
                           "--exec", "sleep 0.5"], TOKEN["named"])

    def test_no_action_reaches_another_queue(self):
        entry = {"Id": "1", "MessageBody": "x", "ReceiptHandle": "x", "VisibilityTimeout": 1}
        for action in ("SendMessage", "SendMessageBatch", "ReceiveMessage", "PeekMessage",
                       "DeleteMessage", "DeleteMessageBatch", "ChangeMessageVisibility",
                       "ChangeMessageVisibilityBatch", "GetQueueAttributes", "GetQueueUrl"):
            result = self.call(action, QueueUrl="/queue/secret", QueueName="secret",
                               Entries=[entry], **entry)
            self.assertIn("the queue right for 'secret'", result.stderr, action)
        for queue in "jobs2", "JOBS", "jobs.fifo", "mail", f"http://jobs/{OWN}/secret?/jobs":
            self.refused(self.url, f"queue send {queue} x", NEEDS, TOKEN["named"])

    def test_other_accounts_and_regions_are_out_of_reach(self):
        for words in (f"jobs --account {OTHER}", "jobs --region eu-west-1", f"/{OTHER}/jobs",
                      f"/{OWN}_eu-west-1/jobs", f"/queue/eu-west-1/{OWN}/jobs",
                      f"http://sqs.eu-west-1.example/{OWN}/jobs", f"/{OWN}/jobs --account {OTHER}"):
            for token in "named", "all":
                self.refused(self.url, f"queue receive {words}", "own account", TOKEN[token])
        self.assertIn(NEEDS, self.call("GetQueueUrl", QueueName="jobs",
                                       QueueOwnerAWSAccountId=OTHER).stderr)

    def test_a_handle_of_another_queue_deletes_nothing(self):
        self.peer.cli("queue", "send", "secret", "x")
        handle = self.peer.query("queue", "receive", "secret")["receipt_handle"]
        self.refused(self.url, ["queue", "delete", "jobs", handle], "Receipt", TOKEN["named"])
        self.assertEqual(self.peer.query("queue", "ls", "secret")["queues"][0]["in_flight"], 1)

    def test_queues_cannot_be_managed(self):
        for action in ("CreateQueue", "DeleteQueue", "PurgeQueue", "SetQueueAttributes", "TagQueue",
                       "UntagQueue", "AddPermission", "RemovePermission", "StartMessageMoveTask",
                       "CancelMessageMoveTask", "ListQueues", "ListDeadLetterSourceQueues",
                       "SNS.Publish", "Storage.migrate", "AmazonSQS.SendMessage"):
            result = self.call(action, "all", QueueUrl="/queue/jobs", QueueName="jobs",
                               SourceArn=ARN + "jobs", DestinationArn=ARN + "secret")
            self.assertIn(NEEDS, result.stderr, action)

    def test_a_first_use_creates_no_queue(self):
        for words in "send absent x", "receive absent", "stats absent":
            self.refused(self.url, f"queue {words}", "there is no queue", TOKEN["named"])
        self.assertEqual(self.peer.query("queue", "ls", "absent")["queues"], [])
        self.ok(self.url, "queue send implicit x")

    def test_it_gives_nothing_else(self):
        others = [words for _, words in COMMANDS
                  if not words.startswith(("queue send", "queue receive"))]
        for words in *others, "shutdown", f"backup {self.folder / 'no'}":
            self.refused(self.url, words, NEEDS, TOKEN["all"])
        self.assert_refused(self.peer.call("/v1/gateway/PurgeQueue", {"QueueUrl": "/queue/jobs"},
                                           token=TOKEN["all"]), 403, NEEDS)

    def test_other_rights_allow_what_they_did(self):
        for token in "groups", "others":
            self.refused(self.url, "queue send jobs x", "the send, the queue or", TOKEN[token])
        self.ok(self.url, "queue stats secret", TOKEN["inspecting"])
        self.refused(self.url, "queue peek secret", NEEDS, TOKEN["inspecting"])

    def test_a_reload_that_takes_the_queue_away_ends_the_worker(self):
        self.peer.cli("queue", "send", "jobs", "x")
        command, environment = command_line(self.url, "queue work jobs --exec echo", TOKEN["spare"])
        worker = self.enterContext(subprocess.Popen(command, env=environment, text=True,
                                                    stdout=subprocess.PIPE, stderr=subprocess.PIPE))
        self.addCleanup(worker.kill)
        worker.stdout.readline()
        until(lambda: self.peer.query("queue", "ls", "jobs")["queues"][0]["in_flight"] == 0)
        self.token_file.write_text(self.tokens.replace(f"{TOKEN['spare']} queue:",
                                                       f"{TOKEN['spare']} admin:"))
        self.peer.signal(signal.SIGHUP)
        self.assertEqual(worker.wait(DEADLINE_S), 1)

    def test_a_pattern_that_no_queue_can_match_is_refused(self):
        for pattern in "", ">", "jobs.>", "*.fifo", "a*b", "jobs@x", "jobs;mail", f"/{OWN}/jobs":
            self.refused(None, ["token", "--rights", f"queue:{pattern}"], "queue:jobs-*", None, 2)


if __name__ == "__main__":
    unittest.main()
