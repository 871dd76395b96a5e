// Locates and reads the small files that users name in options. These functions block on the
// file system, so they are for start-up and reloads, never for protocol code. They throw
// std::runtime_error with the cause; the caller adds the path and the option.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace canopy {

enum class FileKind : std::uint8_t {
  regular,  // refuses pipes and devices, which could block for ever
  any,      // also accepts them, so that a secret need not be stored on disk
};

// Returns the file's bytes. A file larger than the limit is refused without reading all of it.
std::string read_file(const std::string& path, std::size_t bytes_max,
                      FileKind kind = FileKind::regular);

// Removes a UTF-8 byte order mark, and refuses other encodings.
std::string text_of_file(std::string_view bytes);

// Applies text_of_file() to the result of read_file().
std::string read_text_file(const std::string& path, std::size_t bytes_max,
                           FileKind kind = FileKind::regular);

// Interprets a path that no shell has processed. Removes surrounding blanks, replaces a leading
// "~" with `home` (which may be null), and refuses unexpanded variables, quotes and Boolean
// words. A path that exists exactly as written is returned unchanged, because it may hold data.
std::string resolve_user_path(const std::string& path, const char* home);

}  // namespace canopy
