// What the conversion of one message carries along: the tables it looks into,
// the body it passes by, and the first thing that was wrong. Used by the
// codec's own source files only; Protobuf types are merely named here.
#pragma once

#include <algorithm>
#include <array>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include <canopy/error.hpp>

#include "base/peer.hpp"
#include "overlay/wire/codec.hpp"

namespace canopy::overlay {
class Peer;
}  // namespace canopy::overlay

namespace canopy::wire::detail {

std::string bytes_of(const Id& id);
std::string bytes_of(const Buffer& buffer);

// The first and the last value of each enumeration. Others may mean something to a later version.
template <class E>
using Range = std::pair<E, E>;
constexpr Range<StatePart> range_of(StatePart) { return {StatePart::leaf_set, StatePart::entry}; }
constexpr Range<GroupMode> range_of(GroupMode) {
  return {GroupMode::best_effort, GroupMode::durable};
}
constexpr Range<AckMode> range_of(AckMode) { return {AckMode::none, AckMode::members}; }
constexpr Range<Claim> range_of(Claim) { return {Claim::none, Claim::member}; }
constexpr Range<ChangeKind> range_of(ChangeKind) { return {ChangeKind::look, ChangeKind::offer}; }
constexpr Range<JoinRefusal> range_of(JoinRefusal) {
  return {JoinRefusal::loop, JoinRefusal::no_such_group};
}
constexpr Range<LeaveReason> range_of(LeaveReason) {
  return {LeaveReason::gone, LeaveReason::orphaned};
}
constexpr Range<TrackState> range_of(TrackState) {
  return {TrackState::under_way, TrackState::stranger};
}
constexpr Range<AnycastPhase> range_of(AnycastPhase) {
  return {AnycastPhase::search, AnycastPhase::compare};
}
constexpr Range<AnycastRefusal> range_of(AnycastRefusal) {
  return {AnycastRefusal::none, AnycastRefusal::denied};
}
constexpr Range<ReplyKind> range_of(ReplyKind) { return {ReplyKind::given, ReplyKind::declined}; }
constexpr Range<AskerState> range_of(AskerState) { return {AskerState::waits, AskerState::over}; }
constexpr Range<PlanStatus> range_of(PlanStatus) { return {PlanStatus::present, PlanStatus::gone}; }
constexpr Range<BarrierKind> range_of(BarrierKind) {
  return {BarrierKind::passed, BarrierKind::overflowed};
}

// From structs to Protobuf. Without dictionary, group ids go as they are.
class Writer {
 public:
  static constexpr bool writes = true;
  template <class T>
  using Struct = const T;
  template <class T>
  using Proto = T;

  Writer(const PeerTable& peers, SendDictionary* groups) noexcept
      : peers_(peers), groups_(groups) {}

  Buffer body;

  // Why the message cannot be sent.
  const std::optional<errc>& error() const noexcept { return error_; }

  // The group whose number is defined by this message.
  const std::optional<Id>& defined() const noexcept { return defined_; }

  const PeerTable& peers() const noexcept { return peers_; }

  template <class T>
  requires std::integral<T> || std::is_enum_v<T>
  auto scalar(T value) const {
    return static_cast<std::conditional_t<std::is_enum_v<T>, std::uint32_t, T>>(value);
  }
  template <std::size_t size>
  std::string scalar(const std::array<std::uint8_t, size>& bytes) const {
    return {bytes.begin(), bytes.end()};
  }
  std::string scalar(const Id& id) const { return bytes_of(id); }
  std::string scalar(const Buffer& bytes) const { return bytes_of(bytes); }
  const std::string& scalar(const std::string& text);

  void put(overlay::Peer* to, PeerRef from);
  template <class Field, class T>
  void put(Field* to, const std::shared_ptr<const T>& from) {
    put(to, *from);
  }
  template <class Field, class T>
  void put(Field* to, const T& from) {
    if constexpr (requires { scalar(from); }) {
      *to = scalar(from);
    } else {
      ++depth_;
      fields(*this, from, *to);
      --depth_;
    }
  }

  // Lists of any of the above, up to a bound.
  template <class List, class T>
  void put_list(List* to, const std::vector<T>& from, std::size_t bound) {
    if (!check(from.size() <= bound)) return;
    to->Reserve(static_cast<int>(from.size()));
    for (const T& element : from) put(to->Add(), element);
  }

  // A link replaces the id with a number after its first use.
  template <class Message>
  void aliased_group(const Id& group, Message& to) {
    if (groups_ == nullptr) return to.set_group(bytes_of(group));
    const auto use = groups_->use(group);
    to.set_group_number(use.number);
    if (!use.first) return;
    to.set_group(bytes_of(group));
    defined_ = group;
  }

  void frame_body(const Buffer& from) { body = from; }
  void ids_as_body(const std::vector<Id>& ids);
  bool is_in_part() const noexcept { return depth_ != 0; }
  void limit_size(std::size_t size, std::size_t size_max, std::string_view) {
    check(size <= size_max);
  }

  // Only a Reader checks these.
  void bound(std::uint64_t, std::uint64_t, std::string_view) {}
  void expect(bool, const char*) {}
  void expect_batch(std::uint32_t, std::uint64_t) {}

  // Remembers the first limit that is passed.
  bool check(bool holds, errc otherwise = errc::too_large) noexcept {
    if (!holds && !error_) error_ = otherwise;
    return holds;
  }

 private:
  const PeerTable& peers_;
  SendDictionary* groups_;
  std::optional<Id> defined_;
  std::optional<errc> error_;
  unsigned depth_ = 0;
};

// From Protobuf to structs. The first error sticks; what is returned after it
// has no meaning.
class Reader {
 public:
  static constexpr bool writes = false;
  template <class T>
  using Struct = T;
  template <class T>
  using Proto = const T;

  Reader(PeerTable& peers, ReceiveDictionary* groups, Buffer frame_body) noexcept
      : body(std::move(frame_body)), peers_(peers), groups_(groups) {}

  const Buffer body;

  // Empty: nothing is malformed.
  const std::string& problem() const noexcept { return problem_; }

  // A value of a later version was met.
  bool is_foreign() const noexcept { return foreign_; }

  PeerTable& peers() noexcept { return peers_; }

  Id id(std::string_view bytes, std::string_view field);
  std::string text(const std::string& bytes, std::string_view field);
  PeerDescriptor descriptor(const overlay::Peer& from, std::string_view field);

  void get(PeerRef& to, const overlay::Peer& from, std::string_view field);
  void get(Id& to, const std::string& from, std::string_view field) { to = id(from, field); }
  void get(std::string& to, const std::string& from, std::string_view field) {
    to = text(from, field);
  }
  void get(Buffer& to, const std::string& from, std::string_view) { to = Buffer::copy_of(from); }

  template <std::size_t size>
  void get(std::array<std::uint8_t, size>& to, const std::string& from, std::string_view field) {
    if (from.size() == size)
      std::ranges::copy(from, to.begin());
    else
      fail(fmt::format("{} has {} bytes, not {}", name(field), from.size(), size));
  }

  template <class T, class Field>
  void get(std::shared_ptr<const T>& to, const Field& from, std::string_view field) {
    auto made = std::make_shared<T>();
    get(*made, from, field);
    to = std::move(made);
  }

  template <class T, class Field>
  void get(T& to, const Field& from, std::string_view field) {
    if constexpr (std::is_enum_v<T>) {
      const auto [first, last] = range_of(to);
      const bool is_known = from >= static_cast<Field>(first) && from <= static_cast<Field>(last);
      to = is_known ? static_cast<T>(from) : first;
      foreign_ |= !is_known;
    } else if constexpr (std::integral<T>) {
      if constexpr (sizeof(T) < sizeof(Field)) bound(from, std::numeric_limits<T>::max(), field);
      to = static_cast<T>(from);
    } else {
      const std::string_view outer = std::exchange(part_, field);
      fields(*this, to, from);
      part_ = outer;
    }
  }

  // A struct that is missing counts as empty.
  template <class T, class Field>
  void get_required(T& to, const Field& from, bool present, std::string_view field) {
    if (std::is_same_v<T, PeerRef> && !present) return fail(fmt::format("{} is missing", field));
    get(to, from, field);
  }

  template <class T, class List>
  void get_list(std::vector<T>& to, const List& from, std::size_t size_max,
                std::string_view field) {
    const auto size = static_cast<std::size_t>(from.size());
    limit_size(size, size_max, field);
    if (problem_.empty()) to.resize(size);
    for (std::size_t i = 0; i < size && problem_.empty(); ++i)
      get(to[i], from[static_cast<int>(i)], field);
  }

  template <class Message>
  void aliased_group(Id& to, const Message& from) {
    to = group(from.group(), from.group_number());
  }

  void frame_body(Buffer& to) const { to = body; }
  void ids_as_body(std::vector<Id>& ids);
  bool is_in_part() const noexcept { return !part_.empty(); }
  void limit_size(std::size_t size, std::size_t size_max, std::string_view field);
  void bound(std::uint64_t number, std::uint64_t max, std::string_view field);
  void expect(bool holds, const char* problem) {
    if (!holds) fail(problem);
  }
  // The body must be a batch of `count` messages, the last of which has the number `last`.
  void expect_batch(std::uint32_t count, std::uint64_t last);

  void fail(std::string problem) {
    if (problem_.empty()) problem_ = std::move(problem);
  }

 private:
  Id group(const std::string& bytes, std::uint32_t number);
  std::string name(std::string_view field) const {
    return part_.empty() ? std::string(field) : fmt::format("{}.{}", part_, field);
  }

  PeerTable& peers_;
  ReceiveDictionary* groups_;
  std::string problem_;
  std::string_view part_;  // the innermost struct that is being read
  bool foreign_ = false;
};

void put_descriptor(overlay::Peer* to, const PeerDescriptor& from);

}  // namespace canopy::wire::detail
