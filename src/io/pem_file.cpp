#include "io/pem_file.hpp"

#include <stdexcept>

#include <fmt/format.h>

#include "base/text_reader.hpp"
#include "io/piped_file.hpp"

namespace canopy::net {

std::string read_pem_text(const std::string& path, FileKind kind) {
  constexpr std::size_t bytes_max = std::size_t{16} << 20;
  const std::string bytes =
      kind == FileKind::any ? read_piped_file(path, bytes_max) : read_file(path, bytes_max);
  if (bytes.find("-----BEGIN") != std::string::npos) return text_of_file(bytes);
  if (bytes.starts_with('\x30') && bytes.find('\x02') != std::string::npos)
    throw std::runtime_error("it is DER or PKCS #12: convert it to PEM format with openssl");
  if (trim_blanks(text_of_file(bytes)).empty()) throw std::runtime_error("it is empty");
  throw std::runtime_error("it has no -----BEGIN line, so it is not in PEM format");
}

std::string normalize_pem(std::string_view text) {
  TextLines lines(text);
  std::string normalized;
  std::size_t block_start = 0;  // 0 outside a block
  while (const auto raw = lines.next()) {
    const std::string_view line = trim_blanks(*raw);
    if (line.empty()) continue;
    const bool ends = line.starts_with("-----END");
    if (ends || line.starts_with("-----BEGIN")) {
      if (ends != (block_start != 0) || !line.ends_with("-----"))
        throw std::runtime_error(
            fmt::format("line {}: its BEGIN and END lines do not match", lines.number()));
      if (ends && line.find("-----BEGIN") != std::string_view::npos)
        throw std::runtime_error(
            fmt::format("line {}: a line break is missing between END and BEGIN", lines.number()));
      block_start = ends ? 0 : lines.number();
    }
    normalized.append(line).push_back('\n');
  }
  if (block_start != 0)
    throw std::runtime_error(
        fmt::format("it ends in the middle of the PEM block that starts in line {}", block_start));
  return normalized;
}

std::string_view why_no_private_key(std::string_view text) {
  const auto has = [text](std::string_view part) {
    return text.find(part) != std::string_view::npos;
  };
  if (has("BEGIN ENCRYPTED") || has("4,ENCRYPTED"))
    return "the key is encrypted: remove its passphrase with `openssl pkey`";
  if (has("BEGIN OPENSSH")) return "the key is in OpenSSH's format";
  return has("PRIVATE KEY-----") ? "the key is damaged" : "it has no PRIVATE KEY block";
}

}  // namespace canopy::net
