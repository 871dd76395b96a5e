// Follows the announcements of the named group, starting with its last message.
//
// An access list is lost when all daemons restart without their data, and anyone may then publish.
// Once this has seen a list that restricts publishing, it therefore passes an announcement on only
// after the root has confirmed that the group is still created.
#pragma once

#include <deque>

#include "files/attachment.hpp"

namespace canopy::files {

class CatalogWatch {
 public:
  struct Handlers {
    std::function<void(std::string_view payload)> accept;
    Env::Done on_state;  // as in Env::join
    std::function<void(std::string_view payload, const std::string& reason)> refuse = nullptr;
    std::function<void(bool restricted)> remember = nullptr;
  };

  CatalogWatch(Env& env, Handlers handlers, bool restricted = false, bool needs_majority = false);

  void tick();
  void leave() { named_.reset(); }
  bool is_member() const noexcept { return named_.has_value(); }
  bool joined() const noexcept { return named_ && named_->joined(); }

 private:
  void admit(const Buffer& payload);
  void ask();
  void on_answer(const Problem& problem, const Restriction& answer, const std::deque<Buffer>& held);

  Env& env_;
  const Handlers handlers_;
  std::optional<Attachment> named_;
  std::deque<Buffer> held_;
  bool restricted_;
  bool asking_ = false;
  bool has_skipped_ = false;  // announcements, so it needs the last message again
  MonoTime ask_at_ = never;
  Lifetime lifetime_;
};

}  // namespace canopy::files
