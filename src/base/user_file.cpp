#include "base/user_file.hpp"

#include <array>
#include <cerrno>
#include <cstdio>
#include <filesystem>
#include <memory>
#include <stdexcept>
#include <system_error>

#include <fmt/format.h>

#include "base/text_reader.hpp"

namespace canopy {

std::string read_file(const std::string& path, std::size_t bytes_max, FileKind kind) {
  std::error_code error;
  const bool regular = std::filesystem::is_regular_file(path, error);
  if (error) throw std::runtime_error(error.message());
  if (std::filesystem::is_directory(path, error))
    throw std::runtime_error("it is a directory, not a regular file");
  if (!regular && kind == FileKind::regular) throw std::runtime_error("it is not a regular file");
  // A stream cannot be opened with close-on-exec.
  const std::unique_ptr<std::FILE, int (*)(std::FILE*)> file(std::fopen(path.c_str(), "rbe"),
                                                             std::fclose);
  if (!file) throw std::runtime_error(std::generic_category().message(errno));
  std::string bytes;
  std::array<char, 4096> chunk{};
  while (const std::size_t count = std::fread(chunk.data(), 1, chunk.size(), file.get())) {
    bytes.append(chunk.data(), count);
    if (bytes.size() > bytes_max)
      throw std::runtime_error(fmt::format("it has more than {} bytes", bytes_max));
  }
  if (std::ferror(file.get()) != 0)
    throw std::runtime_error(std::generic_category().message(errno));
  return bytes;
}

std::string read_text_file(const std::string& path, std::size_t bytes_max, FileKind kind) {
  return text_of_file(read_file(path, bytes_max, kind));
}

std::string text_of_file(std::string_view bytes) {
  if (const auto problem = encoding_problem(bytes); !problem.empty())
    throw std::runtime_error(problem + ": save the file as UTF-8");
  return std::string(without_byte_order_mark(bytes));
}

std::string resolve_user_path(const std::string& path, const char* home) {
  std::error_code ignored;
  if (std::filesystem::exists(path, ignored)) return path;
  std::string text(trim_blanks(path));
  if (text == "~" || text.starts_with("~/")) {
    if (home == nullptr || *home == '\0')
      throw std::runtime_error("HOME is not set, so ~ has no meaning: give the full path");
    return home + text.substr(1);
  }
  if (text.find_first_of("~$%") == 0 || text.find("${") != std::string::npos)
    throw std::runtime_error("variables and ~user are not expanded: give the full path");
  if (text.find_first_of("\"'") == 0)
    throw std::runtime_error("the quotes would be part of the path: remove them");
  if (text == "true" || text == "false" || text.starts_with("--"))
    throw std::runtime_error(fmt::format("a path is expected: write ./{} if this is one", text));
  return text;
}

}  // namespace canopy
