// The work that a subscription has sent to its client, and that the client has not yet confirmed.
// The client counts the messages of work in the order in which it gets them. Not thread-safe.
#pragma once

#include <algorithm>
#include <map>
#include <span>

#include "base/fifo.hpp"
#include "overlay/peer/subscriptions/message_run.hpp"
#include "overlay/peer/subscriptions/subscription_reader.hpp"

namespace canopy::clients {

class UnconfirmedWork {
 public:
  using Delivery = detail::SubscriptionReader::Delivery;

  std::uint64_t messages() const noexcept { return sent_ - confirmed_ + overtaken_.size(); }

  // A client that has finished all its jobs gets 64 MiB more, because the results that hold up its
  // confirmations may be further jobs for itself.
  bool exceeds(std::size_t window) const noexcept {
    constexpr std::size_t finished_bytes_max = std::size_t{64} << 20;
    return bytes_ > window + (finished_ == sent_ ? finished_bytes_max : 0);
  }

  void add(Delivery&& run) {
    sent_ += run.count;
    bytes_ += size_of(run);
    runs_.push(std::move(run));
  }

  // The client has processed `count` messages in all, apart from those with these ascending
  // numbers.
  void confirm(std::uint64_t count, std::span<const std::uint64_t> unfinished = {}) {
    std::erase_if(overtaken_, [&](const auto& job) {
      if (job.first > count || std::ranges::binary_search(unfinished, job.first)) return false;
      bytes_ -= size_of(job.second);
      return true;
    });
    for (const std::uint64_t number : unfinished) {
      if (number <= confirmed_ || number > std::min(count, sent_)) continue;
      drop_up_to(number - 1);
      bytes_ += size_of(overtaken_[number] = first_of(runs_.front()));
      drop_up_to(number);
    }
    drop_up_to(count);
  }

  // The client has finished this many messages in all, and may confirm some of them only later.
  // Returns how many have been finished or confirmed since the last call.
  std::uint64_t newly_finished(std::uint64_t count) {
    const std::uint64_t before = finished_;
    finished_ = std::max({finished_, std::min(count, sent_), sent_ - messages()});
    return finished_ - before;
  }

  std::vector<Delivery> take() {
    std::vector<Delivery> all;
    for (auto& [number, job] : std::exchange(overtaken_, {})) all.push_back(std::move(job));
    while (!runs_.empty()) all.push_back(runs_.pop());
    confirmed_ = finished_ = sent_;
    bytes_ = 0;
    return all;
  }

  // The run must have more than `count` messages.
  static void drop_front(Delivery& run, std::uint32_t count) {
    if (count != 0) node::take_from_run(std::get<Message>(run.event), run.count, count, nullptr);
    run.count -= count;
  }

 private:
  void drop_up_to(std::uint64_t count) {
    while (confirmed_ < std::min(count, sent_)) {
      Delivery& run = runs_.front();
      const auto part =
          static_cast<std::uint32_t>(std::min<std::uint64_t>(run.count, count - confirmed_));
      confirmed_ += part;
      bytes_ -= size_of(run);
      if (part == run.count) {
        runs_.pop();
      } else {
        drop_front(run, part);
        bytes_ += size_of(run);
      }
    }
  }

  static Delivery first_of(const Delivery& run) {
    if (run.count == 1) return run;
    Message rest = std::get<Message>(run.event);
    std::vector<Event> events;
    node::take_from_run(rest, run.count, 1, &events);
    Delivery first{std::move(events.front())};
    if (run.keys)
      first.keys = std::make_shared<std::vector<std::uint64_t>>(
          1, (*run.keys)[run.keys->size() - run.count]);
    return first;
  }

  static std::size_t size_of(const Delivery& run) {
    constexpr std::size_t overhead = 64;
    const auto& message = std::get<Message>(run.event);
    std::size_t size = overhead + message.payload.size();
    for (const auto& [key, value] : message.headers) size += key.size() + value.size();
    return size;
  }

  Fifo<Delivery> runs_;
  std::map<std::uint64_t, Delivery> overtaken_;  // unfinished, with numbers up to confirmed_
  std::uint64_t sent_ = 0;
  std::uint64_t confirmed_ = 0;
  std::uint64_t finished_ = 0;
  std::size_t bytes_ = 0;  // about as many as the client needs to hold the messages
};

}  // namespace canopy::clients
