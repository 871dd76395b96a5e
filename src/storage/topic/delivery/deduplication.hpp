// Publishes to a FIFO topic, leaving out messages whose deduplication id was seen within the
// window. The ids are stored by period, so that old ones can be erased as a range. Memory holds
// only those that are not committed yet.
#pragma once

#include <map>
#include <vector>

#include "storage/topic/delivery/fan_out.hpp"

namespace canopy::topic {

class Deduplication {
 public:
  using Done = std::function<void(const std::vector<Message>&)>;

  Deduplication(Topic& topic, FanOut& fan_out) : topic_(topic), fan_out_(fan_out) {}

  // Calls `done` before the commit has completed. A duplicate gets its original's id and number.
  void publish(std::vector<Message> messages, Done done);
  // Arranges for the stored ids to be erased once they have expired.
  void schedule_cleanup();

 private:
  using Originals = std::map<std::string, Original>;

  Millis window() const { return topic_.limits.deduplication.count() * second_ms; }
  std::string period_key(Millis time) const;
  std::string scoped_id(const Message& message) const;
  void publish_one(Message& message, const Originals& stored, Millis now);

  Topic& topic_;
  FanOut& fan_out_;
  Originals uncommitted_;
  Millis last_use_ = 0;
  bool cleanup_scheduled_ = false;
  Lifetime lifetime_;
};

}  // namespace canopy::topic
