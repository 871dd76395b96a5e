// Records what the clients of a simulation saw, and checks it against what the database kept.
#pragma once

#include <set>

#include <fmt/format.h>

#include "gateway/cluster/model_database.hpp"
#include "storage/queue/format/command.hpp"

namespace canopy::routing {

class FailoverLedger {
 public:
  struct Origin {
    placement::GatewayId owner = 0;
    std::uint32_t partition = 0;
  };

  explicit FailoverLedger(const ModelDatabase& database) : database_(database) {}

  std::string next_body() { return fmt::format("<<{}>>", ++bodies_); }
  void stored(const std::string& body, Origin origin) { origins_[body] = origin; }
  void acknowledged(const std::string& body) { acknowledged_.insert(body); }

  // A client has received the message and starts to delete it. Call the result if that succeeds.
  std::function<void()> received(const std::string& body) {
    receipts_.push_back({body, database_.commits()});
    return [this, index = receipts_.size() - 1] { receipts_[index].deleted = true; };
  }

  // Call before the database goes back. A delete that it loses makes the message due again.
  void going_back_to(std::size_t commits) {
    for (Receipt& receipt : receipts_)
      receipt.undone = receipt.deleted && receipt.commits >= commits;
    const auto& kept = database_.history()[commits].rows;
    for (std::uint32_t index = 0; index < kept.size(); ++index) {
      const postgres::Mark& latest = database_.tables().rows[index].mark;
      if (kept[index].mark.last < latest.last || kept[index].mark.epoch < latest.epoch)
        shortened_.insert(index);
    }
  }
  bool has_lost_records_or_claims(std::uint32_t partition) const {
    return shortened_.contains(partition);
  }

  // Acknowledged messages that the database has, and that have not been delivered.
  std::set<std::string> undelivered() {
    read_log();
    std::set<std::string> bodies;
    for (const std::string& body : acknowledged_)
      if (logged_.contains(body)) bodies.insert(body);
    for (const Receipt& receipt : receipts_)
      if (!receipt.undone) bodies.erase(receipt.body);
    return bodies;
  }
  // Acknowledged messages that the database lacks.
  std::map<std::string, Origin> missing() {
    read_log();
    std::map<std::string, Origin> bodies;
    for (const std::string& body : acknowledged_)
      if (!logged_.contains(body)) bodies[body] = origins_.at(body);
    return bodies;
  }
  std::size_t acknowledgements() const { return acknowledged_.size(); }

 private:
  struct Receipt {
    std::string body;
    std::size_t commits = 0;  // before the delete started
    bool deleted = false;
    bool undone = false;
  };

  // Only after the database has gone back.
  void read_log() {
    while (read_ < database_.commits())
      for (const Buffer& record : database_.records_of(++read_)) read_record(record);
  }
  void read_record(const Buffer& record) {
    const queue::Command command = queue::decode_command(record).value();
    if (!holds_alternative<queue::command::Send>(command.body)) return;
    const std::string_view text = record.view();
    const std::size_t end = text.rfind(">>");
    const std::size_t start = text.rfind("<<", end);
    logged_.emplace(text.substr(start, end + 2 - start));
  }

  const ModelDatabase& database_;
  unsigned bodies_ = 0;
  std::set<std::string> acknowledged_;
  std::map<std::string, Origin> origins_;
  std::vector<Receipt> receipts_;
  std::set<std::uint32_t> shortened_;
  std::set<std::string> logged_;
  std::size_t read_ = 0;
};

}  // namespace canopy::routing
