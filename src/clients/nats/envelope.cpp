#include "clients/nats/envelope.hpp"

#include <algorithm>
#include <charconv>

#include "base/number.hpp"
#include "base/text/daemon_groups.hpp"
#include "clients/nats/parser.hpp"
#include "overlay/wire/content.hpp"
#include "overlay/wire/log_labels.hpp"

namespace canopy::clients::nats {
namespace {

constexpr std::string_view reserved_prefix = "Canopy-Nats-";
constexpr std::string_view reply_key = fallback_reply_header;
constexpr std::string_view sender_key = "Canopy-Nats-Sender";
constexpr std::string_view block_key = "Canopy-Nats-Block";
constexpr std::string_view block_size_key = "Canopy-Nats-Block-Size";

constexpr std::string_view error_key = "Nats-Service-Error";
constexpr std::string_view error_code_key = "Nats-Service-Error-Code";

constexpr std::string_view first_line = "NATS/1.0\r\n";
constexpr std::string_view line_end = "\r\n";

// These leave room for the reserved headers, with a reply subject of the largest size.
constexpr std::size_t fields_max = wire::max_content_headers - 3;
constexpr std::size_t field_bytes_max = wire::max_content_header_bytes - 2 * arguments_bytes_max;
constexpr std::size_t key_bytes_max = 255;

bool is_field(std::string_view key, std::string_view value) {
  return !key.empty() && key.size() <= key_bytes_max && !key.starts_with(reserved_prefix) &&
         std::ranges::all_of(key, [](char c) { return c > ' ' && c <= '~' && c != ':'; }) &&
         std::ranges::none_of(value, [](char c) { return c == '\r' || c == '\n'; });
}

// Adds the block's fields. Returns whether unpack() would make the same block of them.
bool add_fields(std::string_view block, Headers& headers) {
  bool exact = block.starts_with(first_line) && block.ends_with("\r\n\r\n");
  std::size_t at = block.find(line_end);
  while (at != std::string_view::npos && (at += line_end.size()) + line_end.size() < block.size()) {
    const std::size_t end = block.find(line_end, at);
    const std::string_view line = block.substr(at, end - at);
    at = end;
    const std::string_view key = line.substr(0, line.find(':'));
    std::string_view value = line.substr(std::min(key.size() + 1, line.size()));
    if (key.size() == line.size() || !is_field(key, value) || headers.size() == fields_max) {
      exact = false;
      continue;
    }
    const std::size_t spaces = std::min(value.find_first_not_of(" \t"), value.size());
    exact = exact && spaces == 1 && value.front() == ' ';
    headers.emplace_back(key, value.substr(spaces));
  }
  return exact && !headers.empty();
}

void append_size(std::string& out, std::size_t size, std::string_view after) {
  char text[24];
  char* const end = std::ranges::copy(after, std::to_chars(text, text + 20, size).ptr).out;
  out.append(text, static_cast<std::size_t>(end - text));
}

}  // namespace

std::string_view pack(const Envelope& envelope, Headers& headers) {
  headers.clear();
  std::string_view payload = envelope.payload;
  const std::string_view block = envelope.header_block;
  if (block.size() > field_bytes_max) {
    headers.emplace_back(block_size_key, std::to_string(block.size()));
    payload = {block.data(), block.size() + payload.size()};
  } else if (!block.empty() && !add_fields(block, headers)) {
    if (2 * block.size() > field_bytes_max) headers.clear();
    headers.emplace_back(block_key, block);
  }
  if (!envelope.reply.empty()) headers.emplace_back(reply_key, envelope.reply);
  if (!envelope.sender.empty()) headers.emplace_back(sender_key, envelope.sender);
  return payload;
}

std::string publish_id(const Headers& headers) {
  for (const auto& [key, value] : headers) {
    if (key != "Nats-Msg-Id") continue;
    if (value.size() <= wire::publish_id_bytes_max) return value;
    const wire::IdHash hash = wire::hash_publish_id(value);  // NATS has no limit
    return {hash.begin(), hash.end()};
  }
  return {};
}

Envelope unpack(const Headers& headers, std::string_view payload, std::string& block_storage) {
  Envelope envelope{.payload = payload};
  block_storage.clear();
  for (const auto& [key, value] : headers) {
    if (key == reply_key) {
      if (is_argument(value)) envelope.reply = value;
    } else if (key == sender_key) {
      envelope.sender = value;
    } else if (key == block_key) {
      envelope.header_block = value;
    } else if (key == block_size_key) {
      const std::size_t size = read_decimal<std::size_t>(value).value_or(0);
      if (size > payload.size()) continue;
      envelope.header_block = payload.substr(0, size);
      envelope.payload = payload.substr(size);
    } else if (is_field(key, value)) {
      if (block_storage.empty()) block_storage = first_line;
      block_storage.append(key).append(": ").append(value).append(line_end);
    }
  }
  if (envelope.header_block.empty() && !block_storage.empty())
    envelope.header_block = block_storage.append(line_end);
  return envelope;
}

void add_service_status(std::uint32_t status, Headers& headers) {
  if (status == 0) return;
  headers.emplace_back(error_key, "the responder reported a failure");
  headers.emplace_back(error_code_key, std::to_string(status));
}

std::uint32_t service_status(const Headers& headers) {
  for (const auto& [key, value] : headers)
    if (key == error_code_key) return read_decimal<std::uint32_t>(value).value_or(1);
  return 0;
}

void append_message_head(std::string& out, std::string_view address, const Envelope& envelope) {
  const std::string_view block = envelope.header_block;
  out.append(block.empty() ? std::string_view("MSG ") : std::string_view("HMSG ")).append(address);
  if (!envelope.reply.empty()) out.append(envelope.reply).push_back(' ');
  if (!block.empty()) append_size(out, block.size(), " ");
  append_size(out, block.size() + envelope.payload.size(), line_end);
  if (!block.empty()) out.append(block);
}

}  // namespace canopy::clients::nats
