// The logs of one partition. Each runs one transaction at a time, which takes the calls that have
// arrived meanwhile. Reads bypass it. Errors of the partition are passed on unchanged, because they
// can carry a redirect. One thread; owned by a shared_ptr.
#pragma once

#include <deque>

#include "gateway/durable/chunk_times.hpp"
#include "gateway/durable/consumer_leases.hpp"
#include "gateway/durable/transaction.hpp"

namespace canopy::durable {

using OnOutcome = std::function<void(queue::Outcome&&)>;

struct Partition {
  std::function<void(queue::Action, OnOutcome)> call;  // never completes within the call
  std::function<bool()> has_room;
  std::function<bool()> is_full;       // that is why it has no room, and not a passing fault
  std::function<std::uint64_t()> now;  // Unix milliseconds
  std::uint64_t opening = 0;  // random, and different each time that the partition is opened
  // Optional: keeps a copy of a group's definition outside the partition, or removes it if the
  // definition is empty. The completion is null when the definition has only been read.
  std::function<void(const std::string& group, const std::string& definition, const OnOutcome&)>
      copy_definition;
  std::shared_ptr<IdBudget> id_budget = std::make_shared<IdBudget>();
  std::function<queue::ClockSteps()> clock_steps = [] { return queue::ClockSteps(); };
  std::string owner = {};  // the name of this gateway, which need not be the one that was called
};

// The answer in the outcome of Logs::call().
Answer to_answer(const queue::Outcome& outcome);

class Logs : public std::enable_shared_from_this<Logs> {
 public:
  explicit Logs(Partition partition) : partition_(std::move(partition)) {}

  // The request's body is a durable::Call, and the result's a durable::Answer.
  void call(const queue::ExtensionCall& request, const OnOutcome& done);

 private:
  struct Batch {
    std::vector<durable::Call> calls;
    std::vector<OnOutcome> callers;
    std::size_t bytes = 0;
    std::optional<Transaction> transaction;
    std::vector<durable::Answer> answers;
    std::size_t pages_indexed = 0;
    std::size_t pages_applied = 0;  // to the table
  };
  struct Lane {
    queue::QueueName name;
    std::uint64_t number = 0;
    std::deque<Batch> batches;  // the first is running
    bool in_doubt = false;      // a write has not been confirmed
  };
  using Step = void (Logs::*)(Lane&, queue::Result&);

  void add_times(const queue::QueueName& name, const std::shared_ptr<ChunkTimes>& times,
                 const OnOutcome& done);
  void run(Lane& lane, queue::Action action, Step then);
  OnOutcome continuation(Lane& lane, Step then);
  void begin(Lane& lane);
  void load(Lane& lane, queue::Result& result);
  void on_loaded(Lane& lane, queue::Result& result);
  void fill_table(Lane& lane);
  void on_unapplied(Lane& lane, queue::Result& result);
  void trim(Lane& lane);
  void on_extents(Lane& lane, queue::Result& result);
  void on_chunk_to_split(Lane& lane, queue::Result& result);
  void prepare_ids(Lane& lane);
  void read_ids(Lane& lane, const std::string& first);
  void on_ids(Lane& lane, queue::Result& result);
  void prepare_repeats(Lane& lane);
  void read_repeated(Lane& lane);
  void on_repeated(Lane& lane, queue::Result& result);
  void prepare_names(Lane& lane);
  void read_names(Lane& lane);
  void on_names(Lane& lane, queue::Result& result);
  void set_aside(Lane& lane);
  void apply(Lane& lane);
  void delete_log(Lane& lane, queue::Result& result);
  void on_committed(Lane& lane, queue::Result& result);
  void answer(Lane& lane);
  void next(Lane& lane);

  const Partition partition_;
  std::map<queue::QueueName, Lane> lanes_;
  template <class Index>
  struct Cached {
    explicit Cached(const std::shared_ptr<IdBudget>& budget) : index(budget) {}
    Index index;
    std::uint64_t used_at = 0;
  };
  std::map<queue::QueueName, Cached<PublishIds>> ids_;
  std::map<queue::QueueName, Cached<LastPositions>> names_;
  ConsumerLeases leases_;
  std::uint64_t no_renaming_until_ = 0;
  std::uint64_t ids_swept_at_ = 0;
};

}  // namespace canopy::durable
