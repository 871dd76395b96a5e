// Access lists between the public interface, the layers below and people; tokens
// from files. Plain functions.
#pragma once

#include <string>
#include <string_view>

#include <boost/system/result.hpp>

#include <canopy/access.hpp>

#include "overlay/scribe/common/access_control.hpp"
#include "overlay/wire/access.hpp"

namespace canopy::node {

wire::Grant to_wire(const Grant& grant);
Grant to_grant(const wire::Grant& grant);
wire::AccessRef to_wire(const AccessList& list);
AccessList to_access_list(const wire::AccessList& list);

// Like add_to(), but also accepts the verbatim form of a token, which older clients present.
std::string add_creator(Grant& grant, std::string_view text);

// Null for an empty token.
scribe::TokenKey token_key(std::string_view token);

// A token, or what is wrong with it.
struct TokenText {
  std::string token;
  std::string problem;
  // The token with any byte order mark or Unicode blanks around it. Earlier versions derived
  // keys from this form, so stored access lists may name it. Usually equal to `token`.
  std::string verbatim = {};
};
TokenText read_token(const std::string& path);
TokenText token_of_variable(const std::string& name);

}  // namespace canopy::node
