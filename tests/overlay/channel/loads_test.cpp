#include "overlay/channel/loads.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::channel {
namespace {

TEST(Loads, KeepTheirNumbersAndContentsInAnyMix) {
  Random random(1);
  LoadWriter writer;
  std::map<std::uint64_t, std::string> records;
  std::map<std::uint64_t, std::vector<std::string>> entries;
  for (int step = 0; step < 2000; ++step) {
    const std::string text = std::to_string(step) + std::string(random.below(9000), 'x');
    if (random.chance(0.3)) {
      records[writer.add_record("r", text)] += text;
    } else {
      const LoadPlace place = writer.add({1, "name", text});
      ASSERT_EQ(place.index, entries[place.load].size());
      entries[place.load].push_back(text);
    }
    if (random.chance(0.02)) writer.seal();
  }
  writer.seal();
  std::uint64_t number = 0;
  for (const Buffer& bytes : writer.take_sealed()) {
    const Load load = parse_load(bytes).value();
    ASSERT_EQ(load.number, ++number);
    EXPECT_EQ(load.direct.body.view(), records[number]);
    EXPECT_FALSE(parse_load(bytes.slice(0, random.below(12))));
    ASSERT_EQ(load.batch.count, entries[number].size());
    if (load.batch.count == 0) continue;

    const auto first = static_cast<std::uint32_t>(random.below(load.batch.count));
    std::string mask;
    std::vector<std::string> wanted;
    for (std::size_t index = first; index < load.batch.count; index += 1 + random.below(3)) {
      add_to_mask(mask, index - first);
      wanted.push_back(entries[number][index]);
    }
    const auto count = static_cast<std::uint32_t>(wanted.size());
    const Buffer selected = select_messages(load.batch, first, count, mask).value();
    wire::BatchReader reader(selected.view(), count);
    for (const std::string& text : wanted)
      EXPECT_EQ(wire::NamedEntry::parse(reader.next()).content, text);
    EXPECT_FALSE(select_messages(load.batch, first, count + 1, mask));
  }
  EXPECT_EQ(number, writer.sealed_up_to());
}

}  // namespace
}  // namespace canopy::channel
