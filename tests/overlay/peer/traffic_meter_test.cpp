#include "overlay/peer/common/traffic_meter.hpp"

#include <set>

#include <gtest/gtest.h>

#include "overlay/wire/named_batch.hpp"

namespace canopy::peer {
namespace {

constexpr MonoTime meter_start{};
constexpr MonoTime meter_end = meter_start + std::chrono::seconds(2);

void count_one(TrafficMeter& meter, const std::string& name) {
  static const wire::Batch one{Buffer::copy_of("12345"), 1};
  meter.count({name, "c"}, one);
}

std::uint64_t counted(const TrafficMeter& meter, std::string_view name) {
  const TrafficMeter::Count* count = meter.window().find("c", name);
  return count == nullptr ? 0 : count->messages;
}

TEST(TrafficMeter, CountsTheNamesOfANamedBatchAndAllInboxesAsOne) {
  TrafficMeter meter(meter_start);
  wire::BatchWriter writer;
  for (const char* name : {"a", "a", "_INBOX.1", "b", "_INBOX.2", "a"})
    wire::NamedEntry{0, name, "123"}.append_to(writer);
  meter.count({"", "c"}, writer.finish());
  meter.count({"own", "$canopy-daemon"}, {Buffer::copy_of("1"), 1});
  meter.end_window(meter_end);
  count_one(meter, "a");
  EXPECT_EQ(counted(meter, "a"), 3U);
  EXPECT_EQ(counted(meter, "_INBOX.>"), 2U);
  EXPECT_EQ(meter.window().names.size(), 3U);
  EXPECT_EQ(meter.window().rate(static_cast<double>(meter.window().bytes)), 9);
}

TEST(TrafficMeter, KeepsSimilarNamesAndTheirCreatorsApart) {
  std::set<std::string> names;
  for (std::size_t size = 1; size <= 26; ++size)
    for (std::size_t first = 0; first < size; ++first)
      for (std::size_t second = first; second < size; ++second) {
        std::string name(size, '0');
        name[first] = '1';
        name[second] = '2';
        names.insert(name);
      }
  TrafficMeter meter(meter_start);
  wire::BatchWriter writer;
  for (const std::string& name : names) {
    count_one(meter, name);
    wire::NamedEntry{0, name, "123"}.append_to(writer);
  }
  const wire::Batch batch = writer.finish();
  meter.count({"", "c"}, batch);
  meter.count({"", "d"}, batch);
  EXPECT_EQ(meter.window().names.size(), 2 * names.size());
  for (const std::string& name : names) ASSERT_EQ(counted(meter, name), 2U) << name;
}

TEST(TrafficMeter, CountsALongNameForItsFirstSegments) {
  TrafficMeter meter(meter_start);
  count_one(meter, "a.b." + std::string(300, 'x'));
  count_one(meter, std::string(300, 'x'));
  EXPECT_EQ(counted(meter, "a.b.>"), 1U);
  EXPECT_EQ(counted(meter, ">"), 1U);
}

TEST(TrafficMeter, KeepsABusyNameAmongAMillionOthersInBoundedMemory) {
  TrafficMeter meter(meter_start);
  for (int number = 0; number < 1'000'000; ++number) {
    count_one(meter, std::to_string(number));
    if (number % 1000 == 0) count_one(meter, "busy");
  }
  meter.end_window(meter_end);
  EXPECT_LE(meter.window().names.size(), TrafficMeter::names_max);
  EXPECT_EQ(counted(meter, "busy"), 1000U);
}

TEST(TrafficMeter, SamplesRevealANameThatIsBusyOnlyInTheSumOfAllPeers) {
  std::map<std::string, double> sums;
  for (std::uint64_t peer = 0; peer < 100; ++peer) {
    TrafficMeter meter(meter_start);
    count_one(meter, "everywhere");
    for (int message = 0; message < 1000; ++message)
      count_one(meter, std::to_string(peer) + "." + std::to_string(message / 2));
    meter.end_window(meter_end);
    const auto sample = meter.window().sample(250, peer, [](const auto&) { return true; });
    ASSERT_EQ(sample.size(), 250U);
    for (const auto& [count, estimate] : sample) sums[count->name.name] += estimate;
  }
  const auto busiest =
      std::ranges::max_element(sums, {}, [](const auto& sum) { return sum.second; });
  EXPECT_EQ(busiest->first, "everywhere");
  EXPECT_NEAR(busiest->second, 100, 50);
}

}  // namespace
}  // namespace canopy::peer
