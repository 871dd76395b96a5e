// What the parts of the machine share: the state, the store it lies in, and the
// commands that the machine makes by itself.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string_view>
#include <variant>
#include <vector>

#include <boost/system/result.hpp>

#include "base/random.hpp"
#include "storage/queue/api/limits.hpp"
#include "storage/queue/api/md5.hpp"
#include "storage/queue/api/rate_limit.hpp"
#include "storage/queue/format/clock_record.hpp"
#include "storage/queue/format/command.hpp"
#include "storage/queue/format/service_record.hpp"
#include "storage/queue/format/transaction.hpp"
#include "storage/queue/state/catalogue.hpp"
#include "storage/queue/state/remote_queues.hpp"
#include "storage/queue/state/waiters.hpp"
#include "storage/store/key_value_store.hpp"

namespace canopy::queue {

struct MachineConfig {
  Limits limits;
  Origin origin;           // of the commands made here
  std::uint64_t cell = 0;  // names this machine to others
  SecretKey fresh_key{};   // for receipt handles, if there is none yet; from the system's entropy
  std::uint64_t seed = 0;  // of message ids; likewise
  bool clustered = false;  // there may be other partitions
  bool sharding = false;   // NumberOfShards takes effect
};

// A request that is answered later, through Host.
struct Waiting {};
using Prepared = std::variant<Outcome, Command, Waiting>;

// Acknowledged messages that were discarded although no client asked for it.
struct Discards {
  std::uint64_t expired = 0;        // by retention
  std::uint64_t moves_dropped = 0;  // between two queues that were both deleted

  Discards& operator+=(const Discards& more) {
    expired += more.expired;
    moves_dropped += more.moves_dropped;
    return *this;
  }
};

struct State {
  State(MachineConfig with, const store::Reader& from);

  // The queue, if it is there and the caller may do this with it.
  boost::system::result<Queue*, Error> open(const QueueName& name, const Caller& caller,
                                            std::string_view action);
  std::optional<Error> authorize(const Queue& queue, const Caller& caller,
                                 std::string_view action) const;
  Queue* find(QueueNumber number) { return catalogue.find(number, now); }
  // Also looks among the queues of other partitions; see RemoteQueues::find().
  std::optional<const Queue*> find_anywhere(const QueueName& name);
  // The queues that send their dead letters to `target`, here and in all partitions.
  std::vector<const Queue*> local_sources_of(const QueueName& target);
  std::vector<const Queue*> sources_of(const QueueName& target);

  // What the queue's receipt handles are made with.
  const SecretKey& handle_key(const Queue& queue) const {
    const ClusterTraits& traits = queue.definition.cluster;
    return traits.handle_number != 0 ? traits.handle_key : service.key;
  }
  std::uint64_t term_of(const Queue& queue) const {
    return term + queue.definition.cluster.term_offset;
  }

  // Time as the machine sees it: it never goes back.
  void advance(Millis to) { now = std::max(now, to); }
  // Messages that were sent at or before this time have outlived the queue's retention period.
  Millis expired_until(const Queue& queue) const {
    return clock.steps.time_of_age(queue.settings.retention_ms, now);
  }

  // Without a sequence: that comes when it is handed out.
  Command command(CommandBody body) const;
  Command hand_out(Command command) {
    command.sequence = ++last_sequence;
    return command;
  }
  // To be handed out before anything else.
  void emit(CommandBody body) { own.push_back(command(std::move(body))); }
  void emit_clock();
  // Emits one command with notes of a standard queue, if it has any. Returns their number.
  std::size_t emit_notes(Queue& queue, bool with_holds = false);
  // Emits all that the store lacks about a queue's receives, or about `notes_max` notes of it.
  // Returns their number.
  std::size_t save_receives(Queue& queue, std::size_t notes_max);

  // Something may have become available in this queue.
  void stir(QueueNumber queue) {
    if (waiters.any(queue)) stirred.insert(queue);
  }
  // Has a queue looked at for housekeeping at this time; of commands.
  void schedule(Queue& queue, Millis at);
  // A bound that is true however the log goes on: see command::Remove.
  Position safe_head(const Queue& queue) const;
  // What commands that take messages out say; the queue's head only grows.
  void raise_head(Queue& queue, const Position& head);

  MachineConfig config;
  const store::Reader& reader;
  Transaction tx;
  Catalogue catalogue;
  RemoteQueues remote{config.limits, reader};
  std::set<QueueNumber> frozen;  // in the last step of a migration
  ServiceRecord service;
  ClockRecord clock;
  Waiters waiters;
  Random random;
  Md5 md5;
  Millis now = 0;
  std::uint64_t term = 0;      // 0: not begun
  std::uint64_t receives = 0;  // in this term
  std::uint64_t last_sequence = 0;
  std::vector<Command> own;
  std::set<QueueNumber> stirred;
  std::set<QueueNumber> delay_changed;     // FIFO queues whose delayed messages need a new count
  std::map<QueueName, Discards> discards;  // since the host last took them
  Millis next_housekeeping = 0;            // no queue is due before
  RateLimit name_searches{10, second_ms};  // for log hints about missing queues
};

ClockRecord decode_clock_record(std::string_view bytes);
Error queue_does_not_exist();
Error invalid_parameter(std::string message);

}  // namespace canopy::queue
