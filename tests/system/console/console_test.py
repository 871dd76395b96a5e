"""The web console in headless Chromium, against a real ring."""

import contextlib
import functools
import http.server
import json
import subprocess
import threading
import time
import unittest
import urllib.request

from browser_case import BrowserCase, Keys, webdriver
from busy_group import BusyGroup, copies_of, edges_of
from harness.clients.nats import RawNats
from harness.cluster.postgres import Cluster
from harness.paths import SOURCE
from harness.process import Process
from support.waiting import until
from support.web_case import GATEWAY, MARKUP, TOKENS


class Console(BrowserCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.a = cls.start("a", *GATEWAY)
        cls.b = cls.start(MARKUP, "--join", cls.a.address)

    def test_sign_in_empty_pages_and_a_lost_daemon(self):
        peer = self.start("alone")
        self.browser.get(f"{peer.url}/#/groups")
        self.type("token", "wrong", Keys.ENTER)
        self.see("not listed")
        self.type("token", Keys.BACKSPACE * 5, TOKENS["inspect"], Keys.ENTER)
        self.see("No groups here")
        self.type("group", "..", Keys.ENTER)
        self.see("has no tree")
        self.see("the publish right")
        self.press("Queues")
        self.see("serves no queues")
        peer.kill()
        self.see("cannot be reached")

    def test_an_inspect_token_opens_the_pages_and_the_tail(self):
        token, path = "inspect-0123456789abcdef", self.folder / "inspect"
        path.write_text(f"{token} inspect\n")
        peer = self.start("inspected", "--http-token-file", path, tokens=False)
        self.browser.get(f"{peer.url}/#/groups/news")
        self.type("token", token, Keys.ENTER)
        self.see("the publish right")
        self.press("Start tail")
        self.see("live", "#tail-state")

    def test_nats_clients_are_listed(self):
        peer = self.start("broker", "--nats", "127.0.0.1:0")
        self.visit(peer, "clients")
        self.see(peer.nats_url())
        with contextlib.closing(RawNats(peer.nats_url())) as client:
            self.assertEqual(client.connect(auth_token=TOKENS["work"], name=MARKUP), [])
            self.see(MARKUP, "#clients table")
            client.flush("SUB orders.> 1", "SUB <b>x</b> workers 2", "SUB a@b 3")
            until(lambda: self.select("#clients a") == ["<b>x</b>", "a@b@", "orders.>"],
                  lambda: self.rows("#clients"))
            client.flush(*(f"SUB many.{sid} {sid}" for sid in range(4, 101)))
            self.see(" and 92 more", "#clients table")
            self.assertEqual(len(self.select("#clients a")), 8)
        self.see("No clients here")

    def test_the_daemons_own_groups_are_hidden(self):
        peer = self.start("busy", *GATEWAY, "--nats", "127.0.0.1:0")
        peer.cli("create", "canopy.orders")
        self.events(peer, "canopy.placement@other")
        until(lambda: "@$canopy-daemon" in str(peer.ok("/v1/groups")))
        self.visit(peer, "groups")
        self.see_figures({"Groups": "2"})
        self.assertEqual(self.select("#groups a"), ["canopy.orders", "canopy.placement@other"])

    def test_an_access_list_names_its_peers(self):
        creator = self.start("creator", "--join", self.a.address)
        ids = {peer["name"]: peer["id"] for peer in self.a.ok("/v1/ring")["peers"]}
        creator.cli("create", "named", "--allow-manage",
                    f"peer:creator,peer:a,id:{ids[MARKUP]},peer:absent")
        printed = self.a.cli("access", "named").splitlines()[-1].split(maxsplit=1)[1]
        self.assertEqual((printed.count("peer:"), printed.count("id:")), (3, 1))
        self.visit(creator, "groups", "named")
        self.see(f"Who may subscribeanyoneWho may manage{printed}", "#settings")

        def managers():
            return set(creator.ok("/v1/groups/named/access")["manage"].split(", "))

        before = managers()
        self.press("Access…")
        self.assertEqual(until(lambda: self.select("dialog [name=manage]", "e.value")), [printed])
        self.submit("was changed", manage=f"{printed}, id:{'0' * 40}", absent=True)
        self.assertEqual(managers(), {*before, f"id:{'0' * 40}"})

        # A daemon that starts later has never met the creator.
        creator.cli("shutdown")
        until(lambda: "creator" not in str(self.a.ok("/v1/ring")["peers"]))
        late = self.start("late", "--join", self.a.address)
        self.addCleanup(late.cli, "shutdown")
        self.visit(late, "groups", "named")
        self.see("peer:creator", "#settings")

    def test_the_routes_of_a_sole_publisher_are_drawn(self):
        self.events(self.a, "lent")
        root = self.a.ok("/v1/groups/lent/tree")["nodes"][0]["name"]
        publisher = self.b if root == self.a.name else self.a
        self.visit(self.a, "groups", "lent")

        def drawn():
            publisher.query("publish", "lent", "tick")
            return self.select("#routes [data-peer]", "e.dataset.peer")

        self.assertEqual(until(drawn), [publisher.name, self.a.name])

    def test_file_transfers_are_listed_and_their_names_stay_text(self):
        self.visit(self.a, "files")
        self.see("No transfers here")
        sent = self.folder / "<img src=x>"
        sent.write_text("data")
        command = self.b.client("file", "receive", "files", "--into", self.folder / "received")
        with Process(self.folder / "receiver.log", command):
            self.a.query("file", "send", "files", sent)
        for text in (sent.name, "to 1 of 1", "100 %"):
            self.see(text, "#transfers table")

    def test_a_published_message_is_seen_and_markup_stays_text(self):
        events = self.events(self.b, MARKUP)
        self.visit(self.a, "groups", MARKUP)
        self.press("Start tail")
        self.see("live", "#tail-state")
        self.type("payload", f"{MARKUP}\n\ndata: 2")
        self.type("headers", "<i>: <b>")
        self.press("Publish")
        self.assertEqual(events.next()["payload"], f"{MARKUP}\n\ndata: 2")
        self.see(f"<i>: <b>{MARKUP}\n\ndata: 2", "#tail")
        self.see(MARKUP, "#tree")
        self.assertEqual(self.select("main img, main i, main b"), [])
        self.press("Ring")
        self.see(f"{MARKUP}healthy", "#ring table")

    def test_the_tree_is_redrawn_when_a_forwarder_is_killed(self):
        options = ("--scribe-children", "2")
        peers = {"p0": self.start("p0", *options)}
        for name in ("p1", "p2", "p3", "p4"):
            peers[name] = self.start(name, "--join", peers["p0"].address, *options)
        for peer in peers.values():
            self.events(peer, "deep")

        def inner_nodes():
            nodes = peers["p0"].ok("/v1/groups/deep/tree")["nodes"]
            return [nodes[node["parent"]]["name"] for node in nodes if node["parent"]]

        def drawn():
            return set(self.select("[data-peer]", "e.dataset.peer"))

        forwarder = peers.pop(until(inner_nodes)[0])
        self.visit(next(iter(peers.values())), "groups", "deep")
        until(lambda: drawn() == {forwarder.name, *peers}, drawn)
        forwarder.kill()
        until(lambda: drawn() == set(peers), drawn)

    def test_redrive_send_and_purge(self):
        url = self.a.make_dead_letter("jobs", MARKUP)

        def bodies():
            peeked = self.a.sqs("PeekMessage", QueueUrl=url, MaxNumberOfMessages=9)
            return [message["Body"] for message in peeked.get("Messages", [])]

        self.visit(self.a, "queues")
        self.press("jobs-dead")
        self.press("Peek")
        self.see(MARKUP, "#peeked")
        self.press("Redrive…")
        self.press("Redrive")
        self.see("completed, 1 message moved")
        self.press("jobs")
        self.see("dead letters go to")
        self.press("Purge…")
        self.browser.switch_to.active_element.send_keys(Keys.ENTER)  # the focus is on Cancel
        self.type("MessageBody", "second", Keys.TAB, Keys.ENTER)
        self.see("Sent as")
        self.assertCountEqual(bodies(), [MARKUP, "second"])
        self.press("Purge…")
        self.press("Purge")
        self.see("was purged")
        self.assertEqual(bodies(), [])

    def test_topics_and_their_subscriptions(self):
        self.visit(self.a, "topics")
        self.see("No topics")
        self.a.sqs("CreateQueue", QueueName="inbox")
        place = "us-east-1:000000000000"
        for action in ("CreateTopic&Name=news", f"Subscribe&TopicArn=arn:aws:sns:{place}:news"
                       f"&Protocol=sqs&Endpoint=arn:aws:sqs:{place}:inbox"):
            form = f"Version=2010-03-31&Action={action}".encode()
            urllib.request.urlopen(self.a.queues_url(), form).close()
        self.press("news")
        self.see("inboxsqsconfirmed", "#subscriptions")
        self.assertNotIn("news", str(self.a.ok("/v1/queues")))

    def test_storage_on_postgresql(self):
        cluster = self.enterContext(Cluster())
        peer = self.start("owner", *GATEWAY, *cluster.storage_arguments("canopy"),
                          "--storage-partitions", "2")
        self.addCleanup(peer.kill)
        job = peer.ok("/v1/storage/weight", {"pool": "default", "weight": 73})["job"]
        until(lambda: peer.ok("/v1/storage/job", {"job": job})["finished"])
        self.visit(peer, "storage")
        self.see("–available73", "#pools")
        self.see("default1owner–available", "#partitions")
        peer.sqs("CreateQueue", QueueName="placed")
        self.press("Queues")
        self.press("placed")
        self.see("owner–available", "#placement")
        self.assertEqual(peer.metrics()["canopy_storage_partitions_unavailable"], 0)
        self.assertEqual(peer.call("/v1/placement?queue=missing")[0], 404)

    def test_the_browser_example_works_only_from_a_listed_origin(self):
        files = functools.partial(http.server.SimpleHTTPRequestHandler,
                                  directory=SOURCE / "docs/examples/http")
        site = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), files))
        threading.Thread(target=site.serve_forever, args=[0.05]).start()
        self.addCleanup(site.shutdown)
        origin = f"http://127.0.0.1:{site.server_port}"
        listing = self.start("listing", "--http-origin", origin)
        for peer, text in ((listing, "hello from a browser"), (self.a, "not connected")):
            self.browser.get(
                f"{origin}/pubsub.html?{peer.name}#url={peer.url}&token={TOKENS['admin']}")
            self.see(text, "#log")
        self.browser.get("about:blank")  # the page would keep retrying
        self.browser.get_log("browser")  # discards the expected CORS errors


class Traffic(BrowserCase):
    SCOPED = "scoped-0123456789abcdef"

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        with cls.token_file.open("a") as tokens:
            tokens.write(f"{cls.SCOPED} inspect:orders.>\n")
        cls.a = cls.start("a", *GATEWAY)
        cls.b = cls.start(MARKUP, "--join", cls.a.address)

    def spawn(self, peer, *words, **options):
        process = self.enterContext(subprocess.Popen(peer.client(*words), **options))
        self.addCleanup(process.kill)
        return process

    def join(self, peer, *words, stdout=subprocess.DEVNULL):
        process = self.spawn(peer, "join", *words, stdout=stdout, stderr=subprocess.PIPE)
        self.assertIn(b"joined", process.stderr.readline())

    def publish(self, peer, name, lines, size=10):
        """Publishes so many lines every 50 ms, until the test ends."""
        process = self.spawn(peer, "publish", name, "--lines", "--allow-empty",
                             stdin=subprocess.PIPE, bufsize=0)

        def feed():
            with contextlib.suppress(BrokenPipeError, ValueError):
                while True:
                    process.stdin.write((b"x" * size + b"\n") * lines)
                    time.sleep(0.05)

        threading.Thread(target=feed, daemon=True).start()

    def script_measurements(self):
        """Opens a page without traffic. From then on, answer() decides what /v1/top returns."""
        self.visit(self.a, "files", token="inspect")
        self.browser.refresh()  # ends a measurement that an earlier page has started
        self.see("No transfers here")
        self.addCleanup(self.browser.get, "about:blank")
        self.browser.execute_script("""
            const real = window.fetch;
            window.measurements = [];
            window.fetch = (request) => (request.url.endsWith('/v1/top')
                ? new Promise((resolve) => { measurements.push(resolve); }) : real(request));""")

    def waiting_calls(self):
        return self.browser.execute_script("return measurements.length")

    def answer(self, status=200, **fields):
        body = {"names": [], "slow": [], "peers": 2, "complete": True, "missing": [], "reasons": {}}
        until(self.waiting_calls)
        self.browser.execute_script("measurements.pop()(new Response(...arguments))",
                                    json.dumps(body | fields), {"status": status})

    def test_the_busiest_names_and_the_slow_subscribers(self):
        self.join(self.b, "prices")
        self.join(self.b, MARKUP, "--name", MARKUP, "--flow", "drop", stdout=subprocess.PIPE)
        self.publish(self.b, "prices", 100)
        self.publish(self.a, MARKUP, 10, 60_000)
        self.publish(self.a, "unheard", 1)
        self.visit(self.a, "groups", token="inspect")
        expected = [["prices", MARKUP, MARKUP], [MARKUP, "a", MARKUP], ["unheard", "a", "–"]]
        until(lambda: [[row[0], *row[3:]] for row in self.rows("#busiest")] == expected,
              lambda: self.rows("#busiest"))
        for row in self.rows("#busiest"):
            self.assertRegex(f"{row[1]} {row[2]}", r"^[\d.]+K?/s [\d.]+ (Ki|Mi)?B/s$")
        self.see("in all, on 2 peers", "#traffic-totals")
        self.see(f"{MARKUP * 3}losing", "#slow")
        self.press("Overview")
        self.see_figures({"Slow subscribers": "1"})
        self.assertRegex(self.figures()["Published to groups"], r"^[\d.]+ [KM]iB/s$")
        self.assertRegex(self.select("[aria-label='Group rates'] .legend")[0], r"^published [1-9]")
        self.assertEqual(self.select(".columns h2"),
                         ["Group rates", "Queued messages", "Queue rates", "Topic rates"])
        self.assertEqual(self.select("main .notice.warn"), [])

    def test_one_call_at_a_time_and_only_for_a_visible_page(self):
        def set_hidden(hidden):
            self.browser.execute_script("""
                const [value] = arguments;
                Object.defineProperty(document, 'hidden', {value, configurable: true});
                document.dispatchEvent(new Event('visibilitychange'));""", hidden)

        self.script_measurements()
        for page, title in (("Groups", "Busiest names"), ("Overview", "Group rates")) * 2:
            self.press(page)
            self.see(title)
            set_hidden(False)
            self.assertEqual(self.waiting_calls(), 1)
        for leave, come_back in ((lambda: set_hidden(True), lambda: set_hidden(False)),
                                 (lambda: self.press("Files"), lambda: self.press("Groups"))):
            leave()
            self.answer()
            time.sleep(1.5)  # longer than the pause between measurements
            self.assertEqual(self.waiting_calls(), 0)
            come_back()
            until(self.waiting_calls)

    def test_incomplete_limited_and_failed_measurements(self):
        self.script_measurements()
        self.press("Groups")
        name = {"group": "orders.eu", "messages_per_s": 0.5, "bytes_per_s": 0.4, "publishers": 12,
                "publisher_names": list("abcdefgh"), "subscribers": 0, "subscriber_names": []}
        slow = [{"group": "orders.eu", "peer": "b", "subscriber": state, "state": state, "lost": 0}
                for state in ("limiting", "losing", "lagging")]
        self.answer(names=[name], slow=slow, complete=False, missing=[MARKUP],
                    reasons={MARKUP: "no_answer"})
        self.see(f"is incomplete. It lacks the traffic of {MARKUP} (no answer).")
        self.see("The names that your token may see, on 2 peers", "#traffic-totals")
        self.assertEqual(self.rows("#busiest"),
                         [["orders.eu", "0.5/s", "0 B/s", "a, b, c and 9 more", "–"]])
        self.assertEqual([(row[0], row[4]) for row in self.rows("#slow")],
                         [("losing", "unknown"), ("lagging", "0"), ("limiting", "0")])
        self.answer(503, message="busy")
        self.see("The traffic could not be measured. Busy")
        self.answer()
        self.see("Nothing was published", "#busiest")
        self.assertEqual(self.select("main .stack .notice, :not([hidden]) > .card > #slow"), [])
        self.press("Overview")
        self.answer(complete=False, messages_per_s=5, bytes_per_s=2048)
        self.see("is incomplete. It covers only 2 peers.", "[aria-label='Group rates']")
        self.see_figures({"Published to groups": "2 KiB/s+"})
        self.answer()
        self.see_figures({"Published to groups": "–"})

    def test_a_token_with_a_pattern_is_told_why_it_cannot_sign_in(self):
        self.browser.get(f"{self.b.url}/#/groups")
        self.type("token", self.SCOPED, Keys.ENTER)
        self.see("inspect", "form .notice")
        self.see("without a pattern", "form")


class RelayPlan(BrowserCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.group = BusyGroup(cls)

    def edges(self, selector="#tree"):
        edges = self.select(f"{selector} [data-stripe]",
                            "[e.dataset.from, e.dataset.to, e.dataset.stripe]")
        return sorted((sender, receiver, stripe if stripe == "all" else int(stripe))
                      for sender, receiver, stripe in edges)

    def see_edges(self, expected, selector="#tree"):
        """Waits until the page has caught up with the plan, and returns the plan's sources."""
        def drawn():
            sources = self.group.sources()
            return sources and self.edges(selector) == expected(sources) and sources

        return until(drawn, lambda: (self.edges(selector), self.group.sources()))

    def pills(self):
        return dict(self.select("[data-peer]", "[e.dataset.peer, e.lastChild.textContent]"))

    def see_scribe_tree(self):
        until(lambda: self.select("#tree [aria-label='The multicast tree']"))
        self.assertEqual((len(self.select("#tree .edge")), self.edges()), (5, []))

    def test_the_paths_are_drawn_while_the_group_is_busy(self):
        self.visit(self.group.first, "groups", self.group.name)
        self.see_scribe_tree()
        self.assertEqual(self.select("#views button"), [])
        with self.group.publishing():
            sources = self.see_edges(edges_of)
            self.assertEqual(self.pills(), {name: f"{copies:g}×"
                                            for name, copies in copies_of(sources).items()})
            self.assertCountEqual(self.select("#tree .zone"), ["east", "west"] * 3)
            colours = self.select("#tree [data-stripe]",
                                  "e.dataset.stripe + getComputedStyle(e).stroke")
            legend = self.select(
                "#tree .legend [class*=stripe]",
                "e.textContent.at(-1) + getComputedStyle(e, ':before').borderColor")
            self.assertEqual(set(colours), set(legend))
            self.assertEqual(len({colour[1:] for colour in colours}), 4)

            traced = next(name for name in sources if name[:4] != self.group.root.name[:4])
            pill, = self.select(f"[data-peer={traced}]", "e")
            webdriver.ActionChains(self.browser, duration=0).move_to_element(pill).perform()
            self.see_edges(functools.partial(paths_through, traced), "#tree .lit")

            self.press("Stripe 3")
            self.see_edges(lambda sources: [edge for edge in edges_of(sources) if edge[2] == 3])
            self.assertEqual(self.select("[aria-pressed=true]"), ["Stripe 3"])
            self.press("Scribe tree")
            self.see_scribe_tree()
            self.assertEqual(self.select("#tree .busy"), [])
            self.press("All stripes")
            self.see_edges(edges_of)
        self.see_scribe_tree()
        self.assertEqual(self.select("#views button"), [])

    def test_unknown_sources_and_peers_outside_the_plan(self):
        """Real daemons are in this state only for moments, so the page gets a scripted answer."""
        def node(name, parent, sources, copies=0, answered=True):
            return {"name": name, "id": name, "zone": MARKUP, "parent": parent, "member": answered,
                    "answered": answered, "messages": 0, "slow_consumers": [], "sources": sources,
                    "copies": copies}

        tree = {"mode": "ordered", "stripes": 2, "complete": False, "nodes": [
            node("root", None, [], 0.5), node("a", 0, [0, None], 1.5), node("old", 1, []),
            node("gone", 0, [], 0.5, answered=False), node(MARKUP, 0, [1, 3])]}
        tree["nodes"][0]["slow_consumers"] = [{"name": "link to a", "lagging": False}]
        self.visit(self.group.first, "groups", "scripted")
        self.addCleanup(self.browser.get, "about:blank")
        self.browser.execute_script("""
            const [body, real] = [arguments[0], window.fetch];
            window.fetch = async (request) => (
                request.url.endsWith('/tree') ? new Response(body) : real(request));
            """, json.dumps(tree))
        self.see("through 1 relay. The busiest peer sends 1.5× the stream. Outside the plan: 1.")
        pills = {"root": "0.5×", "a": "source?", "old": "0×", "gone": "silent", MARKUP: "0×"}
        self.assertEqual(self.pills(), pills)
        self.assertEqual(self.edges(), [("a", MARKUP, 1), ("a", "old", "all"), ("gone", MARKUP, 2),
                                        ("root", "a", 1)])
        self.press("Stripe 2")
        self.assertEqual(self.edges(), [("a", "old", "all"), ("gone", MARKUP, 2)])
        self.assertEqual(self.pills(), pills)
        self.assertEqual(self.select("main img"), [])


def paths_through(name, sources):
    """The edges that lead from the root to this peer, and those on which it sends."""
    edges = [edge for edge in edges_of(sources) if edge[0] == name]
    for stripe in range(len(sources[name])):
        receiver = name
        while sources[receiver]:
            edges.append((sources[receiver][stripe], receiver, stripe + 1))
            receiver = sources[receiver][stripe]
    return sorted(edges)


if __name__ == "__main__":
    unittest.main()
