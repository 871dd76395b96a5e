#include "overlay/wire/value_batch.hpp"

#include <random>

#include <gtest/gtest.h>

namespace canopy::wire {
namespace {

// Each entry's numbers follow from its index.
Batch batch_of_values(const std::vector<std::string>& names, const Buffer& content) {
  const std::string publisher(Id::byte_count, 'p');
  BatchWriter writer;
  for (std::uint64_t index = 0; index < names.size(); ++index)
    ValueEntry{7, index + 1, 1000 + index, publisher, 3, {50 + index, names[index], content.view()}}
        .append_to(writer);
  return writer.finish();
}

TEST(ValueBatch, KeepsEveryFieldOfItsEntries) {
  const Buffer content = encode_content({{"key", "value"}}, "payload").value();
  for (const std::vector<std::string>& names : {std::vector<std::string>{"a"}, {"a", "b.c", "d"}}) {
    const Batch batch = batch_of_values(names, content);
    ASSERT_TRUE(is_value_batch(batch.body.view(), batch.count));
    BatchReader reader(batch.body.view(), batch.count);
    for (std::uint64_t index = 0; index < names.size(); ++index) {
      const ValueEntry entry = ValueEntry::parse(reader.next());
      EXPECT_EQ(std::tuple(entry.epoch, entry.position, entry.time_ms, entry.incarnation),
                std::tuple(7U, index + 1, 1000 + index, 3U));
      EXPECT_EQ(entry.publisher, std::string(Id::byte_count, 'p'));
      EXPECT_EQ(std::tuple(entry.message.number, entry.message.name, entry.message.content),
                std::tuple(50 + index, names[index], content.view()));
    }
  }
}

TEST(ValueBatch, ADamagedOneIsRefusedOrStaysWithinItsBytes) {
  const Batch batch = batch_of_values({"a", "b.c"}, encode_content({{"k", "v"}}, "x").value());
  std::mt19937_64 random(1);
  int refused = 0;
  for (int round = 0; round < 20'000; ++round) {
    std::string body(batch.body.view());
    body[random() % body.size()] = static_cast<char>(random());
    if (round % 4 == 0) body.resize(random() % body.size());
    const auto count = static_cast<std::uint32_t>(random() % 3);
    if (!is_value_batch(body, count)) {
      ++refused;
      continue;
    }
    for (BatchReader reader(body, count); !reader.done();) {
      const std::string_view bytes = reader.next();
      const ValueEntry entry = ValueEntry::parse(bytes);
      ASSERT_EQ(entry.size(), bytes.size());
      ASSERT_FALSE(entry.message.name.empty() || entry.position == 0);
    }
  }
  EXPECT_GT(refused, 0);
  EXPECT_LT(refused, 20'000);
}

}  // namespace
}  // namespace canopy::wire
