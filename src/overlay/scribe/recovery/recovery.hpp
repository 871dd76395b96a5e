// Recovers lost messages from their publisher's memory (README.md).
//
// This class owns the parts of recovery, and hands each incoming record to one of them. It checks
// that the sender may send that record, and the parts rely on this. Not thread-safe.
#pragma once

#include "overlay/scribe/recovery/fetches.hpp"
#include "overlay/scribe/recovery/surveys.hpp"

namespace canopy::scribe {

class Recovery {
 public:
  explicit Recovery(const recovery::Context& context) : context_(context) {}

  recovery::Source& source() noexcept { return source_; }
  recovery::Ledgers& ledgers() noexcept { return ledgers_; }
  recovery::Receiver& receiver() noexcept { return receiver_; }
  recovery::Fetches& fetches() noexcept { return fetches_; }
  recovery::Surveys& surveys() noexcept { return surveys_; }

  // `from` is empty if the record was routed, and is this node if it has sent the record to itself.
  void on(PeerRef from, const wire::RecoveryData& data);

  // At the root: a stream has got further than the tree has seen. No later message may reveal that,
  // so the whole tree is told.
  void spread(Group& group, const Id& id, const recovery::Mark& mark) {
    const bool is_news = ledgers_.note(id, mark);
    if (is_news) surveys_.on_reply(group, id, {0, {{mark}}});
  }
  void for_each(const auto& visit) { visit(source_, ledgers_, receiver_, fetches_, surveys_); }

 private:
  void on_tree_record(Group& group, PeerRef from, const wire::RecoveryData& data,
                      const recovery::Record& record);
  void on_publisher_record(Group& group, const wire::RecoveryData& data,
                           const recovery::Record& record);

  const recovery::Context& context_;
  recovery::Source source_{context_};
  recovery::Ledgers ledgers_{context_, source_};
  recovery::Receiver receiver_{context_};
  recovery::Fetches fetches_{context_, receiver_};
  recovery::Surveys surveys_{context_, ledgers_, receiver_};
};

// Makes a node's Recovery at its first use, which keeps idle nodes small.
class LazyRecovery {
 public:
  explicit LazyRecovery(const recovery::Context& context) : context_(context) {}

  Recovery* operator->() { return &get_or_make(made_, context_); }
  bool exists() const noexcept { return made_ != nullptr; }

 private:
  const recovery::Context context_;
  std::unique_ptr<Recovery> made_;
};

}  // namespace canopy::scribe
