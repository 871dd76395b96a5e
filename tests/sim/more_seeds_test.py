"""canopy-sim fuzz: further seeds, and those that once found a bug."""
import json
import unittest

from fuzz_test import SANITIZED, fuzz
from harness.full_run import FULL


def sample(seeds):
    return seeds if FULL else seeds[::5]


class MoreSeeds(unittest.TestCase):
    def test_the_wire_format_changes_nothing(self):
        plain = fuzz("--seeds", "1..5" if FULL else "1", "--hashes")
        self.assertEqual(plain.returncode, 0, plain.stderr)
        encoded = fuzz("--seeds", "1..5" if FULL else "1", "--hashes", "--encode")
        self.assertEqual(plain.stdout, encoded.stdout)

    def test_groups_outlive_a_turnover_of_all_peers(self):
        seeds = "1..500" if FULL and not SANITIZED else "5..8"
        result = fuzz("--turnover", "--encode", "--json", "--seeds", seeds)
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertGreater(json.loads(result.stdout)["group_changes"], 1000 if FULL else 200)

    def test_whole_peers_and_their_clients_deliver_or_tell_and_repeat(self):
        for options in (["--encode", "--seeds", "7..20"], ["--twice", "--seeds", "21..24"]):
            result = fuzz("--whole", *options)
            self.assertEqual(result.returncode, 0, result.stderr)

    def test_a_gateway_that_has_missed_a_revocation_stores_nothing_for_the_revoked_token(self):
        for seed in (2414, 2491):
            result = fuzz("--names", "--seeds", f"{seed}..{seed}")
            self.assertEqual(result.returncode, 0, result.stderr)

    def test_seeds_that_once_failed_with_created_names(self):
        for seed, fault in [(920122, "a deletion ended a later creation beyond a cut"),
                            (920494, "a deleted log took its name back from a new group"),
                            (930199, "a deleted log outlasted its tombstone"),
                            (931132, "a peer that had missed a restriction confirmed a create"),
                            (941395, "an earlier log's removal made a deletion seem a restore"),
                            (962167, "a root that had missed a deletion created the log again"),
                            (965105, "a new durable group relied on the log of a deleted one"),
                            (966027, "a change to a group deleted beyond a cut was confirmed")]:
            with self.subTest(fault):
                result = fuzz("--names", "--seeds", f"{seed}..{seed}")
                self.assertEqual(result.returncode, 0, result.stderr)

    def test_seeds_that_once_failed_with_whole_peers(self):
        seeds = [(348, "the checker overlooked that a live subscriber resumed in a log"),
                 (1148, "an announcement's time in transit hid a missed message"),
                 (1738, "a new path postponed for ever the retry that it waited for"),
                 (1792, "no root heard of a path that had ended in a partition"),
                 (630675, "a replica forgot the root that had failed"),
                 (710153, "a stopping peer completed a join without a position"),
                 (711479, "a stopping peer kept its loss reports"),
                 (711954, "a stored message's multicast failed unreported"),
                 (730653, "a loss report was itself lost"),
                 (750832, "a root without the definition sent a subject as its own"),
                 (760796, "a publisher missed the end of a pattern"),
                 (740533, "a subscriber that moved was not told of a partition's loss"),
                 (800363, "an owner that only the root had forgotten stayed alive"),
                 (800642, "a long partition hid an ordered group from a publisher"),
                 (820299, "a witness never repeated a notice to a quiet peer"),
                 (820353, "a path ended where no root could account for it"),
                 (910020, "one unconfirmed change cast doubt on confirmed ones"),
                 (94100364, "three quick reigns hid a change of root from a member"),
                 (94100369, "a publisher bypassed the root after a late join"),
                 (94100464, "a stopping peer gave a held message an exact position"),
                 (94100566, "a pattern fetched a message from when it was refused"),
                 (94200678, "a root without a tree crashed when a peer returned"),
                 (94200760, "a notice of kept messages died with its publisher"),
                 (94201070, "a member looked as young as its entry"),
                 (91124, "a subscriber resumed in a partition, which then lasted long"),
                 (91319, "a worker joined in a partition, and was away when that ended"),
                 (91821, "the checker expected a report from a peer outside the tree"),
                 (93477, "a log's worker joined in a partition, and missed a subject"),
                 (94926, "a simulated client forgot its absence at a stopping peer"),
                 (559, "a rival root that had only direct paths counted as unused"),
                 (618, "a peer stopped collecting jobs while a log was still storing some")]
        for seed, fault in sample(seeds):
            result = fuzz("--whole", "--no-clients", "--seeds", str(seed))
            self.assertEqual(result.returncode, 0, f"{fault}: {result.stderr}")

    def test_seeds_that_once_failed_with_plans(self):
        seeds = [(88, "a slow former parent was left before its messages had arrived"),
                 (283, "a source of two late stripes got no time to answer a probe"),
                 (345, "a new parent's barrier skipped the former parent's chunks"),
                 (352, "chunks that were only late were reported as lost"),
                 (431, "a new relay lacked the earlier chunks that its sinks needed"),
                 (600, "one fast worker with room for one job hid the idle ones"),
                 (654, "a slow reader needed over 20 s for its backlog"),
                 (941, "retries postponed each other, to one a second"),
                 (6253, "two members took an anycast whose search was rerouted"),
                 (20295, "a root handed its group to a peer that was farther away"),
                 (127372, "slow readers needed over a minute to fetch what they had missed"),
                 (127584, "a reader joined just as a publisher stopped")]
        for seed, fault in sample(seeds):
            result = fuzz("--plans", "--overload", "--seeds", str(seed))
            self.assertEqual(result.returncode, 0, f"{fault}: {result.stderr}")

    def test_a_seed_that_once_failed_stays_mended(self):
        seeds = (
                "290",  # an old root that was adopted as a child and never joined
                "137",  # a forwarder whose only child turned out to be its ancestor
                "28",  # a root that was stopped served what another had served meanwhile
                "1532",  # a tracked message was placed again by the next root
                "1644",  # so was one whose acknowledgement was lost, behind its successor
                "942",  # a publisher's next peer took it for the root, and itself for the next
                "303",  # a newcomer acted beside one that hung and had never heard of it
                "707",  # a forwarder that left, its Leave lost, and forgot whom it had lost
                "1580",  # a root whose predecessors had all died at once knew of no members
                "79",  # two roots, of which one left the other's tree as if it were in another
                "1389",  # a tracked publish down a deep tree: each level took too much time
                "18026",  # several neighbours hung at once, and when they woke acted at once
                "19954",
                "17953",  # of those one had its leases from another of them, not from who waited
                "18626",
                "13675",  # one was given up wrongly, and then who was between the two hung
                "11794",  # an ordered group was founded anew by a JOIN, and served in no order
                "7234",  # its children took what came in no order for the order's all the same
                "7463",
                "6792",  # who woke after its request's deadline asked somebody else for a reply
                "1073",  # members moved on and on, and what was shown of them came after that
        )
        for seed in sample(seeds):
            result = fuzz("--seeds", seed)
            self.assertEqual(result.returncode, 0, result.stderr)

    def test_so_does_a_hard_one(self):
        seeds = (
                "6",  # what one side of a parted ring acknowledged the other passed over untold
                "26",
                "309",  # an old root's lost child became its successor's amid a message
                "132",  # forwarders that became members were counted for what had passed before,
                "290",  # as a new root sent it once more
                "336",
                "616",  # a root departed before it had told whom a forwarder could not reach
                "1346",  # what waited for a root that could not be reached was sent without end
                "205",  # a root's rounds lay below those that another had begun in its tree
                "363",  # a late copy of a message got a second place, behind later ones
                "423",  # so it did at a root to which the order had just been handed over
                "431",  # and at one that served again beside another
                "442",  # minutes later, when a parted ring had met again
                "443",  # and at one that knew nothing of the epoch before
                "641",  # a member was said to lack what had its other place before it began
                "1128",  # the order that a member got lay below the one that it had had before
                "1240",
                "399",  # so it did after messages without an order
                "1491",  # two rings knew only earlier starts of each other's peers, or none
                "1693",
                "612",  # two that joined by each other asked nobody else
                "1668",  # somebody is alone after the faults: a daemon has its seeds
                "10",  # an asker's own member had a request within the call that sent it
                "927",  # who left, and was stopped meanwhile, passed old requests on as if fresh
                "368",  # a new root held a request for longer than its sender waited
                "858",  # a member founded its group again, and overlooked the rest of the tree
                "30030",  # a failed peer was forgotten during its retry, and evicted by one probe
        )
        for seed in seeds if FULL else seeds[:2]:
            result = fuzz("--hard", "--seeds", seed)
            self.assertEqual(result.returncode, 0, result.stderr)

    def test_a_root_may_run_on_after_its_time_for_departing(self):
        result = fuzz("--hard", "--plans", "--seeds", "973033")
        self.assertEqual(result.returncode, 0, result.stderr)

    def test_a_root_that_may_be_replaced_does_not_spin_on_an_overdue_fetch(self):
        result = fuzz("--hard", "--seeds", "363")
        self.assertEqual(result.returncode, 0, result.stderr)

    def test_a_member_may_leave_before_the_sides_of_a_partition_meet(self):
        result = fuzz("--hard", "--seeds", "759")
        self.assertEqual(result.returncode, 0, result.stderr)

    def test_an_unreachable_child_causes_no_storm_of_announcements(self):
        result = fuzz("--hard", "--seeds", "368", "--json")
        self.assertLess(json.loads(result.stdout)["events"], 2_000_000)

    def test_neighbors_that_lose_only_each_other_do_not_both_act(self):
        for seed in ("2841", "5345"):
            result = fuzz("--seeds", seed)
            self.assertEqual(result.returncode, 0, result.stderr)


if __name__ == "__main__":
    unittest.main()
