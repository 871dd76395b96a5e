"""What the console says about a whole cluster, healthy and broken, in headless Chromium."""

import unittest

from browser_case import BrowserCase
from harness.cluster.postgres import Cluster
from support.waiting import until
from support.web_case import GATEWAY, MARKUP, group_path


class WholeCluster(BrowserCase):
    def test_other_peers_and_their_groups_and_a_failed_peer(self):
        a = self.start("a", *GATEWAY)
        b = self.start(MARKUP, "--join", a.address)
        self.addCleanup(a.kill)
        b.ok(group_path(MARKUP, "create?mode=durable"), "")
        receipt = b.ok(group_path(MARKUP, "batch"), {"messages": [{"payload": "x"}] * 1000})
        b.publish(MARKUP, "x")
        epoch = receipt["results"][0]["epoch"]
        b.ok(group_path(MARKUP, f"commit?consumer=slow&position={epoch}-1"), "")

        a.ok("/v1/doctor")
        self.visit(a, "groups")
        self.see(f"{MARKUP}lagging1,0001,001", "#groups")
        self.press("Overview")
        self.see(f"'slow' of '{MARKUP}' is 1000 messages behind", "#attention")
        self.see_figures({"Groups to look at": "1"})
        self.press("Ring")
        version = a.ok("/v1/status")["version"]
        self.see(f"{MARKUP}healthy{version}", "#ring")
        self.assertRegex(self.rows("#ring")[0][5], r"^\d+(\.\d+)? [MG]iB$")

        self.browser.get("about:blank")  # the daemon must remember the peer, not the page
        b.kill()
        until(lambda: a.call("/v1/ring")[1].get("gone"))  # it times out until the peer is evicted
        self.visit(a, "ring")
        self.see(f"{MARKUP}failed", "#ring tbody tr:first-child")
        self.see_figures({"Unreachable or gone": "1"})
        self.press("Forget…")
        self.submit("was forgotten")
        self.see_figures({"Unreachable or gone": "0"})

    def test_the_overview_reads_every_page_of_groups(self):
        peer = self.start("many")
        self.addCleanup(peer.kill)
        for number in range(1100):
            peer.ok(group_path(f"g{number}", "create"), "")
        self.visit(peer, "overview")
        self.see_figures({"Created groups": "1,100"})
        self.see("No problems found", "#attention")

    def test_rates_and_then_a_stopped_database(self):
        database = self.enterContext(Cluster())
        peer = self.start("owner", *GATEWAY, *database.storage_arguments("canopy"),
                          "--storage-partitions", "2")
        self.addCleanup(peer.kill)
        url = peer.sqs("CreateQueue", QueueName="busy")["QueueUrl"]
        self.visit(peer, "overview")
        self.see("No problems found", "#attention")
        self.press("Run doctor")
        self.see("As of")
        self.see("Ring: ", "#checks")
        self.press("Queues")
        self.press("busy")

        def charted_rates():
            peer.sqs("SendMessage", QueueUrl=url, MessageBody="x")
            rates = self.select("[aria-label=Rates] .legend strong")
            return rates and rates[0] not in ("–", "0/s") and rates

        self.assertEqual(until(charted_rates)[1:], ["0/s", "0/s"])  # sent, received, deleted

        database.primary.stop(immediate=True)
        self.press("Storage")
        self.see_figures({"Unavailable partitions": "2"})
        self.assertEqual(self.select("main .badge.good"), [])
        for page in ("Storage", "Ring", "Queues"):
            self.press(page)
            self.see("pool default", "main > :first-child")
        self.see("not ready", "#daemon")
        self.press("Overview")
        self.see("errorStorage", "#attention .finding:nth-child(2)")


if __name__ == "__main__":
    unittest.main()
