// Standard output: written through at once, so that what reads it down a pipe
// sees every message when it comes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json/object.hpp>

#include "canopy/failure.hpp"
#include "common/escaped.hpp"

namespace canopy::tools {

// Nobody reads standard output any more: the program ends quietly.
class OutputClosed {};

// Runs work whose output is only a report, so that a reader's leaving cuts the work short.
auto failing_on_closed_output(const auto& work) {
  try {
    return work();
  } catch (const OutputClosed&) {
    throw Failure("standard output was closed");
  }
}

// Throws OutputClosed, or Failure when it cannot be written (disk full) or a stop is overdue.
void print(std::string_view text);
void print_line(std::string_view line);
void print_json(const boost::json::object& object);

// On standard error, after the program's name, made fit for a terminal.
void complain(std::string_view text);

// Complains of the value of an option, unless the warning is empty.
inline void warn_about(const std::string& option, const std::string& warning) {
  if (!warning.empty()) complain("warning: " + option + ": " + warning);
}

// A failure, and with --json an object {"error": {"code": C, "message": TEXT}} on
// standard output as well; C, a number or AWS's name, only if a daemon gave it.
void complain(const Failure& failure, bool json);
// What that prints with --json.
boost::json::object error_json(const Failure& failure);

// Such as "1.5 GiB".
std::string rounded_size(std::uint64_t bytes);

// "1 peer" or "2 peers".
std::string counted(std::size_t count, std::string_view what);

// The columns that the text takes on a terminal. East Asian characters and emoji take two.
std::size_t width_of(std::string_view text);
// Replaces the middle of a wider text with an ellipsis, because names often differ at their ends.
std::string abbreviated(std::string_view text, std::size_t width);

// Rows of cells as text, each column as wide as its widest cell. The first row
// is the heading. The widest cells are abbreviated to fit `width_max`, but not below their heading.
std::string table(const std::vector<std::vector<std::string>>& rows,
                  std::size_t width_max = SIZE_MAX);

// object[key] = the text, or object[key + "_base64"] where it is no UTF-8.
void put_bytes(boost::json::object& object, std::string_view key, std::string_view bytes);

}  // namespace canopy::tools
