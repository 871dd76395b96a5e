#include <boost/json/serialize.hpp>
#include <gtest/gtest.h>

#include "base/random.hpp"
#include "base/text.hpp"
#include "clients/web/pubsub/commands.hpp"
#include "clients/web/pubsub/event_json.hpp"

namespace canopy::clients::web {
namespace {

std::string awkward_bytes(Random& random) {
  constexpr std::string_view parts[] = {"text",         "\n",       "\r",   "\"",     "\\",
                                        "\xe2\x80\xa8", "\xc2\x85", "\xff", {"\0", 1}};
  std::string bytes;
  for (auto count = random.below(8); count > 0; --count)
    bytes += parts[random.below(std::size(parts))];
  return bytes;
}

TEST(MessageJson, AnyContentSurvivesOnOneLine) {
  Random random(1);
  for (int round = 0; round < 2000; ++round) {
    Message message;
    message.payload = Payload(awkward_bytes(random));
    message.headers.emplace_back("k" + awkward_bytes(random), awkward_bytes(random));
    std::string text = "{";
    append_message_fields(text, message, "canopy", true);
    ASSERT_TRUE(is_printable(text)) << text;
    Fields fields = Fields::from_json(text);
    const Content content = read_content(fields, 100);
    ASSERT_EQ(content.payload, message.payload);
    ASSERT_EQ(content.headers, message.headers);
  }
}

TEST(MessageJson, ADamagedCommandIsReadOrRefusedWithText) {
  Random random(2);
  for (int round = 0; round < 2000; ++round) {
    std::string text =
        R"({"timeout_ms":5,"allow_empty":true,"payload":"x","headers":[{"key":"k"}]})";
    text.replace(random.below(text.size()), random.below(4), 1, static_cast<char>(random.next()));
    try {
      Fields fields = Fields::from_json(text);
      EXPECT_LE(read_publish("g", fields).options.members_time.count(), 60'000);
      read_content(fields, 100);
      fields.refuse_unknown();
    } catch (const InvalidRequest& invalid) {
      EXPECT_TRUE(is_printable(json::serialize(invalid.result().body)));
    }
  }
}

}  // namespace
}  // namespace canopy::clients::web
