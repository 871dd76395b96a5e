// Reads a client's options by a table, and words the refusals in that client's dialect.
#pragma once

#include <functional>
#include <optional>

#include "clients/options/call_source.hpp"

namespace canopy::clients {

// What is wrong with a value. One of the two is set.
struct BadValue {
  std::string expected;
  std::string reason = {};
};
using ValueVerdict = std::optional<BadValue>;

// A term is an option's name, or "name=value".
struct OptionRule {
  enum Relation : std::uint8_t { excludes, needs };

  std::string_view term;
  Relation relation;
  std::vector<std::string_view> others;
  Dialects dialects = in_all;
  std::string_view explanation = {};  // it continues the refusal
  std::string_view unless = {};
};

// The options of one call. Not thread-safe.
class GivenOptions {
 public:
  explicit GivenOptions(CallSource& source) : source_(source) {}

  void add(std::string_view name, const std::string& value) { given_.emplace_back(name, value); }
  void refuse(const OptionSpec& option, const std::string& value, const BadValue& problem) const;
  void check(const std::vector<OptionRule>& rules) const;

 private:
  bool has(std::string_view term) const;

  CallSource& source_;
  std::vector<std::pair<std::string_view, std::string>> given_;
};

// As it appears in a message.
std::string quoted_term(std::string_view term, Dialect dialect);

template <class Target>
struct CallTable {
  struct Row {
    OptionSpec spec;
    std::function<ValueVerdict(Target&, const std::string&)> store;
    Dialects dialects = in_all;
    // These take an empty value for none, and leave a wrong one to the node.
    Dialects unchecked = 0;
  };

  std::vector<Row> rows;
  std::vector<OptionRule> rules;

  std::vector<const OptionSpec*> specs(Dialect dialect) const {
    std::vector<const OptionSpec*> found;
    for (const Row& row : rows)
      if ((row.dialects & dialect) != 0) found.push_back(&row.spec);
    return found;
  }

  void read(CallSource& source, Target& target) const {
    const Dialect dialect = source.dialect();
    GivenOptions given(source);
    const auto take = [&](const Row& row, const std::string& value) {
      const ValueVerdict problem = row.store(target, value);
      if (problem && (row.unchecked & dialect) == 0) given.refuse(row.spec, value, *problem);
      if (!value.empty()) given.add(row.spec.name, value);
    };
    for (const Row& row : rows) {
      if ((row.dialects & dialect) == 0) continue;
      if (row.spec.kind != OptionSpec::flag) {
        for (const std::string& value : source.values(row.spec)) take(row, value);
      } else if (source.is_set(row.spec)) {
        take(row, "true");
      }
    }
    given.check(rules);
  }
};

}  // namespace canopy::clients
