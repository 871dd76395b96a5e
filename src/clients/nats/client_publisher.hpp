// The publishes of one NATS client, within its window. Used on the node's executor only.
//
// A publish needs its subject's access list. It waits for that in the buffer if its order
// among other subjects matters. Otherwise it is parked, so that a silent root delays no other
// subject.
#pragma once

#include "clients/nats/client_requests.hpp"
#include "clients/nats/deferred_flushes.hpp"
#include "clients/nats/parser.hpp"
#include "clients/nats/publish_batcher.hpp"

namespace canopy::clients::nats {

class ClientPublisher final : public PublishBatcher::Owner {
 public:
  static constexpr std::size_t window_bytes = std::size_t{4} << 20;

  ClientPublisher(ClientState& client, DeferredFlushes& flushes)
      : client_(client), context_(client.context), flushes_(flushes) {}

  void open() { batcher_.set_owner(client_.share(this)); }
  // Returns false if the command has to wait. The client's owner is woken when it may go on.
  bool publish(const Command& command, std::string_view text);
  // `waiting` means that the next command of the input cannot be executed yet.
  void end_input(bool waiting, bool failed);
  void tick(bool waiting);
  void close();

  void flush() { batcher_.flush(); }
  // Ends the current period of DeferredFlushes.
  void defer_flush(std::size_t pongs);
  // The next publish checks the client's rights again.
  void forget_admission() noexcept {
    if (admission_ == Admission::decided) admission_ = Admission::unknown;
  }
  void on_head_start(detail::KnownTo known_to);

  bool is_checking() const noexcept { return admission_ == Admission::checking; }
  bool has_parked() const noexcept { return !parked_.empty(); }
  bool awaits_joins() const noexcept { return incomplete_joins_ != 0; }
  std::string_view latest_subject() const noexcept { return subject_.name; }
  std::size_t unacknowledged_bytes() const noexcept { return unacknowledged_bytes_; }
  std::uint64_t published() const noexcept { return published_; }

 private:
  using Request = ClientRequests::Request;
  enum class Admission : std::uint8_t { unknown, checking, decided, parked };

  void on_outcome(std::string_view subject, Content content, error_code error,
                  const PublishResult& result) override {
    requests_.on_outcome(subject, std::move(content), error, result);
  }
  void on_completed(std::size_t cost, std::uint64_t period) override;

  bool has_room();
  bool has_room_for_job(std::string_view subject);
  bool knows_subscriptions() const;
  bool is_admitted(std::string_view subject);
  bool is_dismissed() const {
    return context_.info.shutting_down && !client_.connection->is_open();
  }
  JobBudget::Account job_account(std::string_view subject) const;
  void finish_publish(const Command& command);
  void park(std::string_view text);
  void unpark(const std::string& subject, error_code refusal);
  void send(const Command& command);
  void collect_completions(bool waiting);

  ClientState& client_;
  Context& context_;
  DeferredFlushes& flushes_;
  PublishBatcher batcher_{context_.hub, client_.options.token, client_.id};
  ClientRequests requests_{client_};

  GroupName subject_;  // of the latest publish
  Admission admission_ = Admission::unknown;
  error_code refusal_;                                         // of subject_, once it is decided
  PublishBatcher::Route route_ = PublishBatcher::Route::none;  // of subject_

  struct Parked {
    std::string commands;
    std::map<std::uint64_t, std::size_t> costs;  // by period
  };
  std::map<std::string, Parked, std::less<>> parked_;  // by subject
  // Subscriptions with a head start: those that a flush waits for, those that some peer which
  // answers may not know yet, and the peers that know all of the latter.
  std::size_t incomplete_joins_ = 0;
  std::size_t unknown_joins_ = 0;
  detail::KnownTo known_to_ = detail::KnownTo::all;
  std::size_t unacknowledged_bytes_ = 0;
  std::uint64_t published_ = 0;
  unsigned ticks_without_echo_ = 0;
  bool awaits_room_ = false;
};

}  // namespace canopy::clients::nats
