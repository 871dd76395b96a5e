"""What the console changes and shows, in headless Chromium. The API confirms each effect."""

import contextlib
import json
import subprocess
import unittest

from browser_case import BrowserCase, Keys
from harness.clients.nats import RawNats
from support.waiting import until
from support.web_case import MARKUP, TOKENS, group_path

PLACE = "us-east-1:000000000000"


def queue_arn(name):
    return f"arn:aws:sqs:{PLACE}:{name}"


def topic_arn(name):
    return f"arn:aws:sns:{PLACE}:{name}"


class Actions(BrowserCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        # With credentials, a queue needs a policy that admits a topic.
        keys = cls.folder / "credentials"
        keys.touch(0o600)
        keys.write_text("[default]\naws_access_key_id = key\naws_secret_access_key = secret\n")
        cls.a = cls.start("a", "--gateway", "127.0.0.1:0", "--credentials", keys,
                          "--nats", "127.0.0.1:0")

    def act(self, action, **parameters):
        return self.a.ok(f"/v1/gateway/{action}", parameters)

    def make_queue(self, name):
        return self.act("CreateQueue", QueueName=name)["QueueUrl"]

    def attributes(self, name):
        return self.act("GetQueueAttributes", QueueUrl=f"http://x/000000000000/{name}",
                        AttributeNames=["All"])["Attributes"]

    def bodies(self, url):
        peeked = self.act("PeekMessage", QueueUrl=url, MaxNumberOfMessages=9)
        return [message["Body"] for message in peeked.get("Messages", [])]

    def queues(self, prefix):
        return [queue["name"] for queue in self.a.ok(f"/v1/queues?prefix={prefix}")["queues"]]

    def make_log(self, name, payloads):
        self.a.ok(group_path(name, "create?mode=durable"), "")
        for start in range(0, len(payloads), 1000):
            messages = [{"payload": payload} for payload in payloads[start:start + 1000]]
            receipt = self.a.ok(group_path(name, "batch"), {"messages": messages})["results"][0]
        return receipt["epoch"]

    def history(self, name):
        return self.a.ok(group_path(name, "history"))

    def test_a_queue_is_created_edited_and_deleted(self):
        self.make_queue("work-dead")
        self.visit(self.a, "queues")
        self.press("Create queue…")
        self.submit("alphanumeric", name=MARKUP, VisibilityTimeout="45", deadLetters="work-dead",
                    receives="3")
        self.submit("The queue work is ready", name="work")  # the other fields have stayed
        made = self.attributes("work")
        self.assertEqual((made["VisibilityTimeout"], json.loads(made["RedrivePolicy"])),
                         ("45", {"deadLetterTargetArn": queue_arn("work-dead"),
                                 "maxReceiveCount": 3}))
        self.see("after 3 receives", "#settings")

        self.press("Edit…")
        self.submit("not valid JSON", Policy="{,}", DelaySeconds="7", deadLetters="")
        # Neither a refresh nor the edit undoes the other.
        self.act("SetQueueAttributes", QueueUrl="http://x/000000000000/work",
                 Attributes={"VisibilityTimeout": "50"})
        self.act("SendMessage", QueueUrl="http://x/000000000000/work", MessageBody="x")
        self.see_figures({"Visible": "1"})
        policy = {"Statement": [{"Sid": MARKUP, "Effect": "Allow", "Principal": "*",
                                 "Action": "sqs:SendMessage"}]}
        self.submit("was changed", Policy=json.dumps(policy))
        edited = self.attributes("work")
        self.assertEqual([edited.get(name) for name in ("VisibilityTimeout", "DelaySeconds",
                                                        "RedrivePolicy")], ["50", "7", None])
        self.assertEqual(json.loads(edited["Policy"]), policy)
        self.see("<img src=x", "#settings")

        self.press("Delete…")
        self.browser.switch_to.active_element.send_keys(Keys.ENTER)  # the focus is on Cancel
        self.assertIn("work", self.queues("work"))
        self.press("Delete…")
        self.submit("was deleted")
        self.assertEqual(self.queues("work"), ["work-dead"])

        self.press("Create queue…")
        self.press("Policies, region and account")
        self.submit("line.fifo is ready", name="line", type="fifo", region="eu-west-1",
                    ContentBasedDeduplication=True)
        self.fill("main", attributes=f"kind: {MARKUP}", MessageGroupId="g", MessageBody="first")
        self.press("Send")
        self.see("Sent as")
        self.press("Peek")
        self.see(f"kind: {MARKUP}first", "#peeked")
        self.see("ContentBasedDeduplicationtrue", "#settings")
        self.see("arn:aws:sqs:eu-west-1:000000000000:line.fifo")

    def test_a_topic_from_creation_to_deletion(self):
        closed, admitted = self.make_queue("closed"), self.make_queue("admitted")
        self.visit(self.a, "topics")
        self.press("Create topic…")
        self.submit("orders is ready", name="orders")
        self.press("Subscribe…")
        self.submit("does not admit the topic", queue="closed", admit=False)
        self.press("Subscribe…")
        self.submit("Subscribed.", queue="admitted", RawMessageDelivery=True,
                    FilterPolicy=json.dumps({"kind": [MARKUP]}))
        for kind, message in ((MARKUP, "wanted"), ("other", "unwanted")):
            self.fill("main", attributes=f"kind: {kind}", Message=message)
            self.press("Publish")
            self.see("Published as")
        self.see_figures({"Published": "2", "Dropped": "0", "Filtered": "1", "Delivered": "1",
                          "Backlog": "2"})
        self.assertEqual((self.bodies(closed), self.bodies(admitted)), ([], ["wanted"]))
        self.see("Last error", "#summary")
        self.see(queue_arn("closed"), "#summary")
        self.press("Edit…")
        self.submit("was saved", DisplayName=MARKUP)
        self.see(f"DisplayName{MARKUP}", "#settings")
        self.see("closedsqshas failed", "#subscriptions tr:first-child")
        self.see(f"admittedsqsconfirmed{json.dumps({'kind': [MARKUP]})}", "#subscriptions")

        self.press("Edit… admitted")
        self.submit("was saved", FilterPolicy='{"a": {"b": [1]}}', FilterPolicyScope="MessageBody",
                    deadLetters="closed")
        self.see('{"a": {"b": [1]}} in the bodyraw, dead letters to closed', "#subscriptions")
        self.press("Edit… admitted")
        self.submit("was saved", FilterPolicy="", FilterPolicyScope="MessageAttributes",
                    deadLetters="", RawMessageDelivery=False)
        self.see("admittedsqsconfirmednoneenvelopeEdit", "#subscriptions")
        self.press("Unsubscribe… closed")
        self.submit("Unsubscribed")
        self.press("Subscribe…")
        self.submit("Subscribed.", kind="canopy", group=MARKUP)
        listed = self.act("SNS.ListSubscriptionsByTopic", TopicArn=topic_arn("orders"))
        self.assertEqual([each["Endpoint"] for each in listed["Subscriptions"]],
                         [queue_arn("admitted"), MARKUP])
        self.see(MARKUP, "#subscriptions")

        self.press("Topics")
        self.see("orders0", "#topics")
        self.press("orders")
        self.press("Delete…")
        self.submit("was deleted")
        self.assertNotIn("orders", str(self.act("SNS.ListTopics")))

    def test_a_group_is_created_changed_and_deleted(self):
        name = f"log {MARKUP}"
        self.visit(self.a, "groups")
        self.press("Create group…")
        self.submit("max_age", name=name, mode="durable", max_age="soon", max_size="10MiB")
        self.submit("was created", max_age="2d")
        self.see_figures({"Retention": "2 d, 10 MiB", "Stored messages": "0"})
        self.press("Retention…")
        self.submit("was changed", max_age="36h")
        self.assertEqual([self.history(name)[key] for key in ("max_age_ms", "max_size")],
                         [36 * 3600_000, 10 << 20])
        for number in range(5):
            self.a.publish(name, str(number))

        self.press("Add consumer…")
        self.submit("was stored", consumer="reader", **{"from": "2"})
        self.assertEqual(self.history(name)["consumers"], {"reader": 1})
        self.press("Purge…")
        self.submit("Removed 3 messages", before="4")
        self.see("Messages were removed before reader had read them")
        self.assertEqual(self.rows("#consumers")[0][:3], ["reader", "2", "2"])
        self.press("Move… reader")
        self.submit("was stored", **{"from": "5"})
        self.assertEqual(self.events(self.a, name, "?consumer=reader").next()["payload"], "4")
        self.doCleanups()
        self.press("Forget… reader")
        self.submit("was forgotten")
        self.assertEqual(self.history(name)["consumers"], {})

        self.press("Delete…")
        self.submit("was deleted")
        self.assertEqual(self.a.call(group_path(name, "access"))[0], 404)

    def test_an_access_list_is_changed_with_a_group_token(self):
        token, entry = self.group_token("managers")
        self.a.cli("create", "guarded", "--allow-manage", entry, "--allow-join", entry)
        self.visit(self.a, "groups", "guarded")
        self.see("This group is restricted")
        self.select("[aria-label='Group token']", "e")[0].send_keys(token, Keys.TAB)
        self.press("Access…")
        self.submit("was changed", publish="nobody")
        self.see("Who may publishnobody", "#settings")
        self.assertEqual(self.a.call(group_path("guarded", "messages"), "x")[0], 403)

    def test_a_durable_group_is_browsed_and_searched(self):
        epoch = self.make_log("events", [f"event {number}" for number in range(1, 6096)] + [MARKUP])
        self.a.ok(group_path("events", f"commit?consumer=%3Cimg%3E&position={epoch}-100"), "")
        self.visit(self.a, "groups", "events")
        self.see_figures({"Stored messages": "6,096", "Positions": "1–6,096",
                          "Largest lag": "5,996"})
        self.assertEqual(self.rows("#consumers")[0][:4], ["<img>", "5,996", "0", "100"])

        def see_stored(expected):
            until(lambda: self.select("#stored pre") == expected,
                  lambda: self.select("#stored pre, #stored-state"))

        see_stored([f"event {number}" for number in range(6047, 6096)] + [MARKUP])
        self.fill("main", **{"from": "101"})
        self.press("Browse")
        see_stored([f"event {number}" for number in range(101, 151)])
        self.press("Continue")
        see_stored([f"event {number}" for number in range(151, 201)])
        self.fill("main", text="EVENT 599", **{"from": ""})
        self.press("Browse")
        see_stored([f"event {number}" for number in (599, *range(5990, 6000))])
        self.see("11 of 6,096 messages match, up to the newest", "#stored-state")
        self.fill("main", **{"from": "sometime"})
        self.press("Browse")
        self.see("must be earliest, a position")
        self.assertEqual(self.history("events")["consumers"], {"<img>": 100})

    def test_the_tail_filters_and_pauses(self):
        self.visit(self.a, "groups", "ticks.*")
        self.press("Start tail")
        self.see("live", "#tail-state")
        self.a.ok(group_path("ticks.eu", "batch"),
                  {"messages": [{"payload": f"tick {number}"} for number in range(300)]})
        self.see("300 received", "#tail-count")
        self.assertEqual(self.select("#tail pre"), [f"tick {n}" for n in range(299, 99, -1)])
        self.select("[aria-label='Filter the tail']", "e")[0].send_keys("tick 9")
        matching = [f"tick {number}" for number in (*range(99, 89, -1), 9)]
        self.assertEqual(self.select("#tail pre"), matching)
        self.press("Pause")
        self.a.publish("ticks.us", "tick 900")
        self.see("301 received", "#tail-count")
        self.assertEqual(self.select("#tail pre"), matching)
        self.press("Resume")
        self.see("ticks.ustick 900", "#tail")
        self.press("Clear")
        self.assertEqual(self.select("#tail pre"), [])

    def test_a_bridge_is_added_and_removed(self):
        url = self.make_queue("bridged")
        self.visit(self.a, "bridges")
        self.press("Add bridge…")
        self.submit("No such queue", group=MARKUP, queue="missing")
        self.submit("Bridged", queue="bridged")
        self.a.publish(MARKUP, "across")
        until(lambda: self.bodies(url) == ["across"])
        self.see(f"{MARKUP}bridgedjoined00001", "#bridges")
        self.press("bridged")
        self.see_figures({"Visible": "1"})
        self.press("Remove…")
        self.submit("was removed")
        self.assertEqual(self.a.ok("/v1/bridges"), {"bridges": []})

    def test_a_bridge_into_a_group_is_added_and_removed(self):
        self.make_queue("feeding")
        self.visit(self.a, "bridges")
        self.press("Add bridge…")
        self.submit("Bridged feeding to fed", group="fed", queue="feeding", direction="to_group")
        self.see("feedingfedrunning", "#bridges")
        self.press("Remove…")
        self.submit("was removed")
        self.assertEqual(self.a.ok("/v1/bridges"), {"bridges": []})

    def test_the_clients_of_every_protocol_are_listed(self):
        self.visit(self.a, "clients")
        self.browser.execute_script("""
            const url = `ws://${location.host}/v1/ws?access_token=${arguments[0]}`;
            const socket = new WebSocket(url);
            socket.onopen = () => socket.send('{"op": "subscribe", "group": "watched"}');
            """, TOKENS["inspect"])
        self.addCleanup(self.browser.get, "about:blank")
        self.events(self.a, "watched", "?name=%3Cimg%3E")
        joined = self.enterContext(subprocess.Popen(self.a.client("join", "watched"),
                                                    stdout=subprocess.DEVNULL))
        self.addCleanup(joined.kill)
        nats = self.enterContext(contextlib.closing(RawNats(self.a.nats_url())))
        nats.connect(auth_token=TOKENS["inspect"])

        def watching():
            return sorted((row[1], row[6]) for row in self.rows("#clients") if row[3] == "watched")

        until(lambda: len(watching()) == 3, lambda: self.rows("#clients"))
        self.a.publish("watched", "x")
        until(lambda: watching() == [("Command line", "1"), ("Event stream", "1"),
                                     ("WebSocket", "1")], watching)
        self.see_figures({"NATS": "1"})
        self.see("<img>Event stream", "#clients")
        joined.kill()
        self.see_figures({"Command line": "0"})

    def test_long_lists_are_sorted_paged_and_searched(self):
        peer = self.start("many", "--gateway", "127.0.0.1:0", "--allow-anonymous",
                          *(f"--queue=q{number:04}" for number in range(1100)))
        self.addCleanup(peer.kill)
        peer.make_dead_letter("p", "x")
        for _ in range(2):
            peer.sqs("SendMessage", QueueUrl="http://x/000000000000/q0700", MessageBody="x")

        def see_first(*names):
            until(lambda: self.select("#queues tbody a")[:len(names)] == list(names),
                  lambda: self.select("#queues tbody a"))

        self.visit(peer, "queues")
        see_first("p-dead", "p", "q0000")  # dead letters come first
        self.see("1–50 of 1,000")
        self.press("Next")
        see_first("q0048")
        self.press("Visible")
        see_first("q0700", "p-dead")
        self.assertEqual(self.select("[aria-sort=descending]"), ["Visible"])
        self.press("Queue")
        see_first("p", "p-dead")
        self.select("[type=search]", "e")[0].send_keys("q1099")
        see_first("q1099")
        self.press("q1099")
        self.see_figures({"Visible": "0"})

    def pages(self):
        """Makes an object of each kind, and returns each page with a text that it shows last."""
        name = "shown-" + "x" * 70
        self.make_queue(name)
        self.act("SNS.CreateTopic", Name=name)
        self.act("SNS.Subscribe", TopicArn=topic_arn(name), Protocol="sqs",
                 Endpoint=queue_arn(name))
        epoch = self.make_log(name, ["y" * 300])
        self.a.ok(group_path(name, f"commit?consumer={name}&position={epoch}-1"), "")
        self.a.ok(group_path(name, f"add-bridge?queue={name}"), "")
        self.addCleanup(self.a.ok, group_path(name, f"remove-bridge?queue={name}"), "")
        return [("overview", "", "Checks"), ("ring", "", "healthy"), ("groups", "", name),
                ("groups", name, "yyy"), ("queues", "", name),
                ("queues", queue_arn(name), "joined"),
                ("topics", "", "Published"), ("topics", topic_arn(name), "Rates"),
                ("bridges", "", "joined"), ("clients", "", "NATS"), ("storage", "", "available")]

    def test_a_reader_sees_no_control_that_changes_something(self):
        self.visit(self.a, "ring")
        self.press("Sign out")
        until(lambda: self.select("[name=token]"))
        self.addCleanup(self.browser.execute_script, "sessionStorage.clear(); location.reload()")
        for page, name, text in self.pages():
            self.visit(self.a, page, name, token="inspect")
            self.see(text)
            changing = [label for label in self.select("main button")
                        if label.endswith("…") or label in ("Send", "Publish", "Peek")]
            self.assertEqual(changing, [], page)

    def test_every_page_fits_a_phone_and_labels_its_controls(self):
        self.browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": 375, "height": 700, "deviceScaleFactor": 1, "mobile": False})
        self.addCleanup(self.browser.execute_cdp_cmd, "Emulation.clearDeviceMetricsOverride", {})
        for page, name, text in self.pages():
            self.visit(self.a, page, name)
            self.see(text)
            overflows = self.select("html, .table", "e.scrollWidth - e.clientWidth")
            self.assertEqual(set(overflows), {0}, page)
            unlabelled = self.select("input:not([type=hidden]), select, textarea",
                                     "!e.labels.length && !e.ariaLabel && e.outerHTML")
            self.assertEqual([each for each in unlabelled if each], [], page)


if __name__ == "__main__":
    unittest.main()
