#include "overlay/peer/common/shared_content.hpp"

#include <gtest/gtest.h>

#include "clients/control/control_values.hpp"

namespace canopy::node {
namespace {

TEST(SharedContent, is_reused_only_if_nothing_has_changed) {
  const wire::Headers headers{{"key", "value"}};
  const std::string bytes(10'000, 'x');
  const Buffer encoded = wire::encode_content(headers, bytes).value();
  Message message;
  message.headers = headers;
  message.payload = payload_of(wire::decode_content(encoded).value(), encoded);
  EXPECT_TRUE(to_answer(message).body.data() == encoded.data());

  const Payload& whole = message.payload;
  const Payload part(whole.owner(), whole.view().substr(0, 5'000));
  EXPECT_TRUE(content_of({}, whole, bytes.size()) == wire::encode_content({}, bytes));
  EXPECT_TRUE(content_of(headers, part, bytes.size()) ==
              wire::encode_content(headers, part.view()));
  EXPECT_TRUE(content_of(headers, Payload(bytes), bytes.size()).value() == encoded);
  EXPECT_EQ(content_of(headers, whole, bytes.size() - 1).error(), errc::too_large);
}

}  // namespace
}  // namespace canopy::node
