#include "base/text/json_scan.hpp"

#include <algorithm>
#include <vector>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>
#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy {
namespace {

namespace json = boost::json;

json::value random_json(Random& random, int depth) {
  const std::vector<json::value> scalars{1, nullptr, "[,{", "\\", "\"]", "\\ud800", "\U0001f600"};
  const auto kind = depth == 0 ? 0 : random.below(3);
  if (kind == 0) return scalars[random.below(scalars.size())];
  json::array array;
  json::object object;
  for (auto size = random.below(5); size > 0; --size) {
    array.push_back(random_json(random, depth - 1));
    object[std::to_string(size) + ",\"]"] = array.back();
  }
  return kind == 1 ? json::value(array) : json::value(object);
}

// Each scalar with the names of the members around it.
std::string scalars_by_path(const json::value& value, const std::string& path = {}) {
  if (!value.is_structured()) return path + '=' + json::serialize(value) + '\n';
  std::string lines;
  if (value.is_array())
    for (const json::value& element : value.get_array()) lines += scalars_by_path(element, path);
  else
    for (const auto& member : value.get_object())
      lines += scalars_by_path(member.value(), path + '/' + std::string(member.key()));
  return lines;
}

std::size_t longest_json_array(const json::value& value) {
  std::size_t longest = value.is_array() ? value.get_array().size() : 0;
  if (value.is_array())
    for (const json::value& element : value.get_array())
      longest = std::max(longest, longest_json_array(element));
  if (value.is_object())
    for (const auto& member : value.get_object())
      longest = std::max(longest, longest_json_array(member.value()));
  return longest;
}

TEST(JsonScan, AgreesWithTheParserOnRandomDocuments) {
  Random random(1);
  for (int round = 0; round < 2'000; ++round) {
    const json::value document = random_json(random, 4);
    const std::string text = json::serialize(document);
    ASSERT_EQ(scalars_by_path(json::parse(flattened_json(text, 8))), scalars_by_path(document))
        << text;
    ASSERT_EQ(find_json_excess(text, {3, 10'000}).has_value(), longest_json_array(document) > 3)
        << text;
    // A text that is cut off stays invalid.
    if (!document.is_structured()) continue;
    const std::string cut = text.substr(0, random.below(text.size()));
    boost::system::error_code error;
    json::parse(flattened_json(cut, 2), error);
    ASSERT_TRUE(error) << cut;
    if (const auto excess = find_json_excess(cut, {3, 10'000})) {
      ASSERT_GE(longest_json_array(document), 3U) << cut;
    }
  }
}

TEST(JsonScan, NamesTheFirstValuePastALimit) {
  EXPECT_EQ(find_json_excess("{\"a\": \"b\",\n\"m\": [1,2,3,4]}", {2, 100}).value().message,
            "line 2, column 11: 'm' must have at most 2 elements");
  EXPECT_EQ(find_json_excess(R"({"a":1,"b":2,"c":3})", {2, 2}).value().message,
            "line 1, column 14: the request must have at most 2 values");
}

TEST(JsonScan, FlatteningCutsDeepObjectsAndRepairsSurrogates) {
  EXPECT_EQ(flattened_json(R"({"a":{"b":{"c":"}"}},"d":1})", 2), R"({"a":{"b":{}},"d":1})");
  EXPECT_EQ(flattened_json(R"("\ud83d\ude00\ud83d \ude00\ud83d")", 2),
            R"("\ud83d\ude00\ufffd \ufffd\ufffd")");
}

}  // namespace
}  // namespace canopy
