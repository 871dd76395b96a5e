#include "files/commands/tree_query.hpp"

namespace canopy::files {
namespace {

// Hosts serve a version only once they have installed it.
constexpr Duration installation_patience = std::chrono::seconds(10);

}  // namespace

TreeQuery::TreeQuery(Env& env, std::vector<Offer> versions, const Orders& wanted, Duration patience)
    : env_(env), versions_(std::move(versions)), patience_(patience) {
  for (const auto& [tag, order] : wanted)
    if (const Offer* version = version_at(versions_, tag, order))
      pending_[version - versions_.data()].insert(tag);
}

bool TreeQuery::is_below_others(const Names& tags) const {
  return std::ranges::includes(found_, tags);
}

bool TreeQuery::advance() {
  if (query_ && query_->result()) take_result();
  if (pending_.empty()) return true;
  if (!query_) {
    const Offer* version = &versions_[pending_.begin()->first];
    const Duration usual = version->stage() == Offer::SEALED ? installation_patience : patience_;
    query_.emplace(env_, versions_, *version, usual);
  }
  query_->tick();
  return false;
}

void TreeQuery::take_result() {
  const auto [index, tags] = *pending_.begin();
  const Offer* version = &versions_[index];
  pending_.erase(index);
  const auto manifest = query_->manifest();
  // A sealed version that no host has was never installed.
  bool goes_on = version->stage() == Offer::SEALED;
  if (manifest) {
    layers_.push_back({version, manifest, tags});
    found_.insert(tags.begin(), tags.end());
    goes_on = !version->whole() && !manifest->listing().options.replace;
  } else if (!goes_on && is_below_others(tags)) {
    unknown_files_ = std::max(unknown_files_, version->files());
  } else if (!goes_on) {
    problem_ = query_->result().value_or(Problem());
  }
  query_.reset();
  for (const std::string& tag : goes_on ? tags : Names()) {
    const Offer* before = version_at({version + 1, versions_.data() + versions_.size()}, tag);
    if (before != nullptr && !is_withdrawn(*before, tag))
      pending_[before - versions_.data()].insert(tag);
  }
}

Trees TreeQuery::trees() const {
  Trees all;
  for (auto layer = layers_.rbegin(); layer != layers_.rend(); ++layer)
    all.add(layer->manifest, layer->version->order(), layer->tags);
  return all;
}

}  // namespace canopy::files
