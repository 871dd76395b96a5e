#include "daemon/modules/store_check.hpp"

#include <filesystem>
#include <fstream>
#include <optional>

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/serialize.hpp>
#include <fmt/format.h>

#include <canopy/options.hpp>

#include "base/text/excerpt.hpp"
#include "clients/control/backup_files.hpp"
#include "io/clock.hpp"
#include "node/disk/data_directory.hpp"
#include "node/disk/group_files.hpp"
#include "storage/store/check.hpp"
#include "storage/store/recovery.hpp"

namespace canopy::node {
namespace {

namespace json = boost::json;

// Of what there is.
struct Reports {
  std::optional<store::Report> queues;
  std::optional<GroupFiles::Report> groups;
  std::string omission;

  bool well() const {
    return (!queues || queues->findings.empty()) && (!groups || groups->findings.empty());
  }
};

std::string to_json(const std::string& directory, const Reports& reports) {
  json::array findings;
  const auto add = [&](const auto& report) {
    for (const auto& finding : report.findings)
      findings.push_back({{"file", finding.file}, {"problem", finding.problem}});
  };
  json::object object{{"directory", directory}, {"well", reports.well()}};
  if (const auto& queues = reports.queues) {
    add(*queues);
    json::array& warnings = object["warnings"].emplace_array();
    for (const auto& warning : queues->warnings)
      warnings.push_back({{"file", warning.file}, {"problem", warning.problem}});
    object["log"] = {
        {"segments", queues->segments}, {"first", queues->first}, {"last", queues->last}};
    object["store"] = {
        {"files", queues->store_files}, {"entries", queues->entries}, {"applied", queues->applied}};
  }
  if (const auto& groups = reports.groups) {
    add(*groups);
    object["groups"] = {{"kept", groups->kept}, {"deleted", groups->deleted}};
  }
  if (!reports.omission.empty()) object["not_included"] = reports.omission;
  object["findings"] = std::move(findings);
  return json::serialize(object) + "\n";
}

std::string to_text(const GroupFiles::Report& report) {
  std::string text;
  for (const auto& finding : report.findings)
    text += fmt::format("{} {}\n", finding.file, finding.problem);
  return text + fmt::format("{}: definitions of {} groups, and {} that were deleted\n",
                            report.findings.empty()
                                ? "well"
                                : fmt::format("{} findings", report.findings.size()),
                            report.kept, report.deleted);
}

std::string to_text(const std::string& directory, const Reports& reports) {
  std::string text;
  if (reports.queues) text += directory + ": " + store::to_text(*reports.queues);
  if (reports.groups) text += directory + ": " + to_text(*reports.groups);
  if (!reports.omission.empty()) text += directory + ": " + reports.omission + '\n';
  return text;
}

std::string read_omission(const std::string& directory) {
  std::string line(1'000, '\0');
  std::ifstream(directory + '/' + omission_file).getline(line.data(), std::ssize(line));
  line.resize(line.find('\0'));
  std::error_code ignored;
  if (line.empty() && std::filesystem::exists(directory + "/storage.json", ignored))
    return "The queues that are stored in PostgreSQL are not in this directory.";
  return printable_excerpt(line, line.size() + 1);
}

bool keeps_queues(const std::string& directory) {
  std::error_code failed;
  return std::filesystem::is_directory(store::log_directory(directory), failed) ||
         std::filesystem::is_directory(store::store_directory(directory), failed);
}

// Returns why the directory's node.json would prevent a start.
std::string identity_problem(const std::string& directory,
                             const std::optional<store::Owner>& owner) {
  std::string problem;
  try {
    const std::optional<Identity> identity = DataDirectory::stored_identity(directory);
    if (!owner || (identity && identity->store == owner->node)) return {};
    problem = identity ? "belongs to another data directory than the queues" : "is missing";
  } catch (const StartError&) {
    problem = "is damaged";
  }
  problem +=
      ": restore it. If there is no copy, remove it and start the daemon once with its usual "
      "options, which writes a new one";
  if (!owner) return problem;
  return fmt::format("{}. Then set \"store_uuid\" in it to {} to keep the queues", problem,
                     owner->node.to_string());
}

StoreCheck obstacle(const std::string& directory, const std::string& problem, bool json) {
  if (!json) return {2, fmt::format("{} {}\n", directory, problem)};
  return {2, json::serialize(json::object{{"directory", directory}, {"error", problem}}) + "\n"};
}

}  // namespace

StoreCheck check_store(const std::string& directory, bool json) {
  const bool queues = keeps_queues(directory);
  const bool groups = GroupFiles::any(directory);
  if (!queues && !groups)
    return obstacle(directory,
                    "contains no queues and no groups: give the daemon's --data directory", json);
  const DirectoryHold hold(directory);
  if (!hold.other().empty())
    return obstacle(directory, "is in use by " + hold.other() + ": stop that process first", json);
  Reports reports;
  reports.omission = read_omission(directory);
  if (queues) reports.queues = store::check(directory);
  if (groups) reports.groups = GroupFiles::check(directory, net::wall_now());
  const std::string problem =
      identity_problem(directory, reports.queues ? reports.queues->owner : std::nullopt);
  if (!problem.empty() && reports.queues)
    reports.queues->findings.push_back({directory + "/node.json", problem});
  if (!problem.empty() && !reports.queues)
    reports.groups->findings.push_back({directory + "/node.json", problem});
  return {reports.well() ? 0 : 1, json ? to_json(directory, reports) : to_text(directory, reports)};
}

}  // namespace canopy::node
