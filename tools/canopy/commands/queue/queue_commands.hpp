// What the commands for queues, topics and storage have in common.
#pragma once

#include "canopy/daemon/queue_client.hpp"
#include "canopy/input/shared_options.hpp"

namespace canopy::tools {

struct QueueCommand {
  std::string queue;  // a name or URL; empty if the command is about no single queue
};

struct MessageAttribute {
  std::string name;
  std::string type;
  std::string value;
};

// Like Command::runs(), with a client for the queue in the parent command's account and region.
template <class Options>
Options& runs_on_queue(Command& command, int (*run)(QueueClient&, const Options&)) {
  Options& given = command.options<Options>();
  command.runs([run, &command, &given](Context& context) {
    QueueClient queues(context, command.parent().options<QueueScope>(), given.queue);
    look_at_host(queues);
    return run(queues, given);
  });
  return given;
}

void add_queue(Command& command, std::string& queue);
void add_attributes(Command& command, std::vector<std::string>& attributes, const char* form,
                    const char* help);
void add_yes(Command& command, bool& sure);
void in_whole_seconds(cli::Option option);

// These parse --attribute NAME=VALUE and NAME[:TYPE]=VALUE, and throw UsageError.
std::pair<std::string, std::string> key_and_value(const std::string& text,
                                                  const char* command = "queue");
MessageAttribute message_attribute(const std::string& text, const char* command = "queue");

}  // namespace canopy::tools
