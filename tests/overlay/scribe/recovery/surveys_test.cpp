// When a root may give a survey its final reply, and when it must.
#include "overlay/scribe/recovery/surveys.hpp"

#include <memory>
#include <variant>
#include <vector>

#include <gtest/gtest.h>

#include "overlay/scribe/common/group_name.hpp"
#include "overlay/scribe/mini_net.hpp"
#include "overlay/scribe/recovery/recovery.hpp"

namespace canopy::scribe::recovery {
namespace {

// The recovery under test borrows the clock and the Pastry of one peer. The test plays the others.
class SurveysTest : public testing::Test, private Host {
 protected:
  SurveysTest() {
    group.children.adopt(child, 1, net.now()).acknowledged = true;
    net.lost = [this](PeerRef, PeerRef to, const wire::Message& message) {
      const auto* data = get_if<wire::RecoveryData>(&message);
      if (data == nullptr) return false;
      const Record record = decode(data->body, config.body_max).value();
      const auto* reply = std::get_if<SurveyReply>(&record);
      if (to == child && reply != nullptr && reply->publishers.is_final)
        final_replies.push_back(*reply);
      return true;
    };
  }

  void become_root() {
    group.drop_parent();
    group.become_root();
    group.root_since = net.now();
  }
  // The child's survey names `publisher`.
  void receive_survey(std::uint64_t number) {
    parts.on(child, {.group = id, .body = encode(Survey{number}), .peers = {publisher}});
  }
  void receive_final_copy(PeerRef witness, const std::vector<Mark>& marks) {
    parts.on(witness, {id, encode(LedgerCopy{{.marks = marks, .is_final = true}}), witness});
  }

  test::MiniNet net{1};
  const std::vector<test::Box*> boxes = build_ring();
  test::Box& box = *boxes[0];
  const PeerRef parent = boxes[1]->ref;
  const PeerRef child = boxes[2]->ref;
  const PeerRef publisher = boxes[3]->ref;
  const Id id = group_id(test::prices, 160);
  // Only `publisher` knows of this stream.
  const Mark missed{.stream = {Id::hash_of("publisher"), 1, 1}, .index = 7};
  Config config;
  Environment core{config, box.peer->pastry(), box, box, [] {}};
  GroupTable table{core};
  Group& group = table.groups.try_emplace(id, std::make_shared<const wire::GroupName>(test::prices))
                     .first->second;
  const Context context{core, table, *this};
  Recovery parts{context};
  std::vector<SurveyReply> final_replies;  // The child has been sent these.

 private:
  std::vector<test::Box*> build_ring() {
    net.build(4);
    return net.live();
  }

  void loop_back(const wire::RecoveryData&) override {}
  const wire::Publish* oldest_pending(const Id&) override { return nullptr; }
  std::uint64_t answered_index(const Id&, wire::Chain end) override { return end.index; }
  std::optional<wire::Position> acknowledged_until(const Id&) override { return {}; }
  void on_order_end(PeerRef, const Id&, std::optional<wire::Position>) override {}
  void sources_changed(const Id&) override {}
  wire::Position position_of(const Id&, const KeptBatch&) const override { return {}; }
  wire::Position recovered(const Id&) const override { return {}; }
  void resend_beyond(const Id&, const wire::Position&) override {}
  void report_loss(const Group&, const Id&, std::uint64_t, LossCause) override {}
  void acknowledge(const wire::MessageId&) override {}
  void decline(const wire::Multicast&) override {}
  void room_changed(const Id&) override {}
};

TEST_F(SurveysTest, ANewRootHearsTheWitnessesOfASurveyThatItHadPassedToItsParent) {
  group.begin_join(1);
  ASSERT_EQ(group.on_join_ack(parent, 1, {parent}, core.self), AckVerdict::attached);
  receive_survey(1);
  become_root();
  parts.ledgers().note_witness(group, id, parent);
  receive_survey(2);  // It waits for the pause between two surveys.
  receive_final_copy(parent, {});
  ASSERT_TRUE(final_replies.empty());

  net.run_for(parts.surveys().next_deadline() - net.now());
  parts.surveys().tick();
  ASSERT_TRUE(final_replies.empty());
  receive_final_copy(publisher, {missed});
  ASSERT_EQ(final_replies.size(), 1U);
  EXPECT_EQ(final_replies[0].number, 2U);
  ASSERT_EQ(final_replies[0].publishers.marks.size(), 1U);
  EXPECT_EQ(final_replies[0].publishers.marks[0].index, missed.index);
}

// In a large group, a further survey may be waiting whenever a witness answers.
TEST_F(SurveysTest, ALaterSurveyDoesNotHoldBackTheReplyToOneWhoseWitnessesHaveAnswered) {
  become_root();
  receive_survey(1);
  receive_survey(2);
  ASSERT_TRUE(final_replies.empty());
  receive_final_copy(publisher, {missed});
  ASSERT_EQ(final_replies.size(), 1U);
  EXPECT_EQ(final_replies[0].number, 1U);
}

}  // namespace
}  // namespace canopy::scribe::recovery
