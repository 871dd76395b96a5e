// What `canopy publish` prints about the messages that it has sent.
#pragma once

#include <boost/json/object.hpp>

#include "canopy/commands/publish/publish_command.hpp"

namespace canopy::tools {

class PublishReport {
 public:
  // `group` has its creator filled in.
  PublishReport(const PublishCommand& command, GroupName group, bool as_json);

  void published(const PublishResult& first, std::uint32_t count);
  // Of anycasts.
  void taken(const PublishResult& first, std::uint32_t lines) const;
  void discarded(std::uint32_t count);  // by --allow-empty
  void finish() const;

  // Explains why the message fails --require. Empty if it does not.
  std::string shortfall(const PublishResult& published) const;
  // Names the members that have not confirmed it. Empty if there are none, or with --require.
  std::string silent_members(const PublishResult& published) const;
  std::string name() const;

 private:
  std::string absence_text(const PublishResult& published) const;
  std::string summary() const;
  std::string storage_summary() const;
  void print_each(PublishResult published, std::uint32_t lines) const;
  boost::json::object to_json(const PublishResult& published) const;
  std::string text_of(const PublishResult& published) const;

  const PublishCommand& command_;
  GroupName group_;
  bool json_;
  std::uint64_t published_ = 0;
  std::uint64_t discarded_ = 0;
  std::uint64_t without_subscribers_ = 0;  // among the published ones
  std::uint64_t out_of_reach_ = 0;         // like those, but kept for missing peers
  std::uint64_t stored_ = 0;
  std::uint64_t duplicates_ = 0;
  std::uint64_t first_position_ = 0;
  std::uint64_t last_position_ = 0;
  std::string log_;               // that has stored them, unless it is the group
  std::uint64_t fewest_ = 0;      // members that any one message has reached
  std::uint64_t incomplete_ = 0;  // messages that may not have reached all members
};

}  // namespace canopy::tools
