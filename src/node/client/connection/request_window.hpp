// Limits a client's unanswered requests, both their number and their bytes. Each limit follows the
// rate and the round trip of the answers.
#pragma once

#include "base/transfer_window.hpp"

namespace canopy::client {

class RequestWindow {
 public:
  struct Ticket {
    TransferWindow::Mark requests;
    TransferWindow::Mark bytes;
    std::size_t size = 0;
  };

  RequestWindow(std::size_t requests_min, std::size_t requests_max,
                std::size_t bytes_min = std::size_t{4} << 20,
                std::size_t bytes_max = std::size_t{24} << 20)
      : requests_(requests_min, requests_max), bytes_(bytes_min, bytes_max) {}

  bool has_room() const {
    return in_flight_ < requests_.size() && bytes_in_flight_ < bytes_.size();
  }
  // A full window that is refilled in bursts costs fewer system calls and wake-ups.
  bool has_room_for_burst() const {
    return in_flight_ <= requests_.size() * 7 / 8 && bytes_in_flight_ <= bytes_.size() / 8 * 7;
  }
  std::size_t in_flight() const { return in_flight_; }
  std::size_t bytes_in_flight() const { return bytes_in_flight_; }

  Ticket sent(std::size_t size, MonoTime now) {
    ++in_flight_;
    bytes_in_flight_ += size;
    return {{now, in_flight_}, {now, bytes_in_flight_}, size};
  }

  void answered(const Ticket& ticket, MonoTime now) {
    --in_flight_;
    bytes_in_flight_ -= ticket.size;
    requests_.acknowledged(ticket.requests, 1, now);
    bytes_.acknowledged(ticket.bytes, ticket.size, now);
  }

  // The connection has ended, and its requests with it.
  void clear() {
    in_flight_ = bytes_in_flight_ = 0;
    requests_.reset();
    bytes_.reset();
  }

 private:
  TransferWindow requests_;
  TransferWindow bytes_;
  std::size_t in_flight_ = 0;
  std::size_t bytes_in_flight_ = 0;
};

}  // namespace canopy::client
