// Applies the events of a subscription with JoinOptions::last to a map.
#include <mutex>

#include <boost/unordered/unordered_flat_map.hpp>

#include <canopy/detail/node_ref.hpp>
#include <canopy/watch.hpp>

#include "io/operation.hpp"

namespace canopy::detail {

using boost::system::error_code;

// Only the handler of the receive changes the values, so it can read them without the lock.
class WatchState : public std::enable_shared_from_this<WatchState> {
 public:
  using Start = node::Operation<Watch>;

  explicit WatchState(WatchOptions options) : options_(std::move(options)) {}

  void on_joined(std::shared_ptr<Start> start, error_code error, Subscription subscription) {
    if (error) return start->fail(error);
    {
      const std::lock_guard lock(mutex_);
      if (error_) return;  // cancelled
      subscription_ = std::move(subscription);
    }
    start_ = std::move(start);
    receive();
  }

  // The first reason counts.
  void end(error_code reason) {
    const std::lock_guard lock(mutex_);
    if (!error_) error_ = reason;
    subscription_.leave();
  }

  std::optional<WatchedValue> get(const std::string& name) const {
    const std::lock_guard lock(mutex_);
    const auto found = entries_.find(name);
    return found == entries_.end() ? std::nullopt : std::optional(found->second.value);
  }

  std::size_t size() const {
    const std::lock_guard lock(mutex_);
    return entries_.size();
  }

  std::map<std::string, WatchedValue> snapshot() const {
    const std::lock_guard lock(mutex_);
    std::map<std::string, WatchedValue> all;
    for (const auto& [name, entry] : entries_) all.emplace(name, entry.value);
    return all;
  }

  bool is_current() const {
    const std::lock_guard lock(mutex_);
    return has_caught_up_ && !error_;
  }

  error_code error() const {
    const std::lock_guard lock(mutex_);
    return error_;
  }

 private:
  struct Entry {
    WatchedValue value;
    std::uint64_t resets = 0;  // before the name was last received
  };

  void receive() {
    constexpr std::size_t batch_events_max = 1024;
    subscription_.async_receive(batch_events_max,
                                std::bind_front(&WatchState::on_events, shared_from_this()));
  }

  void on_events(error_code error, std::vector<Event> events) {
    for (Event& event : events) {
      if (auto* message = std::get_if<Message>(&event)) apply(*message);
      if (const auto* sync = std::get_if<Sync>(&event)) on_sync(sync->state);
      if (const auto* detached = std::get_if<Detached>(&event)) end(detached->reason);
    }
    if (!error) return receive();
    end(error);
    if (start_) std::exchange(start_, nullptr)->fail(this->error());
  }

  void apply(Message& message) {
    const std::string& name = message.group.name;
    if (message.is_removal()) return remove(name);
    WatchedValue value{std::string(message.payload.view()), message.position};
    std::unique_lock lock(mutex_);
    Entry& entry = entries_[name];
    entry.resets = resets_;
    if (entry.value == value) return;
    entry.value = std::move(value);
    if (!tells_changes()) return;
    lock.unlock();
    options_.on_change(name, entry.value);
  }

  void remove(const std::string& name) {
    std::unique_lock lock(mutex_);
    if (entries_.erase(name) == 0 || !tells_changes()) return;
    lock.unlock();
    options_.on_change(name, std::nullopt);
  }

  bool tells_changes() const { return options_.on_change && !start_ && !error_; }

  void on_sync(SyncState state) {
    if (state == SyncState::reset) ++resets_;
    if (state == SyncState::caught_up) remove_unconfirmed();
    {
      const std::lock_guard lock(mutex_);
      has_caught_up_ = state == SyncState::caught_up;
    }
    if (has_caught_up_ && start_)
      std::exchange(start_, nullptr)->complete({}, Watch(shared_from_this()));
  }

  // Removes the names that have not come again since the latest reset.
  void remove_unconfirmed() {
    if (std::exchange(swept_resets_, resets_) == resets_) return;
    std::vector<std::string> gone;
    for (const auto& [name, entry] : entries_)
      if (entry.resets != resets_) gone.push_back(name);
    for (const std::string& name : gone) remove(name);
  }

  const WatchOptions options_;
  std::shared_ptr<Start> start_;  // from the join until the Watch is first current
  std::uint64_t resets_ = 0;
  std::uint64_t swept_resets_ = 0;

  mutable std::mutex mutex_;
  Subscription subscription_;
  boost::unordered_flat_map<std::string, Entry> entries_;
  bool has_caught_up_ = false;
  error_code error_;
};

void NodeRef::watch(GroupName group, WatchOptions options, Completion<Watch> done) const {
  JoinOptions joining{.accept_anycast = false,
                      .token = options.token,
                      .last = true,
                      .filter = options.filter.empty() ? ">" : options.filter};
  const auto state = std::make_shared<WatchState>(std::move(options));
  const auto cancel = [weak = std::weak_ptr(state)] {
    if (const auto cancelled = weak.lock()) cancelled->end(errc::cancelled);
  };
  auto start = WatchState::Start::start(executor_, std::move(done), cancel);
  join(std::move(group), std::move(joining),
       std::bind_front(&WatchState::on_joined, state, std::move(start)));
}

}  // namespace canopy::detail

namespace canopy {

Watch::Watch(std::shared_ptr<detail::WatchState> state) noexcept : state_(std::move(state)) {}

Watch& Watch::operator=(Watch&& other) noexcept {
  const Watch previous(std::exchange(state_, std::move(other.state_)));
  return *this;
}

Watch::~Watch() {
  if (state_) state_->end(errc::not_joined);
}

std::optional<WatchedValue> Watch::get(const std::string& name) const {
  return state_ ? state_->get(name) : std::nullopt;
}

std::size_t Watch::size() const { return state_ ? state_->size() : 0; }

std::map<std::string, WatchedValue> Watch::snapshot() const {
  return state_ ? state_->snapshot() : std::map<std::string, WatchedValue>();
}

bool Watch::is_current() const { return state_ && state_->is_current(); }

boost::system::error_code Watch::error() const {
  return state_ ? state_->error() : make_error_code(errc::not_joined);
}

}  // namespace canopy
