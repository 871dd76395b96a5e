// The reply subjects of the requests that a client has received and not yet answered.
//
// Some requests are never answered, so there are two generations, and the older is forgotten when
// the newer is full. Only hashes are kept. Not thread-safe.
#pragma once

#include <string_view>
#include <unordered_map>
#include <utility>

namespace canopy::clients {

class OwedReplies {
 public:
  // A subject is kept at least until this many are unanswered at once.
  static constexpr std::size_t generation_size = 65'536;

  void add(std::string_view subject) {
    if (newer_.size() == generation_size) older_ = std::exchange(newer_, {});
    ++newer_[hash(subject)];
  }

  bool contains(std::string_view subject) const {
    return newer_.contains(hash(subject)) || older_.contains(hash(subject));
  }

  // Returns false if no reply was owed.
  bool remove(std::string_view subject) { return take(older_, subject) || take(newer_, subject); }

 private:
  using Generation = std::unordered_map<std::size_t, std::size_t>;  // requests by hash

  static std::size_t hash(std::string_view subject) {
    return std::hash<std::string_view>()(subject);
  }

  static bool take(Generation& generation, std::string_view subject) {
    if (generation.empty()) return false;
    const auto found = generation.find(hash(subject));
    if (found == generation.end()) return false;
    if (--found->second == 0) generation.erase(found);
    return true;
  }

  Generation newer_;
  Generation older_;
};

}  // namespace canopy::clients
