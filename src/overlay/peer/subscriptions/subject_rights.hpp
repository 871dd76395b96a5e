// Decides whether the reader of a log may see the messages that it has captured from a restricted
// group. That group's present access list must admit anyone, or the reader's token. Entries that
// name a peer do not count, because the reader may be a remote client. On the overlay's thread.
#pragma once

#include <map>
#include <memory>

#include "overlay/interest/created_names.hpp"
#include "overlay/scribe/scribe.hpp"

namespace canopy::node {

class SubjectRights {
 public:
  enum class Verdict : std::uint8_t { allowed, refused, unknown };

  SubjectRights(scribe::Scribe& scribe, const interest::CreatedNames& names, std::string creator,
                const std::string& token);

  // This is cheap, and verdict() is needed only if it returns true.
  bool is_restricted(std::string_view subject) const { return restriction_of(subject) != 0; }
  // If it is unknown, the list is fetched, and `known` is called once that has ended. The caller
  // then asks again. No call comes after this object has been destroyed.
  Verdict verdict(const std::string& subject, const std::function<void(bool has_failed)>& known);

 private:
  struct Entry {
    std::uint64_t restriction = 0;  // The verdict holds until this changes.
    Verdict verdict = Verdict::unknown;
  };
  using Entries = std::map<std::string, Entry>;

  std::uint64_t restriction_of(std::string_view subject) const;

  scribe::Scribe& scribe_;
  const interest::CreatedNames& names_;
  const std::string creator_;
  std::string token_key_;
  const std::shared_ptr<Entries> entries_ = std::make_shared<Entries>();
};

}  // namespace canopy::node
