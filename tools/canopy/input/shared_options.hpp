// The options that several commands have. Mistakes throw UsageError.
#pragma once

#include "canopy/command.hpp"
#include "clients/options/call_options.hpp"
#include "node/client/token_renewal.hpp"
#include "overlay/wire/content.hpp"

namespace canopy::tools {

// The options of a command about one group begin with these.
struct GroupCommand {
  std::string group;
  std::string token_file;
  std::string token;
};

using RequiredGrant = Grant AccessList::*;

// Declares GROUP, and checks it.
void add_group(Command& command, std::string& group);
// Declares --token-file, and fills in the token. It combines the next three functions.
void add_token(Command& command, GroupCommand& given, RequiredGrant grant = &AccessList::join);

void add_token_file(Command& command, std::string& file);
// The untrimmed token in the file. Without a file, it is that in CANOPY_TOKEN, or empty.
std::string presented_token(const std::string& file);
// Reads the file again after a refusal. It is empty unless that is a regular file.
client::TokenSource token_source(const std::string& file);
// Trims the token, unless a group's access list names only the untrimmed form. A byte order mark is
// not part of a token, but stored access lists may have keys that were derived with it. Those
// groups must stay accessible with the same file. Asks the daemon only if the two forms differ.
void select_token_form(Context& context, const std::vector<std::string>& groups,
                       RequiredGrant grant, std::string& token);

// Reads the KEY=VALUE words of --header, and checks the limits of a message.
wire::Headers parse_headers(const std::string& command, const std::vector<std::string>& words);
// Declares the options that HTTP and the C library have too. `read` runs as a check.
void add_table_options(Command& command, const char* name, clients::GroupCall call,
                       const std::function<void(clients::CallSource&)>& read);
// Declares an option for a whole number from 1 on.
void add_count(Command& command, const char* name, std::uint64_t& count, const char* help);
// A duration such as 2min. A plain number means seconds.
std::optional<Duration> parse_time_option(const std::string& text);

}  // namespace canopy::tools
