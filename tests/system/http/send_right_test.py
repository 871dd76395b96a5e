"""The `send` right of API tokens only adds messages, and `#` is no wildcard in a right."""

import json
import unittest

from remote_cli_test import RemoteCase, canopy
from support.defaults_case import DefaultsCase
from support.web_case import GATEWAY

RIGHTS = {"named": "send:jobs,send:mail-*", "all": "send", "mixed": "send:jobs,queue:results"}
TOKEN = {name: f"{name}-0123456789abcdef" for name in RIGHTS}
NEEDS = "needs a token with"


class SendRight(RemoteCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.token_file.write_text(cls.token_file.read_text() + "".join(
            f"{TOKEN[name]} {rights}\n" for name, rights in RIGHTS.items()))
        cls.peer = cls.start("a", *GATEWAY, "--create-on-first-use")
        cls.url = cls.peer.url
        for queue in "jobs", "jobs2", "mail-eu", "results":
            cls.peer.cli("queue", "create", queue)

    def call(self, action, token, **parameters):
        return canopy(self.url, ["queue", "call", action, json.dumps(parameters)], TOKEN[token])

    def take(self, queue):
        return self.peer.cli("queue", "receive", queue, "--max", 10, "--delete").split()

    def test_a_producer_needs_no_other_right(self):
        for token, queue in ("named", "jobs"), ("named", "mail-eu"), ("all", "jobs2"):
            url = json.loads(self.call("GetQueueUrl", token, QueueName=queue).stdout)["QueueUrl"]
            self.ok(self.url, f"queue send {url} a", TOKEN[token])
            self.ok(self.url, f"queue send {queue} --lines", TOKEN[token], data="b\nc\n")
            self.assertCountEqual(self.take(queue), "abc")

    def test_a_producer_cannot_read_or_take_jobs(self):
        self.peer.cli("queue", "send", "jobs", "job")
        entry = {"Id": "1", "ReceiptHandle": "x", "VisibilityTimeout": 1}
        for action in ("ReceiveMessage", "PeekMessage", "DeleteMessage", "DeleteMessageBatch",
                       "ChangeMessageVisibility", "ChangeMessageVisibilityBatch", "PurgeQueue",
                       "GetQueueAttributes", "SetQueueAttributes", "DeleteQueue", "ListQueues"):
            for token in "named", "all":
                result = self.call(action, token, QueueUrl="/queue/jobs", Entries=[entry], **entry)
                self.assertIn(NEEDS, result.stderr, action)
        for words in "queue work jobs --exec cat", "publish jobs x", "join jobs", "status":
            self.refused(self.url, words, NEEDS, TOKEN["all"])
        self.assert_refused(self.peer.call("/v1/gateway/PeekMessage", {"QueueUrl": "/queue/jobs"},
                                           token=TOKEN["all"]), 403, NEEDS)
        self.assertEqual(self.take("jobs"), ["job"])

    def test_it_reaches_only_the_existing_queues_that_it_names(self):
        for queue in "jobs2", "results", "mail":
            self.refused(self.url, f"queue send {queue} x", NEEDS, TOKEN["named"])
        self.refused(self.url, "queue send absent x", "there is no queue", TOKEN["all"])

    def test_each_queue_has_its_own_right(self):
        self.ok(self.url, "queue send results x", TOKEN["mixed"])
        self.assertEqual(self.ok(self.url, "queue receive results --delete", TOKEN["mixed"]), "x\n")
        self.refused(self.url, "queue receive jobs", NEEDS, TOKEN["mixed"])

    def test_the_command_makes_such_a_token(self):
        self.assertRegex(self.ok(None, "token --rights send:jobs-*"), r"^\S{16,} send:jobs-\*\n")
        self.refused(None, "token --rights send:jobs.>", "prefix with *", None, 2)


class HashInPatterns(DefaultsCase):
    def test_the_error_names_the_wildcards(self):
        for rights in "watch:orders.#", "watch:#", "publish:a.#.b", "work,watch:a#", "send:jobs#":
            tokens = self.file("tokens", f"{TOKEN['all']} {rights}\n")
            result = canopy(None, ["token", "--rights", rights], None)
            self.assertEqual((result.returncode, result.stdout), (2, ""))
            for errors in result.stderr, *(
                    self.refusal(f"--{kind}", "127.0.0.1:0", f"--{kind}-token-file", tokens,
                                 status=1) for kind in ("http", "nats")):
                self.assertRegex(errors, r"cannot contain #.* \* .* > ")

    def test_a_comment_may_follow_a_pattern(self):
        tokens = self.file("tokens", f"{TOKEN['all']} publish:orders.> # see watch:#\n")
        peer = self.peer("a")
        peer.launch("--http", "127.0.0.1:0", "--http-token-file", tokens)
        peer.wait_until_listening()
        self.wait_for_ring(peer)
        statuses = [peer.call(f"/v1/groups/{group}/messages?allow_empty=true", "x",
                              token=TOKEN["all"])[0] for group in ("orders.eu", "other")]
        self.assertEqual(statuses, [200, 403])


if __name__ == "__main__":
    unittest.main()
