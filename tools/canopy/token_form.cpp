#include "canopy/token_form.hpp"

#include <algorithm>
#include <type_traits>
#include <variant>

#include <canopy/access.hpp>

#include "base/text_reader.hpp"

namespace canopy::tools {
namespace {

using control::AccessRights;
using RequiredGrant = const control::Grant& (AccessRights::*)() const;

template <class T>
constexpr RequiredGrant required_grant() {
  if (std::is_same_v<T, PublishCommand> || std::is_same_v<T, RequestCommand>)
    return &AccessRights::publish;
  if (std::is_same_v<T, AccessCommand> || std::is_same_v<T, DeleteCommand>)
    return &AccessRights::manage;
  return &AccessRights::join;
}

bool needs_verbatim_token(Context& context, const std::string& group, RequiredGrant grant,
                          const std::string& verbatim) {
  try {
    const auto answer = access_of(context, group_of(context, group), verbatim);
    if (!answer.has_access()) return false;
    const auto keys = from_proto((answer.access().*grant)()).keys;
    return std::ranges::count(keys, token_id(verbatim)) > 0 &&
           std::ranges::count(keys, token_id(trim_blanks(verbatim))) == 0;
  } catch (const Failure&) {
    return false;  // the command itself reports a missing or unreachable group
  }
}

template <class T>
void select_form_for(Context& context, T& command) {
  const std::string trimmed(trim_blanks(command.token));
  if (trimmed == command.token) return;
  const auto needs_verbatim = [&](const std::string& group) {
    return needs_verbatim_token(context, group, required_grant<T>(), command.token);
  };
  if constexpr (std::is_same_v<T, JoinCommand>) {
    if (std::ranges::any_of(command.groups, needs_verbatim)) return;
  } else if constexpr (requires { command.group; }) {
    if (needs_verbatim(command.group)) return;
  }
  command.token = trimmed;
}

}  // namespace

void select_token_form(Context& context, Arguments& arguments) {
  std::visit(
      [&](auto& command) {
        if constexpr (requires { command.token; }) select_form_for(context, command);
      },
      arguments.command);
}

}  // namespace canopy::tools
