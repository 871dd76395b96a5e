// top: the cluster's busiest names and its slow subscribers.
#include <sstream>
#include <sys/ioctl.h>

#include <unistd.h>

#include <canopy/pattern.hpp>

#include "base/text_reader.hpp"
#include "canopy/input/shared_options.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/reports.hpp"
#include "canopy/process/stop_signals.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

struct TopCommand {
  std::string pattern;
  std::uint64_t limit = 10;
  Duration interval = std::chrono::seconds(1);
  bool once = false;
  bool watch = false;
  std::string token_file;
  std::string token;
};

constexpr std::size_t shown_peers_max = 3;
constexpr std::string_view clear_screen = "\x1b[H\x1b[2J";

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
    rows.push_back({listed_text(name, "group"), message_rate(name), byte_rate(name),
                    peers_cell(name, "publisher"), peers_cell(name, "subscriber")});
  text += "\n\n" + (rows.size() > 1 ? table(rows, width) : "No traffic to show.\n");
  rows = {{"SLOW SUBSCRIBER", "PEER", "NAME", "STATE", "LOST"}};
  for (const json::value& slow : traffic.at("slow").as_array()) {
    const auto lost = slow.at("lost").to_number<std::uint64_t>();
    const std::string state = listed_text(slow, "state");
    rows.push_back({listed_text(slow, "subscriber"), listed_text(slow, "peer"),
                    listed_text(slow, "group"), state,
                    lost == 0 && state == "losing" ? "unknown" : std::to_string(lost)});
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

int run_top(Context& context, const TopCommand& command) {
  const bool on_screen = !context.json && !command.once && ::isatty(STDOUT_FILENO) != 0;
  json::object parameters{{"limit", command.limit},
                          {"window_ms", command.interval / std::chrono::milliseconds(1)}};
  if (!command.pattern.empty()) parameters["pattern"] = command.pattern;
  const auto measure = [&] { return call_verb(context, "top", {}, command.token, parameters); };
  const auto show = [&](const json::object& traffic, std::string_view before) {
    context.json ? print_json(traffic)
                 : print(std::string(before) + fitted_text(traffic, on_screen));
    return report_missing(traffic);
  };
  if (!on_screen && !command.watch) return show(measure(), "");
  const StopSignals signals(context.client.io());
  for (std::string_view separator; !stop_requested(); separator = "\n")
    show(context.client.retry(DaemonService::groups, measure, stop_requested, {}),
         on_screen ? clear_screen : separator);
  return 0;
}

std::string read_interval(const std::string& text, Duration& interval) {
  const auto given = parse_time_option(text);
  if (!given || *given < std::chrono::seconds(1) || *given > std::chrono::seconds(20))
    return "'" + text + "' is not allowed: give a duration from 1s to 20s";
  interval = *given;
  return "";
}

void declare_top(Command& command) {
  auto& given = command.runs(run_top);
  command.option("pattern", given.pattern, "Show only the names that match, such as 'orders.>'")
      .value_name("PATTERN");
  command.option("--limit", given.limit, "Show so many names (default 10)")
      .range(std::size_t{1}, std::size_t{100})
      .value_name("N");
  command
      .option_read_by(
          "--interval",
          [&](const std::string& text) { return read_interval(text, given.interval); },
          "Measure for this long, from 1s to 20s (default 1s)")
      .value_name("DURATION");
  command.flag("--once", given.once, "Measure once, also on a terminal");
  command.flag("--watch", given.watch, "Repeat until Ctrl-C, also into a pipe or with --json");
  add_token_file(command, given.token_file);
  command.check([&] {
    if (given.once && given.watch) throw UsageError("top: give one of --once and --watch");
    const std::string_view problem =
        given.pattern.empty() ? "" : pattern_error(parse_group(given.pattern).name);
    if (!problem.empty())
      throw UsageError(fmt::format("top: invalid pattern '{}': {}", given.pattern, problem));
    given.token = trim_blanks(presented_token(given.token_file));
  });
  command.footer(
      "On a terminal it repeats until Ctrl-C. Rates count what is published, however many get "
      "it.\n"
      "Publishers and subscribers are daemons. All inboxes count as _INBOX.>.\n\n"
      "behind    Many messages have long waited for it: see `canopy subscribers NAME`.\n"
      "limiting  Publishers wait for this subscriber.\n"
      "lagging   Publishers have stopped waiting for it.\n"
      "losing    It has lost messages during the interval, or may have.\n\n"
      "After a single measurement, the exit status is 1 if a peer did not answer.");
}

const Registration top_entry(Section::cluster, 20, "top", declare_top,
                             "Show the cluster's busiest names, and who is slow");

}  // namespace
}  // namespace canopy::tools
