// A subscription's filter policy, with Amazon's operators, limits and error messages. Immutable.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "storage/queue/api/actions.hpp"
#include "storage/topic/policy/filter_condition.hpp"

namespace canopy::topic {

enum class FilterScope : std::uint8_t { attributes, body };

class FilterPolicy {
 public:
  // Throws Rejection.
  FilterPolicy(std::string_view text, FilterScope scope);

  FilterScope scope() const noexcept { return scope_; }

  // `document` is the parsed body or filter_document() of the attributes, according to the scope.
  bool matches(const json::value& document) const;

 private:
  struct Key {
    std::string path;  // nested names, joined by dots
    std::vector<FilterCondition> conditions;
  };
  // Matches if all keys match, and one alternative of each $or.
  struct Clause {
    std::vector<Key> keys;
    std::vector<std::vector<Clause>> choices;
    std::size_t complexity = 1;
    std::size_t key_count = 0;  // with the longest alternative of each $or

    void count(std::size_t combinations, std::size_t more_keys);
  };

  void read(const json::object& object, const std::string& prefix, std::size_t depth, Clause& into);
  void read_key(const json::array& entries, std::string path, std::size_t depth, Clause& into);
  void read_choice(const json::array& list, const std::string& prefix, std::size_t depth,
                   Clause& into);
  bool matches(const Clause& clause, const json::value& document) const;
  bool matches(const Key& key, const json::value& document) const;

  FilterScope scope_;
  Clause root_;
  std::size_t wildcard_points_ = 0;
  bool nested_ = false;
};

// The policy as it is stored: without members that are null. An inner object that has no other
// members keeps them, and so gets Amazon's error for what was written.
std::string normalised_filter(std::string text);
// The first few keys that normalised_filter() removes.
std::vector<std::string> null_filter_keys(std::string_view text);

// A body or an array attribute as filters see it, however deeply it is nested. Returns nothing if
// the text is not JSON.
std::optional<json::value> parse_filtered_json(std::string_view text);

// Message attributes as the JSON object that filters see. Binary attributes are left out.
json::value filter_document(const queue::MessageAttributes& attributes);

}  // namespace canopy::topic
