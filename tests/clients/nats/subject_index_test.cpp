#include "clients/nats/subject_index.hpp"

#include <list>
#include <set>

#include <gtest/gtest.h>

#include "base/random.hpp"

namespace canopy::clients::nats {
namespace {

struct Filtered {
  std::string text;
  const std::string& filter() const { return text; }
};

TEST(NatsSubjectIndex, FindsWhatASearchOfAllFiltersFinds) {
  Random random(1);
  const auto subject = [&random] {
    constexpr const char* tokens[] = {"a", "b", "a*", "*", ">"};
    std::string text = tokens[random.below(5)];
    for (auto more = random.below(3); more != 0; --more)
      text.append(".").append(tokens[random.below(5)]);
    return text;
  };
  std::list<Filtered> all;
  SubjectIndex<Filtered> index;
  for (int step = 0; step < 3000; ++step) {
    if (const std::string filter = subject(); is_filter(filter))
      index.add(all.emplace_back(Filtered{filter}));
    if (all.size() > 40) {
      index.remove(all.front());
      all.pop_front();
    }
    const std::string name = subject();
    std::multiset<const Filtered*> found, wanted;
    index.for_each_match(name, [&found](const Filtered& each) { found.insert(&each); });
    for (const Filtered& each : all)
      if (pattern_matches(each.text, name)) wanted.insert(&each);
    ASSERT_EQ(found, wanted) << name;
  }
}

}  // namespace
}  // namespace canopy::clients::nats
