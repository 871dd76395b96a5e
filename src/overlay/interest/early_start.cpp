#include "overlay/interest/early_start.hpp"

#include <algorithm>

namespace canopy::interest {
namespace {

// A question that two peers leave unanswered is never removed otherwise.
constexpr std::size_t questions_max = 1024;

}  // namespace

void EarlyStart::when_not_created(const wire::GroupName& name, Changes::Done done) {
  const NameCounts* counts = index_.find_name(hash_name(name.creator, name.name));
  if ((counts && counts->created != 0) || index_.is_protected(name.creator, name.name)) return;
  Matches matches;
  index_.match(name.creator, name.name, matches);
  const bool table_would_know =
      (counts && counts->roots != 0) || std::ranges::any_of(matches, &Targets::skips_groups);
  if (table_would_know) {
    done();
  } else {
    ask(name, std::move(done));
  }
}

// This peer's own answer to a question. An empty name asks about all definitions.
bool EarlyStart::objects(const wire::GroupName& name) const {
  if (index_.state() != Index::State::current) return true;
  if (name.name.empty()) return changes_.has_unconfirmed_definitions();
  const wire::GroupState* state = host_.scribe.root_state(scribe::group_id(name, Id::bits));
  return state && (state->created || state->deleted());
}

void EarlyStart::ask(const wire::GroupName& name, Changes::Done done) {
  if (!host_.is_small_ring() || host_.config.root_replicas < 2 || objects(name)) return;
  if (host_.pastry.leaf_set().size() < 2) {
    done();  // The only other peer, if there is one, need not answer.
    return;
  }
  if (asked_.size() == questions_max) asked_.erase(asked_.begin());
  ++last_number_;
  Asked& asked = asked_[last_number_];
  asked = {{}, std::move(done)};
  pb::Frame frame;
  pb::Question& question = *frame.mutable_question();
  question.set_number(last_number_);
  question.set_creator(name.creator);
  question.set_name(name.name);
  for (const pastry::Leaf& leaf : host_.pastry.leaf_set().all()) {
    asked.awaited.insert(leaf.id);
    host_.send(leaf.peer, frame);
  }
}

void EarlyStart::on_question(PeerRef from, const pb::Question& question) {
  pb::Frame frame;
  pb::Answer& answer = *frame.mutable_answer();
  answer.set_number(question.number());
  answer.set_objects(objects({question.name(), question.creator()}));
  host_.send(from, frame);
}

void EarlyStart::on_answer(PeerRef from, const pb::Answer& answer) {
  const auto found = asked_.find(answer.number());
  if (found == asked_.end()) return;
  found->second.awaited.erase(host_.env.peers().id(from));
  if (!answer.objects() && found->second.awaited.size() > 1) return;
  const Changes::Done done = std::move(asked_.extract(found).mapped().done);
  if (!answer.objects()) done();
}

}  // namespace canopy::interest
