#include "clients/session/transfer_json.hpp"

#include <boost/json/array.hpp>
#include <boost/json/value.hpp>

namespace canopy::clients {
namespace {

boost::json::object with_warnings(boost::json::object object,
                                  const std::vector<std::string>& warnings, EscapeText escape) {
  boost::json::array texts;
  for (const std::string& warning : warnings) texts.emplace_back(escape(warning));
  if (!texts.empty()) object["warnings"] = std::move(texts);
  return object;
}

}  // namespace

boost::json::object transfer_json(const FileTransfer& transfer, EscapeText escape,
                                  bool all_commands) {
  boost::json::object object{
      {"id", escape(transfer.id)},         {"label", escape(transfer.label)},
      {"sender", escape(transfer.sender)}, {"state", to_string(transfer.state)},
      {"files", transfer.files},           {"bytes", transfer.bytes},
      {"done_bytes", transfer.done_bytes}, {"moved_bytes", transfer.moved_bytes}};
  if (!transfer.problem.empty()) object["problem"] = escape(transfer.problem);
  if (transfer.sent_at_ms != 0) object["sent_at_ms"] = transfer.sent_at_ms;
  if (transfer.withdrawn) object["withdrawn"] = true;
  if (!transfer.version.empty()) object["version"] = transfer.version;
  boost::json::array& receivers = object["receivers"].emplace_array();
  for (const ReceiverStatus& each : transfer.receivers) {
    boost::json::object row{{"host", escape(each.host)},
                            {"state", to_string(each.state)},
                            {"done_bytes", each.done_bytes}};
    if (!each.problem.empty()) row["problem"] = escape(each.problem);
    if (!each.machine.empty()) row["machine"] = escape(each.machine);
    if (all_commands || each.command == CommandState::failed)
      row["command"] = to_string(each.command);
    if (each.lost_count != 0) {
      row["lost_count"] = each.lost_count;
      boost::json::array& lost = row["lost"].emplace_array();
      for (const std::string& path : each.lost) lost.emplace_back(escape(path));
    }
    receivers.push_back(std::move(row));
  }
  boost::json::array changes;
  for (const FileChange& change : transfer.changes)
    changes.push_back(boost::json::object{{"change", to_string(change.kind)},
                                          {"path", escape(change.path)},
                                          {"bytes", change.bytes}});
  if (!changes.empty()) object["changes"] = std::move(changes);
  return with_warnings(std::move(object), transfer.warnings, escape);
}

boost::json::object file_status_json(const FileStatus& found, EscapeText escape,
                                     bool all_commands) {
  const auto rows_of = [&](const std::vector<FileTransfer>& transfers) {
    boost::json::array rows;
    for (const FileTransfer& each : transfers)
      rows.push_back(transfer_json(each, escape, all_commands));
    return rows;
  };
  boost::json::array hosts;
  for (const std::string& host : found.hosts) hosts.emplace_back(escape(host));
  return with_warnings({{"complete", found.all_answered},
                        {"current", found.current},
                        {"hosts", std::move(hosts)},
                        {"transfers", rows_of(found.transfers)},
                        {"versions", rows_of(found.versions)}},
                       found.warnings, escape);
}

}  // namespace canopy::clients
