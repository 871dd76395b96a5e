#include "overlay/scribe/direct/records.hpp"

#include <gtest/gtest.h>

#include "base/random.hpp"
#include "base/text.hpp"

namespace canopy::scribe::direct {
namespace {

wire::DirectData one_of_each() {
  RecordWriter writer;
  writer.add(Batch{1, 2, 5, 1, Batch::unhurried, 4}, {"\1\0hi", 4});
  writer.add(Sync{1, 2, 3, {.index = 4}, 5, true});
  writer.add(Beat{{{1, 2}}, {{3, 4}}});
  writer.add(Receipt{1, 300, true, 2});
  writer.add(Echo{{{}, {{7, 1}}}});
  return writer.finish();
}

TEST(DirectRecords, KeepTheirEncoding) {
  RecordWriter copy;
  EXPECT_TRUE(for_each_record(one_of_each(), [&](const Record& record, const Buffer& body) {
    copy.add(record, body.view());
  }));
  const wire::DirectData data = copy.finish();
  EXPECT_EQ(to_hex(data.header.view()),
            "00010205010404000000"
            "010102030501000400"
            "02010102010304"
            "0301ac020102"
            "0400010701");
  EXPECT_EQ(data.body, one_of_each().body);
}

TEST(DirectRecords, DamagedOnesYieldOnlyWellFormedBatches) {
  Random random(1);
  std::size_t refused = 0;
  for (int round = 0; round < 5000; ++round) {
    wire::DirectData data = one_of_each();
    std::string header(data.header.view());
    for (int flip = 0; flip < 2; ++flip)
      header[random.below(header.size())] = static_cast<char>(random.below(256) >> random.below(8));
    data.header = Buffer::copy_of(header);
    const auto check = [](const Record& record, const Buffer& body) {
      const auto* batch = std::get_if<Batch>(&record);
      EXPECT_TRUE(batch ? batch->count == 1 && body.size() <= 4 : body.empty());
    };
    refused += for_each_record(data, check) ? 0 : 1;
  }
  EXPECT_GT(refused, 1000U);
}

TEST(DirectRecords, ABeatNamesABoundedNumberOfPaths) {
  std::size_t count = 0;
  for_each_serial({{5, UINT32_MAX}, {1, UINT32_MAX}}, [&](std::uint32_t) { ++count; });
  EXPECT_EQ(count, serials_per_beat_max);
}

}  // namespace
}  // namespace canopy::scribe::direct
