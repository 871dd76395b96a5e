// Delays the acknowledgement of a published catalog until it is stored. For the overlay's thread.
#pragma once

#include "overlay/peer/catalogs/catalog_replicas.hpp"
#include "overlay/peer/common/batch_outcome.hpp"
#include "overlay/wire/batch.hpp"

namespace canopy::peer {

// Returns an observer to use instead of `done`, or null if the batch has no catalog. Batches of
// more than 8 messages are not searched. If `name` is empty, the entries have their own names.
node::BatchObserverRef store_before_reporting(CatalogReplicas& catalogs,
                                              const wire::GroupName& name, const wire::Batch& batch,
                                              std::uint32_t offset, const std::string& token,
                                              const node::BatchObserverRef& done);

}  // namespace canopy::peer
