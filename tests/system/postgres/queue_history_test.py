"""The checker of `scripts/chaos queues` finds each violation and accepts every legal history."""
import heapq
import random
import unittest

from harness.chaos.queues.group_history import Delivery, check_subscriber, find_reused_positions
from harness.chaos.queues.history import PUBLISHED, Delete, History, Message, Receive, Send, check
from harness.chaos.queues.load import decode, encode

VISIBILITY_S = 8


class Script:
    """Builds a history in which call N lasts from second N to N + 0.5."""

    def __init__(self, queue, messages=1):
        self.history = History(VISIBILITY_S, {queue: "dead"})
        self.queue, self.now = queue, 0
        for number in range(messages):
            self.send(number, str(number))

    def wait(self, seconds):
        self.now += seconds
        return self

    def send(self, number, identity):
        self.history.sends.append(Send(Message(self.queue, "g", number), self.now, identity))
        return self

    def receive(self, *numbers, queue=None):
        self.history.receives.append(Receive(
            queue or self.queue, self.now, self.now + 0.5,
            [Message(self.queue, "g", number) for number in numbers], list(map(str, numbers))))
        return self.wait(1)

    def delete(self, acknowledged=True):
        receive = self.history.receives[-1]
        self.history.deletes += [Delete(message, receive, self.now, self.now + 0.5, acknowledged)
                                 for message in receive.messages]
        return self.wait(1)

    def take(self, *numbers, **more):
        return self.receive(*numbers, **more).delete()

    def takeover(self):
        self.history.claims.append(self.now)
        return self.wait(1)

    def rollback(self, start):
        self.history.rollbacks.append((start, self.now))
        return self.wait(1)


class GroupRules(unittest.TestCase):
    def kinds(self, script, *events):
        """Each event is the number and the position of a message, or None for a reported loss."""
        events = [event and Delivery(Message("q", "g", event[0]), 1, event[1]) for event in events]
        return [each.kind for each in check_subscriber("s", events, script.history, "q")]

    def test_a_subscriber_gets_what_was_acknowledged_after_a_rollback_and_is_told(self):
        script = Script("q", 2).rollback(0).send(2, PUBLISHED).send(3, PUBLISHED)
        self.assertEqual(self.kinds(script, (0, 1), None, (2, 1), (3, 2)), [])
        self.assertEqual(self.kinds(script, (0, 1), (3, 2)), ["skipped"])
        self.assertEqual(self.kinds(script, (0, 1), (2, 1), (3, 2)), ["unreported loss"])

    def test_nothing_is_reported_without_a_rollback(self):
        self.assertEqual(self.kinds(Script("q"), None, (0, 1)), ["false loss"])

    def test_an_epoch_and_a_position_name_one_message(self):
        first, second = Message("q", "g", 0), Message("q", "g", 1)
        for epoch, violations in ((1, 1), (2, 0)):
            found = find_reused_positions([Delivery(first, 1, 1), Delivery(second, epoch, 1)])
            self.assertEqual(len(list(found)), violations)


class Rules(unittest.TestCase):
    def expect(self, script, *kinds):
        self.assertEqual({violation.kind for violation in check(script.history)}, set(kinds))

    def test_an_acknowledged_message_stays_until_it_is_deleted(self):
        self.expect(Script("q"), "lost")
        self.expect(Script("q").receive(0), "lost")
        self.expect(Script("q").receive(0).take(0, queue="dead"))

    def test_an_unacknowledged_call_may_or_may_not_take_effect(self):
        self.expect(Script("q", 0).send(0, None).send(1, None).take(1))
        self.expect(Script("q").receive(0).delete(False))
        self.expect(Script("q").receive(0).delete(False).take(0))

    def test_a_rollback_excuses_only_the_calls_that_it_overlaps(self):
        self.expect(Script("q").rollback(0))
        self.expect(Script("q").wait(1).rollback(1), "lost")
        self.expect(Script("q", 0).rollback(0).send(0, "0"), "lost")
        self.expect(Script("q").wait(1).take(0).rollback(1).take(0))
        self.expect(Script("q").take(0).wait(1).rollback(3).take(0), "resurrected")
        self.expect(Script("q.fifo").rollback(0).send(1, "1").take(1))

    def test_a_standard_topic_may_repeat_a_message_but_not_lose_it(self):
        script = Script("q", 0).send(0, PUBLISHED)
        script.history.at_least_once.add("q")
        self.expect(script, "lost")
        self.expect(script.take(0).take(0))

    def test_a_deleted_message_must_not_return(self):
        self.expect(Script("q").take(0).takeover().take(0), "resurrected")
        self.expect(Script("q").take(0).take(0, queue="dead"), "resurrected")
        self.expect(Script("q.fifo").receive(0).takeover().delete().take(0), "resurrected")

    def test_a_delete_with_a_possibly_stale_handle_proves_nothing(self):
        self.expect(Script("q").receive(0).wait(VISIBILITY_S).delete().take(0))
        self.expect(Script("q").receive(0).takeover().delete().take(0))

    def test_messages_are_not_invented_misrouted_or_corrupted(self):
        self.expect(Script("q").take(0, 1), "unexpected")
        self.expect(Script("q").take(0, queue="other"), "unexpected")
        message = Message("q", "g", 7)
        self.assertEqual(decode(encode(message)), message)
        self.assertEqual(decode(encode(message)[:-1]).queue, "corrupt")

    def test_a_message_is_stored_once(self):
        self.expect(Script("q.fifo").take(0).send(0, "0"))
        self.expect(Script("q.fifo").take(0).send(0, "9"), "duplicated")
        self.expect(Script("q").take(0, 0, queue="dead"), "duplicated")

    def test_fifo_order(self):
        self.expect(Script("q", 2).take(1, 0))
        self.expect(Script("q.fifo", 2).receive(0, 1).take(0).take(1))
        self.expect(Script("q.fifo", 2).take(1).take(0, queue="dead"))
        self.expect(Script("q.fifo", 2).take(1, 0), "reordered")
        self.expect(Script("q.fifo", 2).take(1).take(0), "reordered")
        self.expect(Script("q.fifo", 2).receive(0).delete(False).take(1).take(0), "reordered")


class Model:
    """A correct queue. Its clients are generators that yield the time to their next step."""

    def __init__(self, queue, seed):
        self.queue, self.fifo = queue, queue.endswith(".fifo")
        self.random = random.Random(seed)
        self.history = History(VISIBILITY_S)
        self.now = 0
        self.hidden_until = {Message(queue, "g", number): 0 for number in range(20)}
        self.handles = {}
        self.history.sends = [Send(message, 0, "id") for message in self.hidden_until]

    def delay(self):
        return self.random.uniform(0, self.random.choice((0.5, 0.5, 0.5, 12)))

    def consumer(self):
        while self.hidden_until:
            start, handle = self.now, object()
            yield self.delay()
            visible = [message for message, at in self.hidden_until.items() if at <= self.now]
            taken = [] if self.fifo and len(visible) < len(self.hidden_until) else visible[:3]
            for message in taken:
                self.hidden_until[message], self.handles[message] = self.now + VISIBILITY_S, handle
            yield self.delay()
            if self.random.random() < 0.8:  # otherwise the response is lost
                receive = Receive(self.queue, start, self.now, taken, ["id"] * len(taken))
                self.history.receives.append(receive)
                yield from self.delete(receive, handle)

    def delete(self, receive, handle):
        yield self.delay()
        outcome = self.random.choice(("done", "done", "late", "dropped"))
        for message in receive.messages:
            if outcome != "dropped" and self.handles[message] is handle:
                del self.hidden_until[message]
            end = self.now if outcome == "done" else receive.end
            self.history.deletes.append(
                Delete(message, receive, receive.end, end, outcome == "done"))

    def takeovers(self):
        while self.hidden_until:
            yield self.random.uniform(0, 20)
            self.history.claims.append(self.now)
            if not self.fifo:
                self.hidden_until = dict.fromkeys(self.hidden_until, 0)

    def run(self):
        actors = [self.takeovers(), *(self.consumer() for _ in range(3))]
        agenda = [(0, index) for index in range(len(actors))]
        while agenda:
            self.now, index = heapq.heappop(agenda)
            if (delay := next(actors[index], None)) is not None:
                heapq.heappush(agenda, (self.now + delay, index))
        return self.history


class Soundness(unittest.TestCase):
    def test_a_correct_queue_with_late_and_lost_calls_passes(self):
        for seed in range(200):
            for queue in ("q", "q.fifo"):
                self.assertEqual(check(Model(queue, seed).run()), [], (queue, seed))


if __name__ == "__main__":
    unittest.main()
