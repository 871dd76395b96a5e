#include "node/definition_fetcher.hpp"

#include "overlay/durable/calls.hpp"
#include "overlay/scribe/common/group_name.hpp"

namespace canopy::node {
namespace {

constexpr Duration definition_page_timeout = std::chrono::seconds(4);

}  // namespace

void DefinitionFetcher::connected(const wire::Hello& hello) {
  if ((hello.features & wire::feature::passes_copies) == 0) older_peers_.insert(hello.peer.id);
}

void DefinitionFetcher::activated() {
  const std::set<Id> older = std::exchange(older_peers_, {});
  const pastry::Pastry& pastry = node_.peer.pastry();
  if (is_transient(node_.peers[pastry.self()])) return;
  for (const pastry::Leaf& leaf : pastry.lasting_leaves().all())
    if (older.contains(leaf.id)) unread_.push_back(node_.peers[leaf.peer]);
  read_page();
}

void DefinitionFetcher::read_page() {
  if (unread_.empty() || node_.is_stopping()) return;
  durable::Call call = durable::make_call(durable::Call::LIST_GROUPS, {});
  call.mutable_list()->set_after(page_end_);
  transport_.call(unread_.back(), call, definition_page_timeout,
                  [this](durable::Answer&& answer) { on_page(answer.listing()); });
}

void DefinitionFetcher::on_page(const durable::Listing& page) {
  if (node_.is_stopping()) return;
  scribe::Scribe& scribe = node_.scribe();
  page_end_ = page.end() > page_end_ ? page.end() : std::string();
  open_steps_ = 1;
  for (const durable::Listing::Definition& listed : page.definitions()) {
    wire::GroupState state{.name = {listed.name(), listed.creator()}, .life = listed.life()};
    state.group = scribe::group_id(state.name, Id::bits);
    const wire::GroupState* held = scribe.root_state(state.group);
    if (held && held->life >= state.life) continue;
    if (state.deleted()) {
      // Any of them, because this node keeps more groups once the older peers have left.
      state.deleted_for_ms = UINT32_MAX;  // Scribe shortens it to its own limit
      scribe.restore(state);
    } else if (node_.peer.pastry().is_root(state.group)) {
      ++open_steps_;
      scribe.look(state.name, [this](auto, const auto&) { end_step(); });
    }
  }
  end_step();
}

void DefinitionFetcher::end_step() {
  if (--open_steps_ != 0) return;
  if (page_end_.empty()) unread_.pop_back();
  node_.host.after({}, [this] { read_page(); });
}

}  // namespace canopy::node
