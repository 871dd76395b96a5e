#include "storage/queue/machine.hpp"

#include <algorithm>
#include <limits>
#include <type_traits>

#include "storage/queue/format/keys.hpp"
#include "storage/queue/handlers/administration.hpp"
#include "storage/queue/handlers/bridging.hpp"
#include "storage/queue/handlers/housekeeping.hpp"
#include "storage/queue/handlers/move_tasks.hpp"
#include "storage/queue/handlers/moving.hpp"
#include "storage/queue/handlers/partitioning.hpp"
#include "storage/queue/handlers/receiving.hpp"
#include "storage/queue/handlers/records.hpp"
#include "storage/queue/handlers/removing.hpp"
#include "storage/queue/handlers/sending.hpp"
#include "storage/queue/handlers/survey.hpp"

namespace canopy::queue {

namespace {

template <typename T, typename... Ts>
constexpr bool is_one_of = (std::is_same_v<T, Ts> || ...);

Millis millis(WallTime time) { return time.time_since_epoch().count(); }

}  // namespace

struct Machine::Parts {
  Parts(MachineConfig config, const store::Reader& reader) : state(std::move(config), reader) {}

  Outcome begin_term(const Command& command, const command::Begin& begin) {
    ++state.service.term;
    if (state.service.key_id == 0) {
      state.service.key_id = 1;
      state.service.key = begin.secret;
    }
    if (command.origin == state.config.origin && leads) {
      state.term = state.service.term;
      receiving.wake_all();
    }
    return Done{};
  }

  State state;
  Administration administration{state};
  Sending sending{state};
  Exports exports{state};
  Moving moving{state, sending, exports};
  Bridging bridging{state, sending};
  Receiving receiving{state, moving};
  Removing removing{state};
  MoveTasks move_tasks{state, moving};
  Housekeeping housekeeping{state};
  Partitioning partitioning{state, administration, bridging, moving, exports};
  bool leads = false;
  bool in_batch = false;
  std::uint64_t commands = 0;
  std::uint64_t retries = 0;
};

Machine::Machine(MachineConfig config, const store::Reader& reader)
    : parts_(std::make_unique<Parts>(std::move(config), reader)) {}

Machine::~Machine() = default;

void Machine::begin(WallTime now, Host& host) {
  parts_->leads = true;
  parts_->state.advance(millis(now));
  parts_->moving.start();
  parts_->move_tasks.start();
  parts_->partitioning.start();
  parts_->state.emit(command::Begin{parts_->state.config.fresh_key});
  hand_out(host);
}

void Machine::join_cluster() {
  parts_->state.config.clustered = parts_->state.config.sharding = true;
  if (parts_->leads) parts_->partitioning.start();
}

void Machine::hand_out(Host& host) {
  State& state = parts_->state;
  for (Command& command : std::exchange(state.own, {})) {
    host.submit(state.hand_out(std::move(command)));
  }
}

// --- Requests. ---

Prepared Machine::prepare(Action action, const Caller& caller, WallTime now, Token token,
                          Host& host) {
  State& state = parts_->state;
  state.advance(millis(now));
  const std::size_t loaded_before = state.catalogue.loaded();
  auto prepared = visit(
      [&](auto& request) -> Prepared {
        using T = std::decay_t<decltype(request)>;
        if constexpr (std::is_same_v<T, ReceiveMessage>) {
          return parts_->receiving.prepare(std::move(request), caller, token);
        } else if constexpr (std::is_same_v<T, PeekMessage>) {
          return parts_->receiving.peek(request, caller);
        } else if constexpr (is_one_of<T, SendMessage, SendMessageBatch>) {
          return parts_->sending.prepare(std::move(request), caller);
        } else if constexpr (is_one_of<T, DeleteMessage, DeleteMessageBatch,
                                       ChangeMessageVisibility, ChangeMessageVisibilityBatch>) {
          return parts_->removing.prepare(std::move(request), caller);
        } else if constexpr (is_one_of<T, StartMessageMoveTask, CancelMessageMoveTask>) {
          return parts_->move_tasks.prepare(std::move(request), caller);
        } else if constexpr (std::is_same_v<T, ListMessageMoveTasks>) {
          return parts_->move_tasks.answer(request, caller);
        } else if constexpr (is_one_of<T, AddBridge, RemoveBridge, SendMulticasts>) {
          return parts_->bridging.prepare(std::move(request), caller);
        } else if constexpr (std::is_same_v<T, ExtensionCall>) {
          if (request.extension == survey_extension)
            return survey_queues(parts_->state, request.body.view());
          return parts_->partitioning.prepare(std::move(request), caller, token);
        } else if constexpr (std::is_same_v<T, ReadRecords>) {
          return read_records(state, request, caller);
        } else if constexpr (std::is_same_v<T, ListHiddenQueues>) {
          return Outcome(list_hidden_queues(state.reader, request));
        } else if constexpr (std::is_same_v<T, WriteRecords>) {
          return prepare_records(state, std::move(request), caller);
        } else if constexpr (std::is_same_v<T, ListBridges>) {
          return parts_->bridging.answer(request);
        } else if constexpr (is_one_of<T, GetQueueUrl, ListQueues, GetQueueAttributes,
                                       ListQueueTags, ListDeadLetterSourceQueues>) {
          return parts_->administration.answer(request, caller);
        } else {
          return parts_->administration.prepare(std::move(request), caller);
        }
      },
      action);
  hand_out(host);
  if (auto* command = std::get_if<Command>(&prepared)) {
    return state.hand_out(std::move(*command));
  }
  // No tick follows a read, so reads alone would keep every queue in memory.
  for (std::size_t loaded = state.catalogue.loaded(); loaded > loaded_before;) {
    state.catalogue.shrink([&state](QueueNumber number) { return !state.waiters.any(number); });
    if (std::exchange(loaded, state.catalogue.loaded()) == state.catalogue.loaded()) break;
  }
  return prepared;
}

void Machine::cancel(Token token) { parts_->state.waiters.cancel(token); }

void Machine::give_back(const QueueName& queue, const std::vector<std::string>& handles,
                        WallTime now, Host& host) {
  parts_->state.advance(millis(now));
  parts_->receiving.give_back(queue, handles);
  hand_out(host);
}

bool Machine::save_receives(Host& host) {
  constexpr std::size_t round_notes_max = 131'072;
  State& state = parts_->state;
  std::size_t notes = 0;
  state.catalogue.for_each_loaded([&](Queue& queue) {
    if (notes < round_notes_max) notes += state.save_receives(queue, round_notes_max - notes);
  });
  hand_out(host);
  return notes > 0;
}

std::map<QueueName, Discards> Machine::take_discards() {
  return std::exchange(parts_->state.discards, {});
}

// --- Commands. ---

Outcome Machine::apply(Command command, std::uint64_t, store::Batch& batch) {
  State& state = parts_->state;
  if (!parts_->in_batch) state.tx.begin(batch);
  parts_->in_batch = true;
  if (!state.service.take(command)) {
    ++parts_->retries;
    return Done{};
  }
  ++parts_->commands;
  state.advance(command.time);
  Outcome outcome = apply_body(command);
  state.service.time = std::max(state.service.time, command.time);
  return outcome;
}

Outcome Machine::apply_body(Command& command) {
  return visit(
      [&](auto& body) -> Outcome {
        using T = std::decay_t<decltype(body)>;
        if constexpr (std::is_same_v<T, command::Begin>) {
          return parts_->begin_term(command, body);
        } else if constexpr (std::is_same_v<T, command::Send>) {
          return parts_->sending.apply(command, body);
        } else if constexpr (std::is_same_v<T, command::Receive>) {
          return parts_->receiving.apply(command, body);
        } else if constexpr (is_one_of<T, command::Remove, command::SetVisibility>) {
          return parts_->removing.apply(command, body);
        } else if constexpr (is_one_of<T, command::NoteReceives, command::PlaceGroup>) {
          parts_->receiving.apply(command, body);
          return Done{};
        } else if constexpr (std::is_same_v<T, command::MoveOut>) {
          parts_->move_tasks.moved(body, parts_->moving.apply(command, body));
          return Done{};
        } else if constexpr (std::is_same_v<T, command::Deliver>) {
          parts_->moving.apply(command, body);
          return Done{};
        } else if constexpr (std::is_same_v<T, command::Delivered>) {
          parts_->moving.apply(body);
          return Done{};
        } else if constexpr (std::is_same_v<T, command::Housekeeping>) {
          parts_->housekeeping.apply(command, body);
          return Done{};
        } else if constexpr (is_one_of<T, command::StartTask, command::EndTask>) {
          return parts_->move_tasks.apply(command, body);
        } else if constexpr (is_one_of<T, command::AddBridge, command::RemoveBridge,
                                       command::SendMulticasts>) {
          return parts_->bridging.apply(command, body);
        } else if constexpr (std::is_same_v<T, command::PartitionOp>) {
          return parts_->partitioning.apply(command, body);
        } else if constexpr (std::is_same_v<T, command::WriteRecords>) {
          return write_records(parts_->state, std::move(body));
        } else if constexpr (std::is_same_v<T, command::DeleteQueue>) {
          parts_->bridging.queue_goes(body.queue);
          return parts_->administration.apply(command, body);
        } else {
          return parts_->administration.apply(command, body);
        }
      },
      command.body);
}

void Machine::finish(store::Batch& batch) {
  State& state = parts_->state;
  if (!parts_->in_batch) state.tx.begin(batch);
  state.catalogue.write_counters();
  state.tx.put_unread(keys::of(keys::service), encode(state.service));
  state.tx.end();
  parts_->partitioning.capture(batch);
  parts_->in_batch = false;
}

void Machine::abandon(const Command& command) {
  visit(
      [&](const auto& body) {
        using T = std::decay_t<decltype(body)>;
        if constexpr (std::is_same_v<T, command::Receive>) {
          parts_->receiving.abandon(command, body);
        } else if constexpr (is_one_of<T, command::Remove, command::SetVisibility>) {
          parts_->removing.abandon(body);
        } else if constexpr (is_one_of<T, command::NoteReceives, command::PlaceGroup>) {
          parts_->receiving.abandon(body);
        } else if constexpr (std::is_same_v<T, command::MoveOut>) {
          parts_->moving.abandon(body);
          parts_->move_tasks.abandon(body);
        } else if constexpr (std::is_same_v<T, command::Deliver>) {
          parts_->moving.abandon_delivery();
        } else if constexpr (std::is_same_v<T, command::EndTask>) {
          parts_->move_tasks.abandon(body);
        } else if constexpr (std::is_same_v<T, command::Housekeeping>) {
          parts_->housekeeping.abandon(body);
        } else if constexpr (std::is_same_v<T, command::PartitionOp>) {
          parts_->partitioning.abandon(body);
        } else if constexpr (std::is_same_v<T, command::Begin>) {
          // Without a term nothing is received.
          parts_->state.emit(body);
        } else if constexpr (std::is_same_v<T, command::WriteRecords>) {
          if (body.queue == T::of_clock) parts_->state.emit_clock();
        }
      },
      command.body);
}

// --- Time. ---

void Machine::tick(WallTime now, Host& host) {
  State& state = parts_->state;
  state.advance(millis(now));
  if (parts_->leads) {
    parts_->housekeeping.tick();
    parts_->move_tasks.tick();
    parts_->moving.tick();
    parts_->partitioning.tick(host);
  }
  hand_out(host);
  parts_->receiving.serve(host);
  hand_out(host);
  state.catalogue.shrink([&state](QueueNumber number) { return !state.waiters.any(number); });
}

std::optional<WallTime> Machine::next_deadline() const {
  const State& state = parts_->state;
  if (!state.own.empty() || !state.stirred.empty() || parts_->moving.has_work()) {
    return WallTime();
  }
  Millis first = std::numeric_limits<Millis>::max();
  const auto consider = [&first](std::optional<Millis> time) {
    if (time) first = std::min(first, *time);
  };
  consider(state.waiters.next_deadline());
  consider(parts_->move_tasks.next_deadline());
  consider(parts_->partitioning.next_deadline());
  if (parts_->leads) consider(parts_->housekeeping.next_deadline());
  if (first == std::numeric_limits<Millis>::max()) return std::nullopt;
  return WallTime(std::chrono::milliseconds(first));
}

WallTime Machine::now() const { return WallTime(std::chrono::milliseconds(parts_->state.now)); }

const ClockRecord& Machine::clock() const { return parts_->state.clock; }

void Machine::set_clock(ClockRecord record, Host& host) {
  State& state = parts_->state;
  state.advance(record.time);
  state.clock = std::move(record);
  state.emit_clock();
  hand_out(host);
}

bool Machine::has_running_timers(WallTime now) {
  parts_->state.advance(millis(now));
  return parts_->housekeeping.has_running_timers();
}

Machine::Statistics Machine::statistics() const {
  return {parts_->state.catalogue.loaded(),
          parts_->state.waiters.size(),
          parts_->receiving.waiters_refused(),
          parts_->commands,
          parts_->retries,
          parts_->state.catalogue.name_changes(),
          parts_->receiving.in_flight_limited(),
          parts_->receiving.redeliveries_limited()};
}

}  // namespace canopy::queue
