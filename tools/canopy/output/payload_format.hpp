// How commands write payloads to standard output: as escaped lines, or unchanged with --raw.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "common/cli.hpp"

namespace canopy::tools {

struct RawOptions {
  bool raw = false;
  std::optional<std::string> delimiter;
};

// Declares --raw and --delimiter.
void add_raw_options(cli::Command command, RawOptions& options);

class PayloadFormat {
 public:
  // `single`: the command writes at most one payload. Throws UsageError for --raw with --json.
  PayloadFormat(const RawOptions& options, bool single, bool as_json);

  // Appends the payload and its delimiter. Warns once if that alters what a file or pipe receives.
  void append(std::string& out, std::string_view payload);

  bool raw() const noexcept { return raw_; }
  const std::string& delimiter() const noexcept { return delimiter_; }

 private:
  bool raw_;
  std::string delimiter_;
  bool should_warn_;
};

}  // namespace canopy::tools
