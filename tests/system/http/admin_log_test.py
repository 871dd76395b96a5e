"""The log of admin requests, the fingerprints of tokens, and replacing a token that is in use."""

import hashlib
import itertools
import json
import re
import signal
import socket
import subprocess
import unittest

from harness.paths import BIN
from harness.process import Process
from support.waiting import DEADLINE_S, until
from support.web_case import GATEWAY, TOKENS, WebCase
from verbs_test import over_http, over_websocket


def fingerprint(token):
    return hashlib.sha256(token.encode()).hexdigest()[:8]


class AdminLog(WebCase):
    numbers = itertools.count()
    maxDiff = None

    def setUp(self):
        self.peer = self.start(f"p{next(self.numbers)}", *GATEWAY, "--nats", "127.0.0.1:0")
        self.own_token = self.folder / "own-token"
        self.own_token.write_text(TOKENS["admin"])
        self.remote = [BIN / "canopy", "--server", self.peer.url,
                       "--server-token-file", self.own_token]

    def logged_requests(self):
        self.peer.process.wait(DEADLINE_S)
        self.assertNotIn("0123456789abcdef", self.peer.output())
        return re.findall(rf"admin request from 127\.0\.0\.1:\d+ with token "
                          rf"{fingerprint(TOKENS['admin'])}: (.*)\"", self.peer.output())

    def fingerprints(self):
        return {client["protocol"]: client["token_fingerprint"]
                for client in self.peer.ok("/v1/clients")["clients"] if client["address"]}

    def test_each_remote_command_that_needs_admin_is_logged_once(self):
        expected = {
            "create g --mode durable --max-age 7d --allow-manage anyone":
                "create group='g' max_age='604800000ms'",
            "publish g text": None, "status": None, "purge g": "purge group='g'",
            "access g --allow-join peer:x": "set-access group='g'",
            "delete g": "delete group='g'", "queue create jobs": "CreateQueue QueueName='jobs'",
            "queue send jobs text": None, "bridge add n jobs": "add-bridge group='n' queue='jobs'",
            "bridge rm n jobs": "remove-bridge group='n' queue='jobs'",
            "queue rm jobs": "DeleteQueue QueueUrl='.*jobs'",
            f"backup {self.folder}/backup": "backup", "shutdown": "shutdown"}
        for command in expected:
            subprocess.check_output([*self.remote, *command.split()], timeout=DEADLINE_S)
        self.assertRegex("\n".join(self.logged_requests()),
                         "^" + "\n".join(filter(None, expected.values())) + "$")

    def test_http_and_websocket_log_objects_but_no_secrets_or_repeats(self):
        secret = "secret-0123456789abcdef"
        over_http(self.peer, "create", "h", group_token=secret)
        over_http(self.peer, "delete", "h", token="inspect")
        over_websocket(self.peer, "create", "w")
        over_websocket(self.peer, "forget-peer", None, name="x'\nforged")
        self.peer.call("/v1/storage/add", {"pool": "p", "url": secret})
        for _ in range(3):
            self.peer.call("/v1/gateway/SendMessage", {"QueueUrl": "q", "MessageBody": secret})
        self.peer.cli("shutdown")
        self.assertEqual(self.logged_requests(), [
            "create group='h'", "create group='w'", r"forget-peer name='x\\x27\\x0aforged'",
            "Storage.add pool='p'", "SendMessage QueueUrl='q'"])
        self.assertIn("admin request from the control socket: shutdown", self.peer.output())

    def test_the_list_of_clients_has_their_fingerprints(self):
        self.events(self.peer, "news", token="inspect")
        port = int(self.peer.ok("/v1/clients")["nats"].rpartition(":")[2])
        with socket.create_connection(("127.0.0.1", port)) as nats:
            nats.sendall(f"CONNECT {json.dumps({'auth_token': TOKENS['publish']})}\r\n".encode())
            until(lambda: self.fingerprints().get("nats"))
            self.assertEqual(self.fingerprints(), {"events": fingerprint(TOKENS["inspect"]),
                                                   "nats": fingerprint(TOKENS["publish"])})

    def test_a_running_command_changes_to_the_token_in_its_file(self):
        def grant(token):
            self.token_file.write_text(f"{others}{token} inspect\n")
            self.peer.process.send_signal(signal.SIGHUP)
            until(lambda: self.peer.call("/v1/status", token=token)[0] == 200)

        others = self.token_file.read_text()
        self.addCleanup(self.token_file.write_text, others)
        first, *later = (f"token-{number}-0123456789abcdef" for number in range(3))
        self.peer.cli("create", "news", "--mode", "ordered")
        self.own_token.write_text(first)
        grant(first)
        with Process(self.folder / "join.log",
                     [*self.remote, "join", "news", "--reconnect", "forever"]) as join:
            join.wait_for_log("joined")
            for number, token in enumerate(later):
                self.own_token.write_text(token)
                grant(token)
                until(lambda: self.fingerprints() == {"control": fingerprint(token)}, join.output)
                self.peer.publish("news", f"message {number}")
                join.wait_for_log(f"message {number}")
            grant(first)
            self.assertEqual(join.process.wait(DEADLINE_S), 1)
            self.assertIn("the token has been revoked", join.output())


if __name__ == "__main__":
    unittest.main()
