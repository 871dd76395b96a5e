#include "overlay/peer/subscriptions/subject_rights.hpp"

#include "overlay/channel/pending_batch.hpp"
#include "overlay/interest/index.hpp"
#include "overlay/peer/common/values.hpp"

namespace canopy::node {

SubjectRights::SubjectRights(scribe::Scribe& scribe, const interest::CreatedNames& names,
                             std::string creator, const std::string& token)
    : scribe_(scribe), names_(names), creator_(std::move(creator)) {
  if (const scribe::TokenKey key = token_key(token))
    token_key_.assign(key->public_key().begin(), key->public_key().end());
}

std::uint64_t SubjectRights::restriction_of(std::string_view subject) const {
  return names_.restriction_of(interest::hash_name(creator_, subject));
}

SubjectRights::Verdict SubjectRights::verdict(const std::string& subject,
                                              const std::function<void(bool)>& known) {
  constexpr std::size_t entries_max = 4096;
  const std::uint64_t restriction = restriction_of(subject);
  if (restriction == 0) return Verdict::allowed;
  if (entries_->size() > entries_max) entries_->clear();
  Entry& entry = (*entries_)[subject];
  if (entry.restriction == restriction) return entry.verdict;
  entry = {restriction};
  scribe_.look({subject, creator_}, [=, weak = std::weak_ptr(entries_), key = token_key_](
                                        auto error, const wire::GroupState& group) {
    const auto entries = weak.lock();
    if (!entries) return;
    // A restricted group that has been deleted admits nobody.
    const bool has_failed = error && error != errc::no_such_group;
    const bool admits = !error && (!group.access || channel::lets_token_join(*group.access, key));
    (*entries)[subject] =
        has_failed ? Entry{} : Entry{restriction, admits ? Verdict::allowed : Verdict::refused};
    known(has_failed);
  });
  return Verdict::unknown;
}

}  // namespace canopy::node
