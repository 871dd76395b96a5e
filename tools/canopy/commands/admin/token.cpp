// token: generates a secret token, or prints the public key of one.
#include <canopy/access.hpp>

#include "canopy/command.hpp"
#include "canopy/output/output.hpp"
#include "clients/session/rights.hpp"
#include "node/convert/access_text.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

struct TokenCommand {
  std::string file;                 // of a token whose key is to be shown; empty: makes one
  std::vector<std::string> rights;  // if any, a line of a daemon's token file is printed
};

// Returns them as a token file has them.
std::string checked_rights(const TokenCommand& command) {
  if (command.rights.empty()) return {};
  if (!command.file.empty()) throw UsageError("token: --rights makes a new token, so give no FILE");
  std::string rights = fmt::to_string(fmt::join(command.rights, ","));
  if (clients::has_hash_in_pattern(rights))
    throw UsageError(fmt::format("token: --rights: {}", clients::hash_is_no_wildcard));
  if (rights.find_first_of("#\r\n") != std::string::npos)
    throw UsageError("token: --rights cannot contain # or a line break");
  const clients::ParsedRights parsed = clients::parse_rights(rights);
  if (!parsed.problem.empty()) throw UsageError("token: --rights: " + parsed.problem);
  warn_about("--rights", parsed.warning);
  return rights;
}

int run_token(const TokenCommand& command, bool as_json) {
  const std::string rights = checked_rights(command);
  std::string token;
  if (command.file.empty()) {
    token = make_token();
  } else {
    node::TokenText read = node::read_token(command.file);
    if (!read.problem.empty()) throw UsageError("token: " + read.problem);
    token = std::move(read.token);
  }
  const std::string key = to_text(Grant{false, {}, {token_id(token)}});
  if (as_json) {
    json::object object;
    if (command.file.empty()) object["token"] = token;
    object["key"] = key;
    if (!rights.empty()) object["rights"] = rights;
    print_json(object);
  } else if (!rights.empty()) {
    print_line(token + ' ' + rights);
  } else {
    print_line(command.file.empty() ? token : key);
  }
  return 0;
}

void declare_token(Command& command) {
  auto& given = command.options<TokenCommand>();
  command.runs_without_daemon([&](bool as_json) { return run_token(given, as_json); });
  command.option("file", given.file, "Print the public key of the token in this file instead")
      .value_name("FILE");
  command
      .option("--rights", given.rights,
              "Print a line for --http-token-file or --nats-token-file: watch, work, inspect, "
              "publish, send, queue or admin, each alone or as RIGHT:PATTERN")
      .value_name("RIGHT,...")
      .repeatable();
  command.footer(
      "(umask 077; canopy token --rights watch,work:jobs >> tokens)\n"
      "(umask 077; canopy token > secret)\n"
      "canopy create prices --allow-join token:secret\n"
      "canopy join prices --token-file secret");
}

const Registration token_entry(Section::admin, 10, "token", declare_token,
                               "Generate a secret token for access lists or API clients");

}  // namespace
}  // namespace canopy::tools
