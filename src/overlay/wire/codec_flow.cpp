// Converts flow control messages and stream updates to Protobuf and back.
#include "overlay.pb.h"
#include "overlay/wire/codec_messages.hpp"

namespace canopy::wire::detail {

overlay::CreditRequest to_proto(Writer&, const CreditRequest& from) {
  overlay::CreditRequest to;
  to.set_group(bytes_of(from.group));
  to.set_mark(from.mark);
  to.set_ignore_subscribers(from.ignore_subscribers);
  return to;
}

CreditRequest from_proto(Reader& reader, const overlay::CreditRequest& from) {
  return {reader.id(from.group(), "group"), from.mark(), from.ignore_subscribers()};
}

overlay::Credit to_proto(Writer&, const Credit& from) {
  overlay::Credit to;
  to.set_group(bytes_of(from.group));
  to.set_mark(from.mark);
  to.set_window(from.window);
  to.set_slow(from.slow);
  return to;
}

Credit from_proto(Reader& reader, const overlay::Credit& from) {
  return {reader.id(from.group(), "group"), from.mark(), from.window(), from.slow()};
}

overlay::PublishHeld to_proto(Writer&, const PublishHeld& from) {
  overlay::PublishHeld to;
  to.set_group(bytes_of(from.group));
  to.set_first(from.first);
  to.set_overflow(from.overflow);
  return to;
}

PublishHeld from_proto(Reader& reader, const overlay::PublishHeld& from) {
  return {reader.id(from.group(), "group"), from.first(), from.overflow()};
}

overlay::StreamUpdate to_proto(Writer&, const StreamUpdate& from) {
  overlay::StreamUpdate to;
  to.set_group(bytes_of(from.group));
  to.set_latest(from.stream.latest);
  to.set_previous(from.stream.previous);
  return to;
}

StreamUpdate from_proto(Reader& reader, const overlay::StreamUpdate& from) {
  return {reader.id(from.group(), "group"), {from.latest(), from.previous()}};
}

}  // namespace canopy::wire::detail
