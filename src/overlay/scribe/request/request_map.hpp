// A map by request id. It compares the sequences first, because they nearly always decide.
#pragma once

#include <map>

#include "overlay/wire/scribe_messages.hpp"

namespace canopy::scribe {

struct SequenceFirst {
  [[gnu::always_inline]] bool operator()(const wire::MessageId& a,
                                         const wire::MessageId& b) const noexcept {
    return a.sequence != b.sequence ? a.sequence < b.sequence : a < b;
  }
};

template <class T>
using RequestMap = std::map<wire::MessageId, T, SequenceFirst>;

}  // namespace canopy::scribe
