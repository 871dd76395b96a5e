// The commands for the queues and topics of a gateway. The folder queues/ has their options.
#include "canopy/options/command_set.hpp"
#include "canopy/queues/storage_arguments.hpp"

namespace canopy::tools {
namespace {

class GatewayCommands final : public CommandSet {
 public:
  GatewayCommands(cli::Command line, Arguments& arguments) : CommandSet(line, arguments) {
    section("Queues and topics");
    queue_.emplace(add("queue", "Work with the queues of the daemon's gateway",
                       [this] { arguments_.command = queue_->command(); }));
    declare_topic_commands(add("topic", "Work with the topics of the daemon's gateway",
                               [this] { arguments_.command = topic_; }),
                           topic_);
    bridge_.emplace(add("bridge", "Subscribe queues to groups", [this] { finish_bridge(); }));
    declare_storage_commands(add("storage", "Show and change where queues are stored",
                                 [this] {
                                   arguments_.command = QueueCommand{{}, {}, storage_};
                                 }),
                             storage_);
  }

 private:
  void finish_bridge() {
    const BridgeCommand command = bridge_->command();
    std::visit(
        [](const auto& what) {
          if constexpr (requires { what.group; }) parse_group(what.group);
        },
        command.what);
    arguments_.command = command;
  }

  std::optional<QueueParser> queue_;
  StorageAction storage_;
  TopicCommand topic_;
  std::optional<BridgeParser> bridge_;
};

}  // namespace

std::unique_ptr<CommandSet> gateway_commands(cli::Command line, Arguments& arguments) {
  return std::make_unique<GatewayCommands>(line, arguments);
}

}  // namespace canopy::tools
