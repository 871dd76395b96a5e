#include "clients/session/transfer_board.hpp"

#include <algorithm>
#include <set>

#include <fmt/format.h>

namespace canopy::clients {
namespace {

constexpr std::size_t transfer_rows_max = 256;
constexpr Duration transfer_silence_max = std::chrono::seconds(10);
constexpr Duration transfer_warning_time = std::chrono::minutes(5);
constexpr std::size_t transfer_problems_max = 16;
constexpr const char* silence_text = "its command has stopped reporting";

}  // namespace

void TransferBoard::update(Row row) {
  Row before;
  if (const auto known = std::ranges::find(rows_, row.key, &Row::key); known != rows_.end()) {
    before = std::move(*known);
    rows_.erase(known);
  }
  Totals& sums = totals_.at(row.role);
  sums.moved_bytes += row.moved_bytes - std::min(row.moved_bytes, before.moved_bytes);
  if (row.state != before.state && row.state == TransferState::complete) ++sums.completed;
  if (row.state != before.state && row.state == TransferState::failed) ++sums.failed;
  rows_.push_front(std::move(row));
  if (rows_.size() > transfer_rows_max) rows_.pop_back();
}

void TransferBoard::expire(MonoTime now) {
  for (Row& row : rows_) {
    if (row.state > TransferState::running || now < row.reported_at + transfer_silence_max)
      continue;
    row.state = TransferState::failed;
    row.details["problem"] = silence_text;
    ++totals_.at(row.role).failed;
  }
}

boost::json::array TransferBoard::describe(MonoTime now) {
  expire(now);
  boost::json::array all;
  for (const Row& row : rows_) {
    boost::json::object& object = all.emplace_back(row.details).as_object();
    object["role"] = roles.at(row.role);
    object["state"] = to_string(row.state);
    object["idle_ms"] = (now - row.reported_at) / std::chrono::milliseconds(1);
  }
  return all;
}

std::vector<std::string> TransferBoard::receiver_problems(MonoTime now) const {
  std::vector<std::string> problems;
  std::set<std::string_view> recovered;  // commands that have completed a transfer since
  for (const Row& row : rows_) {
    const auto text = [&row](const char* name) -> std::string_view {
      return row.details.at(name).as_string();
    };
    if (roles.at(row.role) != std::string_view("receive")) continue;
    if (row.state == TransferState::complete) recovered.insert(text("instance"));
    const bool failed = row.state == TransferState::failed;
    if (row.state == TransferState::complete || text("problem").empty() ||
        text("problem") == silence_text || (failed && recovered.contains(text("instance"))) ||
        now >= row.reported_at + (failed ? transfer_warning_time : transfer_silence_max))
      continue;
    problems.push_back(fmt::format("a receiver of {} {} '{}': {}", text("group"),
                                   failed ? "did not receive" : "is stalled on", text("label"),
                                   text("problem")));
    if (problems.size() == transfer_problems_max) break;
  }
  return problems;
}

TransferBoard::Totals TransferBoard::totals(std::size_t role, MonoTime now) {
  expire(now);
  Totals sums = totals_.at(role);
  for (const Row& row : rows_) {
    if (row.role != role || row.state > TransferState::running) continue;
    ++sums.active;
    sums.remaining_bytes += row.remaining_bytes;
  }
  return sums;
}

}  // namespace canopy::clients
