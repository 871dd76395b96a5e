#include "canopy/access_arguments.hpp"

#include <cstdlib>

#include "base/list_text.hpp"
#include "canopy/failure.hpp"
#include "canopy/output/output.hpp"
#include "node/convert/access_text.hpp"

namespace canopy::tools {

namespace {

constexpr const char* token_variable = "CANOPY_TOKEN";

// First who is taken off: `--deny-join anyone --allow-join peer:b` leaves b.
void apply_to(Grant& grant, const AccessChanges::Right& right, const std::string& name) {
  for (const std::string& who : right.deny) {
    if (const std::string problem = remove_from(grant, who); !problem.empty())
      throw UsageError("--deny-" + name + ": " + problem);
  }
  for (const std::string& who : right.allow) {
    if (const std::string problem = add_to(grant, who); !problem.empty())
      throw UsageError("--allow-" + name + ": " + problem);
  }
}

}  // namespace

const char* const who_footer =
    "WHO is one of:\n"
    "  anyone           every peer\n"
    "  nobody           no peer\n"
    "  peer:NAME        the daemon with this name\n"
    "  id:HEX           the daemon with this 40-digit id\n"
    "  token:FILE       holders of the token in this file\n"
    "  token:@VARIABLE  holders of the token in this environment variable\n"
    "  key:HEX          holders of the token with this public key (see `canopy token FILE`)\n"
    "Repeat an option, or separate its entries by commas, as in peer:a,peer:b.\n"
    "Naming a peer or token restricts a right that was open to anyone.\n"
    "Without TLS between peers their names are not verified, so prefer tokens there.";

void AccessChanges::apply(AccessList& list) const {
  apply_to(list.publish, publish, "publish");
  apply_to(list.join, join, "join");
  apply_to(list.manage, manage, "manage");
  const bool changed = !manage.allow.empty() || !manage.deny.empty();
  if (changed && list.manage == Grant{.everybody = false})
    throw UsageError("nobody could change or delete the group any more: keep at least one manager");
}

void add_allow_options(cli::Command command, AccessChanges& changes) {
  const auto add = [&](const char* name, std::vector<std::string>& who, const char* help) {
    command.option(name, who, help).value_name("WHO").repeatable();
  };
  add("--allow-publish", changes.publish.allow, "Allow WHO to publish");
  add("--allow-join", changes.join.allow, "Allow WHO to join");
  add("--allow-manage", changes.manage.allow,
      "Allow WHO to change the access list and delete the group");
}

void add_deny_options(cli::Command command, AccessChanges& changes) {
  const auto add = [&](const char* name, std::vector<std::string>& who, const char* help) {
    command.option(name, who, help).value_name("WHO").repeatable();
  };
  add("--deny-publish", changes.publish.deny, "Revoke the right to publish");
  add("--deny-join", changes.join.deny,
      "Revoke the right to join, which ends existing subscriptions");
  add("--deny-manage", changes.manage.deny, "Revoke the right to manage");
}

void add_token_option(cli::Command command, std::string& file) {
  command
      .option("--token-file", file, "File with a group token (default: the token in CANOPY_TOKEN)")
      .value_name("FILE");
}

void check(const AccessChanges& changes) {
  AccessList list;
  AccessChanges named = changes;
  named.publish.deny = named.join.deny = named.manage.deny = {};
  named.apply(list);
  const auto warn = [](const char* option, const AccessChanges::Right& right) {
    for (const std::string& who : right.allow) warn_about(option, principals_warning(who));
  };
  warn("--allow-publish", changes.publish);
  warn("--allow-join", changes.join);
  warn("--allow-manage", changes.manage);
}

std::string presented_token(const std::string& file) {
  const char* const value = std::getenv(token_variable);
  if (file.empty() && (value == nullptr || *value == '\0')) return {};
  node::TokenText read =
      file.empty() ? node::token_of_variable(token_variable) : node::read_token(file);
  if (!read.problem.empty()) throw UsageError(read.problem);
  return std::move(read.verbatim);  // select_token_form() trims it
}

}  // namespace canopy::tools
