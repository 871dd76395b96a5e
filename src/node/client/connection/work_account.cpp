#include "node/client/connection/work_account.hpp"

#include <algorithm>

#include <canopy/error.hpp>

namespace canopy::client {

std::uint32_t WorkAccount::note(const control::Answer& answer) {
  std::uint32_t count = 0;
  if (answer.has_message_batch()) {
    count = shares ? answer.message_batch().count() : 0;
  } else if (answer.has_message()) {
    count = (answer.message().anycast() ? !answer.message().has_reply_within_ms() : shares) ? 1 : 0;
  } else if (answer.has_joined()) {
    state = State::open;
    join = answer.id();
    earlier = received;
  } else if (answer.recall() && state == State::open) {
    state = State::recalled;
  } else if (answer.has_handed_back() && state != State::own) {
    // The daemon has not waited for this client.
    if (state != State::asked) claimed = std::max(started, earlier);
    passed_on += answer.handed_back().passed_on();
    discarded += answer.handed_back().discarded();
    if (answer.handed_back().kept()) {
      keep();
    } else {
      state = State::returned;
      received = claimed;
    }
  } else if (answer.has_failure() || answer.has_done()) {
    deleted = state == State::open &&
              answer.failure().error() == static_cast<unsigned>(errc::no_such_group);
    keep();
  }
  received += count;
  return count;
}

void WorkAccount::confirm(control::Progress& report) const {
  if ((state != State::open && !deleted) || done <= earlier) return;
  control::WorkDone& work = *report.add_work();
  work.set_join(join);
  work.set_count(done - earlier);
}

control::Progress WorkAccount::hand_back(std::uint64_t count, bool may_keep) {
  state = State::asked;
  claimed = std::max(count, earlier);
  control::Progress report;
  control::WorkDone& work = *report.add_work();
  work.set_join(join);
  work.set_count(claimed - earlier);
  work.set_hand_back(true);
  work.set_may_keep(may_keep);
  return report;
}

}  // namespace canopy::client
