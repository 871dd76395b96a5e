#include "overlay/wire/plain_codec.hpp"

#include <algorithm>
#include <array>
#include <concepts>
#include <cstring>
#include <type_traits>
#include <utility>

#include "base/text.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/kinds.hpp"

namespace canopy::wire {
namespace plain {
namespace {

enum class WireType : std::uint8_t { varint = 0, fixed64 = 1, bytes = 2 };

constexpr std::size_t header_bytes_max = 512;
constexpr std::size_t varint_bytes_max = 10;
// The length of a nested message must fit into one byte.
constexpr std::size_t part_bytes_max = 127;

constexpr std::uint64_t tag_of(unsigned field, WireType type) {
  return field << 3U | static_cast<unsigned>(type);
}

template <class T, class Plain>
concept Is = std::same_as<std::remove_const_t<T>, Plain>;

// --- The fields of proto/overlay.proto, in the order of their numbers, for both directions ---
//
// Each list binds every member, so that a new member does not compile until it is either listed
// or required to be unset.

template <class Cursor, Is<MessageId> T>
void walk(Cursor& cursor, T& value) {
  auto& [publisher, incarnation, sequence] = value;
  cursor.id(1, publisher);
  cursor.fixed(2, incarnation);
  cursor.number(3, sequence);
}

template <class Cursor, Is<GroupName> T>
void walk(Cursor& cursor, T& value) {
  auto& [name, creator] = value;
  cursor.text(1, name);
  cursor.text(2, creator);
  cursor.require(is_printable(name) && is_printable(creator));
}

template <class Cursor, Is<Chain> T>
void walk(Cursor& cursor, T& value) {
  auto& [stream, index, skipped, continues, delayed] = value;  // `delayed` is not transmitted.
  cursor.number(140, stream);
  cursor.number(141, index);
  cursor.number(142, skipped);
  cursor.number(143, continues);
}

template <class Cursor, Is<Publish> T>
void walk(Cursor& cursor, T& value) {
  auto& [group, name, id, origin, ack, after, body, within_ms, proof, reply_within_ms, count,
         waits_for_credit, stored, in_filters, holder, omitted, root, in_routes, chain, acked] =
      value;
  cursor.require(!proof && stored == Position{} && holder == 0 && omitted == 0 && !root);
  cursor.part(3, name);
  cursor.part(4, id);
  cursor.peer(5, origin);
  cursor.number(6, ack);
  cursor.number(7, after);
  cursor.number(8, within_ms);
  cursor.number(20, reply_within_ms);
  cursor.count(50, count);
  cursor.number(51, waits_for_credit);
  cursor.number(120, in_filters);
  cursor.number(121, in_routes);
  walk(cursor, chain);
  cursor.fixed(180, acked.epoch);
  cursor.number(181, acked.sequence);
  cursor.require(origin && ack <= AckMode::members);
  cursor.batch(body, count, id.sequence);
  cursor.group(group);
}

template <class Cursor, Is<Multicast> T>
void walk(Cursor& cursor, T& value) {
  auto& [group, id, epoch, sequence, stripe, key, body, tracking, reign, asking, count,
         after_congestion, stored, chunks, in_filters, omitted, in_routes, chain] = value;
  cursor.require(key.empty() && tracking.round == Position{} && !asking.asker &&
                 stored == Position{} && !chunks && omitted == 0);
  cursor.part(3, id);
  cursor.number(4, epoch);
  cursor.number(5, sequence);
  cursor.number(6, stripe);
  cursor.number(8, tracking.within_ms);
  cursor.number(21, asking.within_ms);
  cursor.number(30, reign);
  cursor.count(50, count);
  cursor.number(51, after_congestion);
  cursor.number(120, in_filters);
  cursor.number(121, in_routes);
  walk(cursor, chain);
  cursor.batch(body, count, std::min(id.sequence, sequence));
  cursor.group(group);
}

template <class Cursor, Is<PublishAck> T>
void walk(Cursor& cursor, T& value) {
  auto& [id, error, root, epoch, sequence, ordered, pending, reach, retry_after_ms, count, window,
         no_members, deleted, members_missing] = value;
  cursor.require(reach.members == 0 && !reach.complete && reach.unreachable.empty() &&
                 reach.more == 0);
  cursor.part(1, id);
  cursor.number(2, error);
  cursor.peer(3, root);
  cursor.number(4, epoch);
  cursor.number(5, sequence);
  cursor.number(6, ordered);
  cursor.number(7, pending);
  cursor.number(40, retry_after_ms);
  cursor.count(50, count);
  cursor.number(51, window);
  cursor.number(120, no_members);
  cursor.number(121, deleted);
  cursor.number(122, members_missing);
}

template <class Cursor, class T>
requires Is<T, LoanData> || Is<T, InterestData>
void walk(Cursor& cursor, T& value) {
  auto& [header, body, key, urgent] = value;  // The last two are not transmitted.
  cursor.buffer(1, header);
  cursor.batch(body, 1, 0);
}

// Appends fields to a small buffer. Like Protobuf, it leaves out those with their default value.
// After the first failed require(), good() is false and the bytes mean nothing.
class Output {
 public:
  // NOLINTNEXTLINE(cppcoreguidelines-pro-type-member-init): only written bytes are read.
  explicit Output(const PeerTable& peers) noexcept : peers_(peers) {}

  bool good() const noexcept { return good_; }
  std::string_view view() const noexcept { return {bytes_.data(), size_}; }
  const Id* noted_group() const noexcept { return group_; }
  Buffer noted_body() const { return body_ != nullptr ? *body_ : Buffer(); }

  void require(bool holds) noexcept { good_ = good_ && holds; }
  void group(const Id& group) noexcept { group_ = &group; }
  void batch(const Buffer& body, std::uint32_t, std::uint64_t) noexcept { body_ = &body; }

  template <class T>
  void number(unsigned field, T value) noexcept {
    if (value == T{}) return;
    if (!begin(field, WireType::varint, varint_bytes_max)) return;
    varint(static_cast<std::uint64_t>(value));
  }
  void count(unsigned field, std::uint32_t count) noexcept { number(field, count - 1); }
  void fixed(unsigned field, std::uint64_t value) noexcept {
    if (value == 0) return;
    if (!begin(field, WireType::fixed64, sizeof value)) return;
    for (std::size_t i = 0; i < sizeof value; ++i)
      bytes_[size_ + i] = static_cast<char>(value >> 8 * i);
    size_ += sizeof value;
  }
  void text(unsigned field, std::string_view text) noexcept {
    if (text.empty()) return;
    if (!begin(field, WireType::bytes, varint_bytes_max + text.size())) return;
    varint(text.size());
    std::memcpy(&bytes_[size_], text.data(), text.size());
    size_ += text.size();
  }
  void buffer(unsigned field, const Buffer& bytes) noexcept { text(field, bytes.view()); }
  void id(unsigned field, const Id& id) noexcept {
    const Id::Bytes bytes = id.to_bytes();
    text(field, {reinterpret_cast<const char*>(bytes.data()), bytes.size()});
  }
  template <class T>
  void part(unsigned field, const T& value) {
    nested(field, [&] { walk(*this, value); });
  }
  void peer(unsigned field, PeerRef ref) {
    if (ref) nested(field, [&] { descriptor(peers_[ref]); });
  }
  void descriptor(const PeerDescriptor& peer) {
    require(peer.addresses.size() <= limit::addresses);
    id(1, peer.id);
    fixed(2, peer.incarnation);
    text(3, peer.name);
    for (const Endpoint& address : peer.addresses) {
      nested(4, [&] {
        text(1, address.host);
        number(2, address.port);
      });
    }
    number(5, peer.roles);
    text(6, peer.zone);
  }

 private:
  // Writes the tag if there is room for it and for `size` more bytes.
  bool begin(unsigned field, WireType type, std::size_t size) noexcept {
    require(size_ + varint_bytes_max + size <= bytes_.size());
    if (good_) varint(tag_of(field, type));
    return good_;
  }
  void varint(std::uint64_t value) noexcept {
    std::size_t at = size_;
    for (; value >= 0x80; value >>= 7) {
      bytes_[at] = static_cast<char>(value | 0x80);
      ++at;
    }
    bytes_[at] = static_cast<char>(value);
    size_ = at + 1;
  }
  template <class Write>
  void nested(unsigned field, Write write) {
    if (!begin(field, WireType::bytes, 1)) return;
    ++size_;  // This byte gets the length afterwards.
    const std::size_t start = size_;
    write();
    require(size_ - start <= part_bytes_max);
    bytes_[start - 1] = static_cast<char>(size_ - start);
  }

  const PeerTable& peers_;
  const Id* group_ = nullptr;
  const Buffer* body_ = nullptr;
  std::size_t size_ = 0;
  bool good_ = true;
  std::array<char, header_bytes_max> bytes_;
};

// Takes fields from a header, in the order of their numbers. A field that is not next counts as
// absent, so an unknown or misplaced one is left over, and complete() is false.
class Input {
 public:
  Input(const Frame& frame, const PeerTable& peers) noexcept
      : rest_(frame.header), body_(frame.body), peers_(peers) {}

  bool complete() const noexcept { return good_ && rest_.empty(); }
  Id* noted_group() const noexcept { return group_; }

  void require(bool holds) noexcept { good_ = good_ && holds; }
  void group(Id& group) noexcept { group_ = &group; }
  void batch(Buffer& body, std::uint32_t count, std::uint64_t last) {
    require(count == 1 || (count - 1 < last && is_batch(body_.view(), count)));
    body = body_;
  }

  template <class T>
  void number(unsigned field, T& value) noexcept {
    if (!begin(field, WireType::varint)) return;
    const std::uint64_t read = varint();
    value = static_cast<T>(read);
    require(static_cast<std::uint64_t>(value) == read);
  }
  void count(unsigned field, std::uint32_t& count) noexcept {
    count = 0;
    number(field, count);
    ++count;
  }
  void fixed(unsigned field, std::uint64_t& value) noexcept {
    if (!begin(field, WireType::fixed64)) return;
    unsigned shift = 0;
    for (const char byte : take(sizeof value)) {
      value |= std::uint64_t{static_cast<std::uint8_t>(byte)} << shift;
      shift += 8;
    }
  }
  void text(unsigned field, std::string& text) { text = bytes(field).value_or(""); }
  void buffer(unsigned field, Buffer& to) { to = Buffer::copy_of(bytes(field).value_or("")); }
  void id(unsigned field, Id& id) noexcept { require(optional_id(field, id)); }
  bool optional_id(unsigned field, Id& id) noexcept {
    const auto found = bytes(field);
    if (!found) return false;
    require(found->size() == Id::byte_count);
    if (good_) {
      id = Id::from_bytes(std::span<const std::uint8_t, Id::byte_count>(
          reinterpret_cast<const std::uint8_t*>(found->data()), Id::byte_count));
    }
    return true;
  }
  template <class T>
  void part(unsigned field, T& value) {
    const std::string_view inner = bytes(field).value_or("");
    const std::string_view outer = std::exchange(rest_, inner);
    walk(*this, value);
    require(rest_.empty());
    rest_ = outer;
  }
  // Accepts only a peer that the table has already, and with the same description.
  void peer(unsigned field, PeerRef& ref) {
    const auto found = bytes(field);
    if (!found) return;
    const std::string_view outer = std::exchange(rest_, *found);
    Id peer_id;
    id(1, peer_id);
    rest_ = outer;
    ref = peers_.find(peer_id);
    Output known(peers_);
    if (ref) known.descriptor(peers_[ref]);
    require(ref && known.good() && known.view() == *found);
  }

 private:
  // The tags of these messages take one or two bytes.
  bool begin(unsigned field, WireType type) noexcept {
    const std::uint64_t tag = tag_of(field, type);
    const std::size_t size = tag < 0x80 ? 1 : 2;
    if (rest_.size() < size || rest_[0] != static_cast<char>(size == 1 ? tag : tag | 0x80) ||
        (size == 2 && rest_[1] != static_cast<char>(tag >> 7)))
      return false;
    rest_.remove_prefix(size);
    return true;
  }
  std::uint64_t varint() noexcept {
    std::uint64_t value = 0;
    for (std::size_t i = 0; i < std::min(rest_.size(), varint_bytes_max); ++i) {
      const auto byte = static_cast<std::uint8_t>(rest_[i]);
      value |= std::uint64_t{byte & 0x7fU} << 7 * i;
      if (byte >= 0x80) continue;
      // Only the shortest encoding of a number of up to 64 bits is accepted.
      require((i == 0 || byte != 0) && (i + 1 < varint_bytes_max || byte == 1));
      rest_.remove_prefix(i + 1);
      return value;
    }
    good_ = false;
    return 0;
  }
  std::string_view take(std::uint64_t size) noexcept {
    require(size <= std::min(rest_.size(), part_bytes_max));
    if (!good_) return {};
    const std::string_view taken = rest_.substr(0, size);
    rest_.remove_prefix(size);
    return taken;
  }
  std::optional<std::string_view> bytes(unsigned field) noexcept {
    if (!begin(field, WireType::bytes)) return std::nullopt;
    return take(varint());
  }

  std::string_view rest_;
  const Buffer& body_;
  const PeerTable& peers_;
  Id* group_ = nullptr;
  bool good_ = true;
};

// The group comes first in the header, but the dictionary is changed last, when nothing can fail.
template <class T>
std::optional<EncodedFrame> write(const T& message, const PeerTable& peers, SendDictionary* groups,
                                  std::size_t max_frame) {
  Output fields(peers);
  walk(fields, message);
  Buffer body = fields.noted_body();
  if (!fields.good() || body.size() + 2 * header_bytes_max > max_frame) return std::nullopt;
  Output first(peers);
  if (const Id* group = fields.noted_group()) {
    const auto use = groups != nullptr ? groups->use(*group) : SendDictionary::Use{0, true};
    if (use.first) first.id(1, *group);
    first.number(2, use.number);
  }
  EncodedFrame frame = make_frame(static_cast<std::uint8_t>(kind_info<T>.kind),
                                  first.view().size() + fields.view().size(), std::move(body));
  copy_bytes(fields.view(), copy_bytes(first.view(), header_of(frame)));
  return frame;
}

template <class T>
bool read(T& message, const Frame& frame, const PeerTable& peers, ReceiveDictionary& groups) {
  Input input(frame, peers);
  Id whole;
  bool has_whole = false;
  std::uint32_t alias = 0;
  if constexpr (requires { message.group; }) {
    has_whole = input.optional_id(1, whole);
    input.number(2, alias);
  }
  walk(input, message);
  Id* const group = input.noted_group();
  if (!input.complete()) return false;
  if (group == nullptr) return true;
  if (has_whole) {
    *group = whole;
    if (alias == 0) return true;
    return groups.define(alias, whole);
  }
  const std::optional<Id> known = groups.find(alias);
  if (known) *group = *known;
  return known.has_value();
}

template <class T>
void read_if(std::optional<Message>& to, const Frame& frame, const PeerTable& peers,
             ReceiveDictionary& groups) {
  if (frame.kind != static_cast<std::uint8_t>(kind_info<T>.kind)) return;
  T& message = to.emplace().template emplace<T>();
  const bool is_read = read(message, frame, peers, groups);
  if (!is_read) to.reset();
}

}  // namespace
}  // namespace plain

std::optional<EncodedFrame> encode_plain(const Message& message, const PeerTable& peers,
                                         SendDictionary* groups, std::size_t max_frame) {
  if (const auto* multicast = get_if<Multicast>(&message))
    return plain::write(*multicast, peers, groups, max_frame);
  if (const auto* publish = get_if<Publish>(&message))
    return plain::write(*publish, peers, groups, max_frame);
  if (const auto* ack = get_if<PublishAck>(&message))
    return plain::write(*ack, peers, groups, max_frame);
  if (const auto* data = get_if<LoanData>(&message))
    return plain::write(*data, peers, groups, max_frame);
  if (const auto* data = get_if<InterestData>(&message))
    return plain::write(*data, peers, groups, max_frame);
  return std::nullopt;
}

std::optional<Message> decode_plain(const Frame& frame, const PeerTable& peers,
                                    ReceiveDictionary& groups) {
  std::optional<Message> message;
  plain::read_if<Multicast>(message, frame, peers, groups);
  plain::read_if<Publish>(message, frame, peers, groups);
  plain::read_if<PublishAck>(message, frame, peers, groups);
  plain::read_if<LoanData>(message, frame, peers, groups);
  plain::read_if<InterestData>(message, frame, peers, groups);
  return message;
}

}  // namespace canopy::wire
