// Reads the text of PEM files, for every option that names a certificate, key or revocation list.
// The functions throw std::runtime_error with the cause; the caller adds the path.
#pragma once

#include <string>
#include <string_view>

#include "base/user_file.hpp"

namespace canopy::net {

// Blocks. Refuses what is plainly not PEM, such as DER, an empty file, or text that is not UTF-8.
std::string read_pem_text(const std::string& path, FileKind kind = FileKind::regular);

// OpenSSL silently skips a block with a damaged first line, which would lose a CA or a
// revocation list. Indentation is therefore removed, and unbalanced markers are an error.
std::string normalize_pem(std::string_view text);

// What to tell the user about a text from which OpenSSL could read no private key.
std::string_view why_no_private_key(std::string_view text);

}  // namespace canopy::net
