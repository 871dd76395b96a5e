// Publishes by the interest table. It divides a batch among the groups of its names, the trees of
// the matching patterns, and the matching routes, queue groups and logs. A message completes when
// all of its copies have. ../interest/README.md has the rules. No I/O. Not thread-safe.
#pragma once

#include "overlay/delivery/access_gates.hpp"
#include "overlay/delivery/deleted_names.hpp"
#include "overlay/delivery/log_copies.hpp"
#include "overlay/delivery/route_choice.hpp"
#include "overlay/delivery/verdict_queues.hpp"
#include "overlay/interest/missed_entries.hpp"

namespace canopy::delivery {

class Distributor {
 public:
  Distributor(const interest::Host& host, const interest::Table& table,
              const interest::Index& index, interest::MissedEntries& missed,
              OverdueNotices& notices, interest::SendFrame send,
              std::function<void()> after_completion)
      : host_(host),
        table_(table),
        index_(index),
        missed_(missed),
        dispatcher_(host, table, index, touched_, notices, std::move(send)),
        after_completion_(std::move(after_completion)),
        logs_(host, touched_, std::bind_front(&Distributor::stored, this), after_completion_) {}

  // As Scribe::publish. With an empty name, the body is a named batch whose numbers are key hashes,
  // and `key` is ignored.
  void publish(const wire::GroupName& name, std::uint64_t key, wire::AckMode ack, Buffer body,
               scribe::PublishCompletion done, const scribe::PublishTerms& terms);
  // Sends the patterns their copy of a request to all members, whose id has this sequence.
  void copy_request(const wire::GroupName& name, std::uint64_t sequence, Buffer body,
                    scribe::TokenKey key);
  // Sends what is due and reports outcomes. The constructor's `after_completion` must call it.
  void flush();

  Dispatcher& dispatcher() noexcept { return dispatcher_; }
  const Dispatcher& dispatcher() const noexcept { return dispatcher_; }
  void tick();
  // Whether a publish waits for a root or a log, whose answer may give queue groups further jobs.
  bool expects_jobs() const {
    const auto is_awaited = [](const channel::PendingBatch::Item& item) {
      return item.verdict == channel::PendingBatch::Verdict::awaited;
    };
    return std::ranges::any_of(batches_, [&](const auto& entry) {
      const channel::PendingBatch& batch = entry.second;
      return batch.incomplete != 0 &&
             (batch.has_logs || std::ranges::any_of(batch.items, is_awaited));
    });
  }
  // Counts the messages that succeeded for their publisher, although a queue group missed them.
  std::uint64_t unassigned() const noexcept { return unassigned_; }
  // These count the messages that took routes, and those that went through a tree instead.
  std::uint64_t routed() const noexcept { return routed_; }
  std::uint64_t diverted() const noexcept { return routes_.diverted(); }

 private:
  using Indices = std::vector<std::uint32_t>;
  // The messages of a batch that go to one group, or into one pattern's tree.
  struct Subset {
    Indices items;
    Path path = Path::filters;
    bool gated = false;      // The other copies wait for the group's verdict, or have done so.
    std::string tree = {};   // This names the pattern's tree, and is empty for a group.
    bool in_routes = false;  // The routes get copies too, so their subscribers ignore this one.
    const interest::Targets* targets = nullptr;  // This is valid only until the subset is sent.
    std::optional<std::uint64_t> diverted_from = {};  // This is for RouteChoice::completed().
    bool awaits_subscriber = false;  // The pattern's subscribers are away, and may resume.
    std::size_t strangers = 0;       // So many peers in the tree have no right to these messages.
  };
  // Consecutive messages with one name, or with the same routes and nothing else. It says where
  // their entries in `direct_` and `taken_` end.
  struct NameRun {
    std::uint32_t end = 0;
    std::size_t direct_end = 0;
    std::size_t taken_end = 0;
  };

  channel::PendingBatch& add_batch(const wire::GroupName& name, std::uint64_t key,
                                   wire::AckMode ack, Buffer body, scribe::PublishCompletion done,
                                   const scribe::PublishTerms& terms);
  void end_routing(channel::PendingBatch& pending);
  void route(channel::PendingBatch& pending);
  void route_to_one_queue(channel::PendingBatch& pending);
  void route_without_group(channel::PendingBatch& pending, const Indices& items);
  void release(channel::PendingBatch& pending, std::uint32_t first, std::uint32_t end);
  void send_to_pattern(channel::PendingBatch& pending, const Indices& items,
                       const interest::Targets& targets);
  void tell_withheld(const channel::PendingBatch& pending, std::uint32_t item,
                     const interest::Targets& targets);
  void assign_ids(channel::PendingBatch& pending);
  void end_name_run(std::uint32_t end);
  void send_direct_copies(channel::PendingBatch& pending);
  bool forms_run(const channel::PendingBatch& pending, std::uint32_t first, std::uint32_t end,
                 std::size_t bytes) const;
  void find_destinations();
  void expect_members(channel::PendingBatch& pending, std::uint32_t item) const;
  void send_to_group(channel::PendingBatch& pending, std::string_view name, const Subset& subset);
  std::size_t count_strangers(const interest::Targets& targets, const wire::AccessList* list) const;
  void send_to_tree(channel::PendingBatch& pending, const Subset& subset);
  void completed(channel::PendingBatch& pending, const Subset& subset,
                 const scribe::PublishOutcome& outcome, bool is_group);
  void stored(channel::PendingBatch& pending, std::span<const std::uint32_t> items,
              const scribe::PublishOutcome& outcome);
  void note_absent_subscribers(const channel::PendingBatch& pending, const Subset& subset,
                               bool everybody);
  bool note_stored(std::uint64_t name, const scribe::PublishOutcome& outcome);
  void watch_progress(const channel::PendingBatch& pending);
  void retire(channel::PendingBatch& pending);

  const interest::Host& host_;
  const interest::Table& table_;
  const interest::Index& index_;
  interest::MissedEntries& missed_;
  std::vector<channel::PendingBatch*> touched_;
  Dispatcher dispatcher_;
  const std::function<void()> after_completion_;
  LogCopies logs_;
  VerdictQueues verdicts_{std::bind_front(&Distributor::release, this)};
  AccessGates gates_{host_,
                     index_,
                     dispatcher_,
                     touched_,
                     [this](const auto& name, const auto& pending) {
                       verdicts_.review(name.creator, name.name);
                       watch_progress(pending);
                     },
                     after_completion_};
  DeletedNames deleted_{host_, index_, gates_,
                        std::bind_front(&Distributor::route_without_group, this)};
  RouteChoice routes_{host_, index_, dispatcher_.channels()};

  std::map<std::uint64_t, channel::PendingBatch> batches_;
  std::vector<channel::PendingBatch::Item> spare_items_;  // Only its capacity is reused.
  std::uint64_t last_batch_ = 0;
  std::uint64_t unassigned_ = 0;
  std::uint64_t routed_ = 0;
  std::size_t bytes_ = 0;  // This is the memory that `batches_` takes.
  // The batches that are partly complete, by when their complete messages are reported.
  std::multimap<MonoTime, std::uint64_t> partial_;
  // Hashes of the log positions that this process has stored recently, by their low bits.
  boost::unordered_flat_map<std::uint16_t, std::uint64_t> stored_;
  MonoTime notify_at_ = never;

  // The rest describes the batch that is being routed, and is kept here only to reuse its memory.
  interest::Matches matches_;
  std::vector<NameRun> name_runs_;
  interest::Matches direct_;                                 // These texts have direct filters.
  interest::Matches taken_;                                  // The routes of these texts are taken.
  std::vector<channel::Sender::Destination*> destinations_;  // They belong to those routes.
  std::vector<Dispatcher::Fan> fans_;
};

}  // namespace canopy::delivery
