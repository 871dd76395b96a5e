// Looking at, changing and deleting groups that were created, by their roots; and, at
// the root, carrying that out once and answering when it is kept.
//
// A question is asked again until it is answered or out of time, which is
// Config::change_timeout: enough for a root that has failed to be replaced. Whoever is
// the root by then knows a change that the one before has made, and says that it is
// done. timed_out leaves open whether it is. Takes no memory before the first. A part of a Scribe
// node. Not thread-safe.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "overlay/scribe/common/operations.hpp"
#include "overlay/scribe/root/root_administration.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

class Administration {
 public:
  Administration(Environment& core, GroupTable& table, Roots& roots, RootAdministration& changes,
                 Keeping& keeping, FlowControl& flow);
  ~Administration();

  void look(const wire::GroupName& name, StateCompletion done);
  void look_before_offer(const wire::GroupName& name, StateCompletion done);
  // If the list is still the one with this mark.
  void offer(const wire::GroupState& kept, StateCompletion done);
  void set_access(const wire::GroupName& name, std::uint64_t expected, wire::AccessRef rights,
                  const TokenKey& key, StateCompletion done);
  void remove(const wire::GroupName& name, const TokenKey& key, StateCompletion done);

  // --- Messages ---
  void on_change(const wire::GroupChange& change);
  void answer_out_of_reach(const wire::GroupChange& look);
  void on_reply(const wire::GroupChangeReply& reply);

  void shut_down();
  void tick();
  MonoTime next_deadline() const;

 private:
  struct State;
  State& state();
  // How a caller takes the answer that the definition is out of reach.
  enum class Absence : std::uint8_t { awaited, reported };
  void ask(wire::GroupChange change, const wire::GroupName& name, StateCompletion done,
           Absence absence = Absence::awaited);
  void send_reply(PeerRef to, const wire::GroupChangeReply& reply);
  void end(std::uint32_t nonce, boost::system::error_code error,
           const wire::GroupState& state = {});
  void carry_out(const wire::GroupChange& change);
  bool wait_for_drain(const wire::GroupChange& change);
  void review_drains();
  void answer(const wire::GroupChange& change, boost::system::error_code error);

  Environment& core_;
  GroupTable& table_;
  Roots& roots_;
  RootAdministration& changes_;
  Keeping& keeping_;
  FlowControl& flow_;
  std::unique_ptr<State> state_;
};

}  // namespace canopy::scribe
