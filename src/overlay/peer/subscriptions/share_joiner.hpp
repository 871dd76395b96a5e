// Joins the parts of one frame that are for one queue into a batch. A single part is not copied.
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
    if (first_.count != 0) copy(std::exchange(first_, {}));
    copy(part);
  }

  wire::Batch take() { return writer_.count() == 0 ? std::exchange(first_, {}) : writer_.finish(); }

 private:
  void copy(const wire::Batch& part) {
    for (wire::BatchReader reader(part.body.view(), part.count); !reader.done();) {
      const std::string_view entry = reader.next();
      writer_.append_encoded(entry);
    }
  }

  wire::Batch first_;
  wire::BatchWriter writer_;
};

}  // namespace canopy::node
