// Concatenates the shares of one frame that are for the same queue into one batch. A single share
// is not copied. Not thread-safe.
#pragma once

#include <utility>

#include "overlay/wire/batch.hpp"

namespace canopy::node {

class ShareJoiner {
 public:
  bool empty() const noexcept { return first_.count == 0 && writer_.count() == 0; }

  void add(const wire::Batch& part) {
    if (empty()) {
      first_ = part;
      return;
    }
    if (first_.count != 0) {
      copy(first_);
      first_ = {};
    }
    copy(part);
  }

  // Returns the batch, and leaves this object empty.
  wire::Batch take() {
    if (writer_.count() != 0) return writer_.finish();
    return std::exchange(first_, {});
  }

 private:
  void copy(const wire::Batch& part) {
    for (wire::BatchReader reader(part.body.view(), part.count); !reader.done();) {
      const std::string_view entry = reader.next();
      writer_.append_encoded(entry);
    }
  }

  // At most one of these has messages.
  wire::Batch first_;
  wire::BatchWriter writer_;
};

}  // namespace canopy::node
