"""What an administrator does in the console on an ordinary day.

everyday_direct_test.py and everyday_proxied_test.py run these cases, each in its own setting.
"""

import contextlib
import signal
import time

from browser_case import Keys
from harness.full_run import full_only
from harness.process import free_port
from support.waiting import until
from support.web_case import GATEWAY, MARKUP, group_path

PLACE = "us-east-1:000000000000"
GROUP_TOKEN = "manager-0123456789abcdef"


class EverydayCases:
    """For a subclass of BrowserCase, which may override storage() and expose()."""

    @classmethod
    def storage(cls, name):
        """The arguments that give a gateway its storage."""
        return []

    @classmethod
    def expose(cls, peer):
        """Sets the URL under which the browser reaches this daemon."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.a = cls.start("a", *GATEWAY, *cls.storage("a"))
        cls.b, cls.c = (cls.start(name, "--join", cls.a.address) for name in "bc")
        cls.expose(cls.a)

    def act(self, action, **parameters):
        return self.a.ok(f"/v1/gateway/{action}", parameters)

    def open_queue(self, name, bodies):
        url = self.act("CreateQueue", QueueName=name)["QueueUrl"]
        for body in bodies:
            self.act("SendMessage", QueueUrl=url, MessageBody=body)
        self.visit(self.a, "queues", f"arn:aws:sqs:{PLACE}:{name}")
        return url

    def publish(self, name, payloads, peer=None):
        batch = {"messages": [{"payload": str(payload)} for payload in payloads]}
        return (peer or self.a).ok(group_path(name, "batch?allow_empty=true"), batch)["results"][0]

    def open_log(self, name, payloads):
        """Returns the log's epoch."""
        self.a.ok(group_path(name, "create?mode=durable"), "")
        epoch = self.publish(name, payloads)["epoch"]
        self.visit(self.a, "groups", name)
        self.see("up to the newest", "#stored-state")
        return epoch

    def history(self, name):
        return self.a.ok(group_path(name, "history"))

    def see_all(self, selector, expected):
        texts = [str(each) for each in expected]
        until(lambda: self.select(selector) == texts, lambda: self.select(selector))

    def start_tail(self, peer, name):
        self.visit(peer, "groups", name)
        self.press("Start tail")
        self.see("live", "#tail-state")

    def start_pair(self, name):
        """A ring of its own: a gateway, and a daemon that serves the console and may fail."""
        store = self.start(f"{name}_store", *GATEWAY, *self.storage(name))
        viewer = self.start(name, "--join", store.address, web=f"127.0.0.1:{free_port()}")
        for peer in store, viewer:
            self.addCleanup(peer.kill)
        self.addCleanup(self.browser.get, "about:blank")
        self.expose(viewer)
        return store, viewer

    @contextlib.contextmanager
    def new_tab(self):
        before = self.browser.current_window_handle
        self.browser.switch_to.new_window("tab")
        try:
            yield
        finally:
            self.browser.close()
            self.browser.switch_to.window(before)

    def test_the_tail_keeps_count_of_losses_and_notices_a_silent_daemon(self):
        store, viewer = self.start_pair("restarted")
        store.ok(group_path("audit", "create?mode=durable"), "")
        self.start_tail(viewer, "audit")
        self.publish("audit", ["first"], store)
        self.see("1 received", "#tail-count")
        viewer.stop()
        self.see("reconnecting", "#tail-state")
        self.see("is not connected", "#tail")
        self.publish("audit", range(30), store)
        store.ok(group_path("audit", "purge"), "")
        self.publish("audit", range(250), store)
        viewer.start()
        self.see("251 received", "#tail-count")
        self.assertEqual(self.select("#tail .notice"), [], "the report has scrolled out")
        self.assertEqual(self.select("#tail-losses"), ["30 lost"])

        store.stop()  # so that nobody evicts the paused daemon
        viewer.signal(signal.SIGSTOP)
        self.see("no answer", "#tail-state")
        self.see("has stopped answering", "#tail")
        viewer.signal(signal.SIGCONT)
        until(lambda: self.select("#tail-state") != ["no answer"])
        self.assertEqual(self.select("#tail-losses"), ["30 lost"])

    @full_only
    def test_the_tail_accounts_for_every_message_of_a_long_pause(self):
        store, viewer = self.start_pair("paused")
        name = next(name for name in map("ticks{}".format, range(20))
                    if self.events(store, name)
                    and store.ok(group_path(name, "tree"))["nodes"][0]["name"] == store.name)
        self.start_tail(viewer, name)
        for number in range(680):
            if number in (40, 640):
                viewer.signal(signal.SIGSTOP if number == 40 else signal.SIGCONT)
            store.publish(name, str(number))
            time.sleep(0.1)
        self.see("679", "#tail")
        received = int(self.select("#tail-count")[0].split()[0])
        self.assertEqual(self.select("#tail-losses .bad"), [f"{680 - received} lost"])

    def test_a_stopped_tail_marks_its_hole(self):
        self.start_tail(self.a, "holed")
        self.publish("holed", ["before"])
        self.see("before", "#tail")
        self.press("Stop tail")
        self.publish("holed", ["missed"])
        self.press("Start tail")
        self.see("live", "#tail-state")
        self.publish("holed", ["after"])
        self.see("after", "#tail")
        self.assertRegex("|".join(self.select("#tail .message")),
                         r"^[^|]*after\|[^|]*The tail was stopped[^|]*\|[^|]*before$")
        self.assertEqual(self.select("#tail-losses"), ["1 gap of unknown size"])
        self.select("[aria-label='Filter the tail']", "e")[0].send_keys("missed")
        self.assertEqual(self.select("#tail pre"), [])

    def test_six_tabs_have_a_tail_each(self):
        with contextlib.ExitStack() as tabs:
            for _ in range(6):
                tabs.enter_context(self.new_tab())
                self.start_tail(self.a, "shared")
            self.fill("main", payload="to all tabs")
            self.press("Publish")
            for tab in self.browser.window_handles[1:]:
                self.browser.switch_to.window(tab)
                self.see("to all tabs", "#tail")
                self.assertNotIn("unreachable", self.select("#daemon")[0])

    def test_the_tail_of_a_deleted_group_keeps_its_messages(self):
        self.a.ok(group_path("doomed", "create"), "")
        self.start_tail(self.a, "doomed")
        self.publish("doomed", [MARKUP])
        self.see(MARKUP, "#tail")
        self.a.ok(group_path("doomed", "delete"), "")
        self.see("The tail has ended", "#tail")
        self.assertEqual(self.select("#tail pre, #tail-state"), ["ended", MARKUP])

    def test_one_message_is_received_and_deleted(self):
        url = self.open_queue("mixed", ["good", MARKUP])

        def press_beside(body, text):
            self.press_last(f"//*[@class='message'][pre[starts-with(., '{body}')]]"
                            f"//button[.='{text}']")

        self.press("Receive…")
        self.submit("Received 2 messages", seconds="600")
        self.see("As of", "#peeked-state")
        press_beside("<img", "Delete…")
        self.submit("was deleted")
        self.see_all("#peeked pre", ["good"])
        press_beside("good", "Return")
        self.see_all("#peeked button", [])
        left = self.act("ReceiveMessage", QueueUrl=url, MaxNumberOfMessages=9)["Messages"]
        self.assertEqual([message["Body"] for message in left], ["good"])
        self.see_figures({"Visible": "0", "In flight": "1"})

    def test_a_message_that_was_purged_meanwhile_is_not_reported_as_deleted(self):
        url = self.open_queue("raced", ["taken"])
        self.press("Receive…")
        self.submit("Received 1 message", seconds="600")
        self.see("As of", "#peeked-state")
        self.press("Delete… " + self.select("#peeked .muted")[1])
        self.act("PurgeQueue", QueueUrl=url)
        self.submit("ReceiptHandle")

    def test_the_peeked_messages_say_what_was_searched_and_follow_changes(self):
        self.open_queue("deep", [f"job {number}." for number in range(1, 131)])
        self.press("Peek")
        self.see("job 100.", "#peeked")
        search, = self.select("[aria-label='Filter messages']", "e")
        search.send_keys("job 115.")
        self.see("No match among the first 100 messages", "#peeked")
        self.press("Purge…")
        self.submit("was purged")
        self.see("No messages", "#peeked")
        self.fill("main", MessageBody="job 115.")
        self.press("Send")
        self.see_all("#peeked pre", ["job 115."])

    def test_the_stored_messages_follow_the_log(self):
        self.open_log("followed", [1, 2, 3])
        self.fill("main", payload="4")
        self.press("Publish")
        self.see_all("#stored pre", [1, 2, 3, 4])
        self.press("Purge…")
        self.submit("Removed 1 message", before="#2")
        self.see_all("#stored pre", [2, 3, 4])

        # Changes by others do not move what is being read, but are not concealed either.
        self.fill("main", **{"from": "3"})
        self.press("Browse")
        self.see_all("#stored pre", [3, 4])
        self.publish("followed", [5, 6])
        self.a.ok(group_path("followed", "purge?before=4"), "")
        self.see_all("#stored pre, #stored-state", ["1 message, and 2 newer in the log", 4])
        self.press("Continue")
        self.see_all("#stored pre, #stored-state", ["2 messages, up to the newest", 5, 6])

    def test_positions_and_times_are_pasted_as_they_are_shown(self):
        self.browser.execute_cdp_cmd("Emulation.setTimezoneOverride", {"timezoneId": "Asia/Tokyo"})
        self.addCleanup(self.browser.execute_cdp_cmd, "Emulation.setTimezoneOverride",
                        {"timezoneId": ""})
        self.open_log("pasted", range(1, 1001))
        next_second = int(time.time()) + 1
        until(lambda: time.time() >= next_second)
        self.publish("pasted", [1001, 1002])
        self.press("Latest")
        self.see("#1,002", "#stored")
        position, stored_at = self.select("#stored .message:last-child .row > *")
        for text, expected in ((position, [1002]), (stored_at, [1001, 1002]),
                               ("#15", range(15, 65))):
            self.fill("main", **{"from": text})
            self.press("Browse")
            self.see_all("#stored pre", expected)
        self.press("Add consumer…")
        self.submit("was stored", consumer="reader", **{"from": position})
        self.assertEqual(self.history("pasted")["consumers"], {"reader": 1001})
        self.press("Purge…")
        self.submit("Removed 1,000 messages", before=stored_at)

    def test_a_limit_needs_its_unit(self):
        self.visit(self.a, "groups")
        self.press("Create group…")
        self.submit("Add a unit to 50", name="limited", mode="durable", max_size="50")
        self.submit("Add a unit to 7", max_size="1500 B", max_age="7")
        self.submit("was created", max_age="7 d")
        self.publish("limited", range(15))
        self.press("Retention…")
        self.assertEqual(until(lambda: self.select("dialog [name=max_size]", "e.value")), ["1500B"])
        self.submit("Add a unit to 50", max_size="50")
        kept = self.history("limited")
        self.assertEqual((kept["first"], kept["max_size"]), (1, 1500))
        self.submit("was changed", max_size="50 MiB")
        self.assertEqual(self.history("limited")["max_size"], 50 << 20)

    def test_a_reader_is_told_which_right_it_lacks(self):
        self.open_queue("looked-at", [])
        topic = self.act("SNS.CreateTopic", Name="looked-at")["TopicArn"]
        self.assertEqual(self.select("#rights"), [])
        with self.new_tab():
            for page, name in (("ring", ""), ("groups", ""), ("groups", "g"), ("bridges", ""),
                               ("queues", f"arn:aws:sqs:{PLACE}:looked-at"), ("queues", ""),
                               ("topics", topic), ("topics", "")):
                self.visit(self.a, page, name, token="inspect")
                self.see("Read-only", f"[data-page={page}] #rights")
                self.see("the admin right", "#rights")
            empty = self.start("empty", *GATEWAY)
            self.addCleanup(empty.kill)
            self.expose(empty)
            self.visit(empty, "queues", token="inspect")
            self.see_all("#queues", ["No queues"])

    def test_a_restriction_can_be_undone_and_names_real_peers(self):
        self.a.ok(group_path("guarded", "create"), "")
        self.visit(self.a, "groups", "guarded")
        self.press("Access…")
        self.submit("could no longer change or delete", publish="peer:a")
        self.submit("could no longer change or delete", publish="anyone", manage="peer:b")
        self.submit("at least 16 bytes", token="short", manages=True)
        for grant in ("publish", "join", "manage"):
            values = {"publish": "anyone", "join": "anyone", "manage": "peer:a"}
            self.submit(f"'peer:{grant}-typo' was not found", token=GROUP_TOKEN,
                        **values | {grant: f"peer:a, peer:{grant}-typo"})
        self.submit("was changed", publish="peer:a, peer:b", manage="peer:a")
        self.see("Who may publishpeer:a, peer:b", "#settings")
        self.press("Access…")
        self.submit("was changed", publish="anyone")
        self.see("Who may publishanyone", "#settings")
        self.press("Access…")
        self.submit("was changed", join="peer:future", absent=True)
        self.press("Delete…")
        self.submit("was deleted")

    def test_a_group_is_not_created_out_of_its_creators_reach(self):
        self.visit(self.a, "groups")
        self.press("Create group…")
        self.submit("could no longer change or delete", name="closed", join="peer:typo")
        self.submit("could no longer change or delete", token=GROUP_TOKEN)
        self.submit("'peer:typo' was not found", manages=True)
        self.submit("was created", join="peer:b")
        self.see("Who may managepeer:a, key:", "#settings")
        self.press("Delete…")
        self.submit("was deleted")

    def test_groups_that_are_joined_elsewhere_are_listed(self):
        names = [f"prices{number}" for number in range(6)]
        for name in names:
            for peer in self.b, self.c:
                self.events(peer, name, "?cursor=false")  # the daemon does not await its return
        self.assertLess(len(self.a.ok("/v1/groups?prefix=prices")["groups"]), len(names))
        self.visit(self.a, "groups")
        self.see_all("#groups a[href*=prices]", names)
        self.assertEqual(self.a.ok("/v1/groups?all=true&prefix=prices")["groups"], [])
        self.doCleanups()
        until(lambda: not self.a.ok("/v1/groups?all=true&joined=true&prefix=prices")["groups"])

    def test_each_subscription_has_its_own_state(self):
        topic = self.act("SNS.CreateTopic", Name="fanned")["TopicArn"]
        self.act("CreateQueue", QueueName="present")
        for name in ("late", "missing", "present"):
            self.act("SNS.Subscribe", TopicArn=topic, Protocol="sqs",
                     Endpoint=f"arn:aws:sqs:{PLACE}:{name}")
        self.act("SNS.Publish", TopicArn=topic, Message="x")

        def totals():
            return self.act("SNS.GetTopicStats", TopicArn=topic)

        until(lambda: totals()["retried"] >= 2)
        self.visit(self.a, "topics", topic)
        states = "#subscriptions td:is(:first-child, [data-title=State]) > :first-child"
        self.see_all(states, ["late", "has failed", "missing", "has failed", "present",
                              "confirmed"])
        self.act("CreateQueue", QueueName="late")
        self.a.cli("queue", "call", "SNS.ManageService", '{"Task": "ClearCache"}')  # retries now
        until(lambda: totals()["delivered"] == 2)
        self.browser.refresh()
        self.see_all(states, ["missing", "has failed", "late", "confirmed", "present", "confirmed"])

    def test_the_focus_stays_on_its_row(self):
        epoch = self.open_log("raced", range(10))

        def commit(**positions):
            for name, at in positions.items():
                self.a.ok(group_path("raced", f"commit?consumer={name}&position={epoch}-{at}"), "")
            self.see_all("#consumers td:first-child", sorted(positions, key=positions.get))

        commit(x=1, y=2, z=3)
        self.select("[aria-label='Forget… z']", "e.focus()")
        for positions in ({"x": 6, "y": 5, "z": 4}, {"x": 7, "y": 8, "z": 9}):
            commit(**positions)
            self.assertEqual(self.select(":focus", "e.ariaLabel"), ["Forget… z"])
        self.browser.switch_to.active_element.send_keys(Keys.ENTER)
        self.submit("z was forgotten")
        self.see_all("#consumers td:first-child", ["x", "y"])
        self.assertEqual(self.select("#consumers :focus"), [])
