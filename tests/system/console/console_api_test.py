"""The routes that serve the console: bridges, clients, the queue search and a topic's errors."""

import http.server
import json
import threading
import unittest

from support.waiting import until
from support.web_case import GATEWAY, TOKENS, WebCase, group_path

SCOPED = "scoped-0123456789abcdef"


class ConsoleApi(WebCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.token_file.write_text(cls.token_file.read_text() + f"{SCOPED} admin:own.>\n")
        cls.a = cls.start("a", *GATEWAY, "--queue", "jobs")

    def act(self, action, **parameters):
        return self.a.ok(f"/v1/gateway/{action}", parameters)

    def test_bridges_are_listed_as_by_the_command(self):
        self.act("SNS.CreateTopic", Name="fed")
        for target in ("jobs", "topic:fed"):
            self.assertTrue(self.a.ok(group_path("g", f"add-bridge?queue={target}"), "")["joined"])
        self.a.publish("g", "x")

        def listed(bridges):
            return [[each[key] for key in ("group", "queue", "url", "sent")]
                    for each in bridges["bridges"]]

        until(lambda: [row[3] for row in listed(self.a.ok("/v1/bridges"))] == [1, 1])
        bridges = listed(self.a.ok("/v1/bridges", token="inspect"))
        self.assertEqual(bridges, listed(json.loads(self.a.cli("bridge", "list", "--json"))))
        for _, _, url, _ in bridges:
            self.a.ok(group_path("g", f"remove-bridge?queue={url}"), "")
        for route, status, code in (("remove-bridge?queue=jobs", 404, "no_such_bridge"),
                                    ("add-bridge?queue=missing", 404, "no_such_queue"),
                                    ("add-bridge?queue=jobs&filter=a..b", 400, "invalid_request"),
                                    ("add-bridge", 400, "invalid_request")):
            outcome = self.a.call(group_path("g", route), "")
            self.assertEqual((outcome[0], outcome[1].get("error")), (status, code), route)

    def test_bridges_and_subscriptions_give_no_access_that_the_client_lacks(self):
        token, entry = self.group_token("secret")
        self.a.cli("create", "secret", "--allow-join", entry, "--allow-publish", entry)
        arn = self.act("SNS.CreateTopic", Name="leak")["TopicArn"]
        for path, body in ((group_path("secret", "add-bridge?queue=jobs"), ""),
                           ("/v1/gateway/SNS.Subscribe",
                            {"TopicArn": arn, "Protocol": "canopy", "Endpoint": "secret"})):
            self.assert_refused(self.a.call(path, body), 403, "access list")
            self.a.ok(path, body, headers={"Canopy-Group-Token": token})
        self.a.ok(group_path("secret", "remove-bridge?queue=jobs"), "")
        for verb in ("add-bridge", "remove-bridge"):
            self.assert_refused(self.a.call(group_path("own.a", f"{verb}?queue=jobs"), "",
                                            token=SCOPED), 403, "not limited to a pattern")

    def test_a_bridge_into_a_group_needs_the_right_to_publish(self):
        token, entry = self.group_token("guarded")
        self.a.cli("create", "guarded", "--allow-publish", entry)
        self.act("CreateQueue", QueueName="source")
        path = group_path("guarded", "add-bridge?queue=source&direction=to_group")
        self.assert_refused(self.a.call(path, ""), 403, "access list")
        added = self.a.ok(path, "", headers={"Canopy-Group-Token": token})
        self.assertEqual((added["direction"], added["joined"]), ("to_group", True))
        for query, status, text in (("", 409, "loop"), ("&direction=up", 400, "to_group"),
                                    ("&from=soon", 400, "earliest")):
            self.assert_refused(
                self.a.call(group_path("guarded", f"add-bridge?queue=source{query}"), ""),
                status, text)
        self.a.ok(group_path("guarded", "remove-bridge?queue=source&direction=to_group"), "")

    def test_only_an_admin_acts_on_queues_and_topics(self):
        for token in (*(right for right in TOKENS if right != "admin"), SCOPED):
            for action in ("CreateQueue", "DeleteQueue", "SetQueueAttributes", "SNS.Subscribe"):
                outcome = self.a.call(f"/v1/gateway/{action}", {"QueueName": "no"}, token=token)
                self.assertEqual(outcome[0], 403, (token, action))

    def test_queues_are_found_by_a_prefix(self):
        names = ["-a", "1", "10", "9z", "A", "a", "ab", "abc", "b", "ba", "z"]
        regions = ("eu-west-1", "us-west-2")
        for region in regions:
            for name in names:
                self.a.ok(f"/v1/gateway/CreateQueue?region={region}", {"QueueName": name})
        for prefix in (*names, "-", "0", "aa", "abcd", "c", "zz"):
            found = self.a.ok(f"/v1/queues?prefix={prefix}")["queues"]
            self.assertCountEqual(
                [(queue["region"], queue["name"]) for queue in found],
                [(region, name) for region in regions for name in names if name.startswith(prefix)])

    def test_a_client_is_listed_until_it_disconnects(self):
        def streams():
            return [[client[key] for key in ("name", "groups", "delivered")]
                    for client in self.a.ok("/v1/clients")["clients"]
                    if client["protocol"] == "events"]

        events = self.events(self.a, "news", "?name=reader")
        self.a.publish("news", "x")
        events.next()
        self.assertEqual(streams(), [["reader", ["news"], 1]])
        events.close()
        until(lambda: streams() == [], streams)

    def test_a_topic_reports_an_error_that_it_retries_without_the_password(self):
        # This handler answers every POST with status 501.
        server = self.enterContext(
            http.server.HTTPServer(("127.0.0.1", 0), http.server.BaseHTTPRequestHandler))
        threading.Thread(target=server.serve_forever, args=[0.05]).start()
        self.addCleanup(server.shutdown)
        arn = self.act("SNS.CreateTopic", Name="hooks")["TopicArn"]
        self.assertNotIn("last_error", self.act("SNS.GetTopicStats", TopicArn=arn))
        address = f"127.0.0.1:{server.server_port}/"
        self.act("SNS.Subscribe", TopicArn=arn, Protocol="http",
                 Endpoint=f"http://user:hunter2@{address}")
        error = until(lambda: self.act("SNS.GetTopicStats", TopicArn=arn).get("last_error"))
        self.assertRegex(error, f"{address}: .*501")
        self.assertNotIn("hunter2", error)
        self.assertIn(error, self.a.cli("topic", "stats", "hooks"))


if __name__ == "__main__":
    unittest.main()
