// Access lists between the public interface, the layers below and people; tokens
// from files. Plain functions.
#pragma once

#include <string>
#include <string_view>

#include "overlay/peer/common/values.hpp"

namespace canopy::node {

// Like add_to(), but also accepts the verbatim form of a token, which stored access lists may
// require.
std::string add_creator(Grant& grant, std::string_view text);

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
