#include "base/text/url.hpp"

#include <string>

#include <fmt/format.h>
#include <gtest/gtest.h>

namespace canopy {
namespace {

std::string parts_of_url(std::string_view url) {
  const UrlParts parts = split_url(url);
  return fmt::format("{}|{}|{}|{}", parts.scheme, parts.authority, parts.path, parts.suffix);
}

TEST(SplitUrl, FindsEachPart) {
  EXPECT_EQ(parts_of_url("https://u:p@[::1]:80/a/b?c=/d#e"), "https|u:p@[::1]:80|/a/b|?c=/d#e");
  EXPECT_EQ(parts_of_url("http://host"), "http|host||");
  EXPECT_EQ(parts_of_url("http://host#/a?b"), "http|host||#/a?b");
  EXPECT_EQ(parts_of_url("http://host/100%/{a}"), "http|host|/100%/{a}|");
}

TEST(SplitUrl, TakesATextWithoutASchemeAsAPath) {
  EXPECT_EQ(parts_of_url(""), "|||");
  EXPECT_EQ(parts_of_url("host:80/a"), "||host:80/a|");
  EXPECT_EQ(parts_of_url("/a?next=http://host/"), "||/a|?next=http://host/");
}

}  // namespace
}  // namespace canopy
