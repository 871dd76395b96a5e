// Publishes the messages that bridges put into a topic's hidden queue. A batch's ids are committed
// with its jobs, and the batch is deleted before the next one is received, so that a crash neither
// loses nor repeats a message.
#pragma once

#include <string>
#include <vector>

#include "storage/topic/delivery/fan_out.hpp"

namespace canopy::topic {

class BridgeInbox {
 public:
  BridgeInbox(Topic& topic, FanOut& fan_out) : topic_(topic), fan_out_(fan_out) {}

  void restore(std::string ids) { published_ids_ = std::move(ids); }
  // Does nothing if it is already running.
  void start();

 private:
  void receive();
  void receive_later();
  void accept(std::vector<queue::Message>& batch);
  void publish(queue::Message& bridged);

  Topic& topic_;
  FanOut& fan_out_;
  bool running_ = false;
  std::string published_ids_;  // the most recent message ids, concatenated
  Lifetime lifetime_;
};

}  // namespace canopy::topic
