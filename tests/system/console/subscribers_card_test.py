"""The console shows who gets a name, and says when its tail is out of touch."""

import json
import subprocess
import unittest

from browser_case import BrowserCase
from harness.process import Process
from support.waiting import until
from support.web_case import GATEWAY, MARKUP, group_path


class Subscribers(BrowserCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.a = cls.start("a", *GATEWAY)
        cls.b = cls.start("b", "--join", cls.a.address)

    def test_the_subscribers_of_a_name_without_a_group_are_listed(self):
        self.events(self.b, "inv.>", "?pattern=true&name=watcher")
        worker = self.b.client("join", "inv.eu", "--queue-group", "w", "--name", "worker")
        self.enterContext(Process(self.folder / "worker.log", worker, stdout=subprocess.DEVNULL))
        until(lambda: len(self.a.ok(group_path("inv.eu", "subscribers"))["subscribers"]) == 2)
        self.visit(self.a, "groups", "inv.eu")
        self.see("worker", "#subscribers")
        self.assertEqual([[cell.strip() for cell in row[:4]] for row in self.rows("#subscribers")],
                         [["watcher", "b", "pattern", "inv.>"],
                          ["worker", "b", "queue group w", "inv.eu"]])

    def test_trouble_stands_out_and_changes_cause_no_further_calls(self):
        """Real daemons take minutes to get into this state, so the page gets a scripted answer."""
        def row(name, **fields):
            return {"name": name, "host": "b", "kind": "subscriber", "subscription": "x",
                    "unread": 0} | fields

        answer = {"complete": False, "missing": [MARKUP], "reasons": {MARKUP: "no_answer"},
                  "subscribers": [
                      row("away", kind="consumer", connected=False), row(MARKUP, refused=True),
                      row("stuck", unread=4990, oldest_unread_ms=81000, far_behind=True)]}
        self.visit(self.a, "files")
        self.addCleanup(self.browser.get, "about:blank")
        self.browser.execute_script("""
            const [body, real] = [arguments[0], window.fetch];
            window.calls = 0;
            performance.now = () => 0;
            window.fetch = async (request) => {
              if (!request.url.endsWith('/subscribers')) return real(request);
              window.calls += 1;
              return new Response(body);
            };""", json.dumps(answer))
        self.visit(self.a, "groups", "x")
        self.see(f"may be missing from {MARKUP} (no answer)", "[aria-label=Subscribers]")
        self.assertEqual([[cells[0], *cells[4:]] for cells in self.rows("#subscribers")],
                         [[f"{MARKUP} refused by the access list", "0", "–"],
                          ["stuck far behind", "4,990", "81 s"], ["away not connected", "0", "–"]])
        self.press("Create…")
        self.submit("was created")
        self.see("Created by", "#settings")
        self.assertEqual(self.browser.execute_script("return calls"), 1)

    def test_the_tail_says_when_it_is_out_of_touch(self):
        """The sync events are scripted, on the page's real WebSocket."""
        self.visit(self.a, "groups", "synced")
        self.addCleanup(self.browser.get, "about:blank")
        self.browser.execute_script("""
            window.WebSocket = class extends WebSocket {
              constructor(...parts) { super(...parts); window.socket = this; }
            };""")
        self.press("Start tail")
        self.see("live", "#tail-state")
        for event, label in (("no_majority", "no majority"), ("caught_up", "live"),
                             ("log_unreachable", "log unreachable"), ("caught_up", "live"),
                             ("daemon_unreachable", "no answer"), ("caught_up", "live")):
            self.browser.execute_script("socket.onmessage({data: arguments[0]})",
                                        json.dumps({"event": event, "subscription": "synced"}))
            self.assertEqual(self.select("#tail-state"), [label])
        until(lambda: len(self.select("#tail .notice")) == 3, lambda: self.select("#tail"))
        self.assertEqual(self.select("#tail-losses"), [""])

    def test_the_tail_notices_that_its_daemon_has_lost_the_majority(self):
        first = self.start("first")
        self.addCleanup(first.kill)
        others = [self.start(name, "--join", first.address) for name in ("second", "third")]
        until(lambda: first.sees([first, *others]))
        self.visit(first, "groups", "cut-off")
        self.press("Start tail")
        self.see("live", "#tail-state")
        for peer in others:
            peer.kill()
        self.see("no majority", "#tail-state")


if __name__ == "__main__":
    unittest.main()
