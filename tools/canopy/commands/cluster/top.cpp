// top: the cluster's busiest names and its slow subscribers.
#include <sstream>
#include <sys/ioctl.h>

#include <unistd.h>

#include "canopy/commands.hpp"
#include "canopy/output/output.hpp"
#include "canopy/process/stop_signals.hpp"
#include "common/escaped.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

constexpr std::size_t shown_peers_max = 3;
constexpr std::string_view clear_screen = "\x1b[H\x1b[2J";

std::string top_text(const json::value& row, std::string_view name) {
  return escaped(row.at(name).as_string());
}

std::string message_rate(const json::value& row) {
  const auto rate = row.at("messages_per_s").to_number<double>();
  return fmt::format("{:.{}f}", rate, rate < 10 ? 1 : 0);
}

std::string byte_rate(const json::value& row) {
  return rounded_size(static_cast<std::uint64_t>(row.at("bytes_per_s").to_number<double>()));
}

std::string peers_cell(const json::value& row, const std::string& role) {
  const auto count = row.at(role + "s").to_number<std::size_t>();
  const json::array& names = row.at(role + "_names").as_array();
  const std::size_t shown = std::min(names.size(), shown_peers_max);
  std::string text;
  for (std::size_t index = 0; index < shown; ++index)
    text += (index == 0 ? "" : ", ") + escaped(names[index].as_string());
  if (count > shown) text += fmt::format(" and {} more", count - shown);
  return count == 0 ? "-" : text;
}

std::string traffic_text(const json::object& traffic, std::size_t width) {
  std::string text = counted(traffic.at("peers").to_number<std::size_t>(), "peer");
  if (traffic.contains("messages_per_s"))
    text += fmt::format(", {} messages/s, {}/s", message_rate(traffic), byte_rate(traffic));
  std::vector<std::vector<std::string>> rows{
      {"NAME", "MESSAGES/S", "BYTES/S", "PUBLISHERS", "SUBSCRIBERS"}};
  for (const json::value& name : traffic.at("names").as_array())
    rows.push_back({top_text(name, "group"), message_rate(name), byte_rate(name),
                    peers_cell(name, "publisher"), peers_cell(name, "subscriber")});
  text += "\n\n" + (rows.size() > 1 ? table(rows, width) : "No traffic to show.\n");
  rows = {{"SLOW SUBSCRIBER", "PEER", "NAME", "STATE", "LOST"}};
  for (const json::value& slow : traffic.at("slow").as_array()) {
    const auto lost = slow.at("lost").to_number<std::uint64_t>();
    const std::string state = top_text(slow, "state");
    rows.push_back({top_text(slow, "subscriber"), top_text(slow, "peer"), top_text(slow, "group"),
                    state, lost == 0 && state == "losing" ? "unknown" : std::to_string(lost)});
  }
  return rows.size() > 1 ? text + "\n" + table(rows, width) : text;
}

// Fits the text to a terminal's width, and with `one_screen` to its height, so that the busiest
// names do not scroll away.
std::string fitted_text(const json::object& traffic, bool one_screen) {
  winsize size{};
  ::ioctl(STDOUT_FILENO, TIOCGWINSZ, &size);
  const std::size_t width = size.ws_col == 0 ? SIZE_MAX : size.ws_col;
  std::size_t rows = one_screen && size.ws_row >= 2 ? size.ws_row - 1U : SIZE_MAX;
  std::istringstream lines(traffic_text(traffic, width));
  std::string text;
  for (std::string line; rows > 0 && std::getline(lines, line); --rows)
    text += abbreviated(line, width) + '\n';
  return text;
}

}  // namespace

int run(Context& context, const TopCommand& command) {
  const bool on_screen = !context.json && !command.once && ::isatty(STDOUT_FILENO) != 0;
  json::object parameters{{"limit", command.limit},
                          {"window_ms", command.interval / std::chrono::milliseconds(1)}};
  if (!command.pattern.empty()) parameters["pattern"] = command.pattern;
  const auto measure = [&] {
    try {
      return call_verb(context, "top", {}, command.token, parameters);
    } catch (const Failure& failure) {
      if (std::string_view(failure.what()).find("must be one of") == std::string_view::npos) throw;
      throw Failure("the daemon is of a release before 0.4.0, which cannot measure traffic",
                    failure);
    }
  };
  const auto show = [&](const json::object& traffic, std::string_view before) {
    context.json ? print_json(traffic)
                 : print(std::string(before) + fitted_text(traffic, on_screen));
    const std::string missing = missing_peers_text(traffic);
    if (!missing.empty()) complain(missing);
    return missing.empty() ? 0 : 1;
  };
  if (!on_screen && !command.watch) return show(measure(), "");
  const StopSignals signals(context.client.io());
  for (std::string_view separator; !stop_requested(); separator = "\n")
    show(context.reconnector.retry(DaemonService::groups, measure, stop_requested, {}),
         on_screen ? clear_screen : separator);
  return 0;
}

}  // namespace canopy::tools
