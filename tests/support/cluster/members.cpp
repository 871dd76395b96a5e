#include "support/cluster/members.hpp"

#include <utility>

namespace canopy::system_test {

void Members::join(std::size_t daemon) {
  joins_[daemon] = cluster_[daemon].client().send(
      control::group_request(&control::Request::mutable_join, {group_, ""}),
      [this, daemon](const control::AnswerEnvelope& envelope) {
        if (envelope.header.has_joined()) ++joined_;
        const auto* message = control::get_if<control::Message>(envelope);
        if (!message) return;
        if (!received_[daemon].emplace(envelope.content().payload.view()).second) ++duplicates_;
        last_[daemon] = Clock::now();
      });
}

void Members::leave() {
  for (const auto& [daemon, request] : joins_) cluster_[daemon].client().cancel(request);
  joins_.clear();
}

void publish(Daemon& daemon, const std::string& group, const std::string& text,
             Client::OnAnswer done, wire::AckMode ack) {
  daemon.client().send(control::publish_request({group, ""}, text, ack), std::move(done));
}

}  // namespace canopy::system_test
