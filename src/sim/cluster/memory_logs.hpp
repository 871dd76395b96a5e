// A gateway's disk. The daemon's own logic for logs (gateway/durable) runs on records in memory,
// which outlive the gateway's processes.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "overlay/durable/definitions.hpp"

namespace canopy::sim {

class MemoryLogs {
 public:
  using Records = std::map<std::string, std::string>;

  using Logs = std::map<std::string, Records>;

  struct Gateway {
    // Runs the task after an access to the disk, unless the process has ended by then.
    std::function<void(std::function<void()>)> later;
    std::function<std::uint64_t()> unix_ms;
  };

  // The storage of a new process. This object must outlive it.
  durable::Storage open(const Gateway& gateway);
  std::vector<wire::GroupState> definitions() const;
  // For backups and restores. Change it only while no process has it open.
  Logs& stored() { return logs_; }
  // Is told of each record that is written.
  std::function<void(const std::string& key, const std::string& value)> on_write;

 private:
  Logs logs_;
  std::uint64_t openings_ = 0;
};

}  // namespace canopy::sim
