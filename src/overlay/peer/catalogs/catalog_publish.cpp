#include "overlay/peer/catalogs/catalog_publish.hpp"

#include "overlay/peer/common/values.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::peer {
namespace {

constexpr std::uint32_t searched_messages_max = 8;

// Returns an observer that passes every outcome on to `done`. If the message at `index` has
// succeeded, it first stores `body` as the group's catalog.
node::BatchObserverRef storing_observer(CatalogReplicas& catalogs, const wire::GroupName& name,
                                        const Buffer& body, std::uint32_t index,
                                        const std::string& token,
                                        const node::BatchObserverRef& done) {
  return std::make_shared<node::CallingObserver>([=, &catalogs](node::BatchOutcome outcome) {
    const bool has_catalog = index >= outcome.offset && index < outcome.offset + outcome.count;
    if (outcome.error || !has_catalog) return done->report(std::move(outcome));
    const MessageId& first = outcome.first.id;
    const wire::MessageId id{node::to_id(first.publisher), first.incarnation,
                             first.sequence + (index - outcome.offset)};
    catalogs.published(name, token, {.id = id, .body = body},
                       [done, outcome]() mutable { done->report(std::move(outcome)); });
  });
}

}  // namespace

node::BatchObserverRef store_before_reporting(CatalogReplicas& catalogs,
                                              const wire::GroupName& name, const wire::Batch& batch,
                                              std::uint32_t offset, const std::string& token,
                                              const node::BatchObserverRef& done) {
  node::BatchObserverRef observer;
  if (batch.count > searched_messages_max) return observer;
  for (wire::BatchReader reader(batch.body.view(), batch.count); !reader.done(); ++offset) {
    wire::NamedEntry entry{0, name.name, reader.next()};
    if (name.name.empty()) entry = wire::NamedEntry::parse(entry.content);
    if (!is_catalog(entry.content)) continue;
    // With several catalogs in one batch, each observer wraps the previous one.
    observer =
        storing_observer(catalogs, {std::string(entry.name), name.creator},
                         Buffer::copy_of(entry.content), offset, token, observer ? observer : done);
  }
  return observer;
}

}  // namespace canopy::peer
