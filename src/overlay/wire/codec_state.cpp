#include "overlay/wire/codec_state.hpp"

#include <span>
#include <utility>

#include "base/text.hpp"
#include "overlay.pb.h"
#include "overlay/wire/batch.hpp"

namespace canopy::wire::detail {

namespace {

bool fits(const PeerDescriptor& peer) noexcept {
  for (const Endpoint& address : peer.addresses) {
    if (address.host.size() > limit::name) return false;
  }
  return peer.name.size() <= limit::name && peer.zone.size() <= limit::name &&
         peer.addresses.size() <= limit::addresses;
}

}  // namespace

std::string bytes_of(const Id& id) {
  const Id::Bytes bytes = id.to_bytes();
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

std::string bytes_of(const Buffer& buffer) { return std::string(buffer.view()); }

void put_descriptor(overlay::Peer* to, const PeerDescriptor& from) {
  to->set_id(bytes_of(from.id));
  to->set_incarnation(from.incarnation);
  to->set_name(from.name);
  for (const Endpoint& address : from.addresses) {
    auto* endpoint = to->add_addresses();
    endpoint->set_host(address.host);
    endpoint->set_port(address.port);
  }
  to->set_roles(from.roles);
  to->set_zone(from.zone);
}

void Writer::put(overlay::Peer* to, PeerRef from) {
  const PeerDescriptor& peer = peers_[from];
  if (check(fits(peer))) put_descriptor(to, peer);
}

const std::string& Writer::scalar(const std::string& text) {
  check(text.size() <= limit::name);
  check(is_printable(text), errc::bad_name);
  return text;
}

void Writer::ids_as_body(const std::vector<Id>& ids) {
  check(ids.size() <= limit::groups);
  std::string bytes;
  for (const Id& id : ids) bytes += bytes_of(id);
  body = Buffer::copy_of(bytes);
}

Id Reader::id(std::string_view bytes, std::string_view field) {
  if (bytes.size() != Id::byte_count) {
    fail(fmt::format("{} is an id of {} bytes", name(field), bytes.size()));
    return {};
  }
  return Id::from_bytes(std::span<const std::uint8_t, Id::byte_count>(
      reinterpret_cast<const std::uint8_t*>(bytes.data()), Id::byte_count));
}

std::string Reader::text(const std::string& bytes, std::string_view field) {
  if (bytes.size() > limit::name) {
    fail(fmt::format("{} has a text of {} bytes, more than {}", name(field), bytes.size(),
                     limit::name));
    return {};
  }
  if (!is_printable(bytes)) fail(fmt::format("{} has a text that is not printable", name(field)));
  return bytes;
}

PeerDescriptor Reader::descriptor(const overlay::Peer& from, std::string_view field) {
  PeerDescriptor peer;
  if (static_cast<std::size_t>(from.addresses_size()) > limit::addresses) {
    fail(fmt::format("{} has a peer with {} addresses", field, from.addresses_size()));
    return peer;
  }
  peer.id = id(from.id(), field);
  peer.incarnation = from.incarnation();
  peer.name = text(from.name(), field);
  for (const auto& address : from.addresses()) {
    Endpoint& endpoint = peer.addresses.emplace_back(Endpoint{text(address.host(), field)});
    get(endpoint.port, address.port(), field);
    if (address.host().empty()) fail(fmt::format("{} has a peer with an empty address", field));
  }
  peer.roles = static_cast<std::uint8_t>(from.roles());  // roles of later versions are not kept
  peer.zone = text(from.zone(), field);
  return peer;
}

void Reader::get(PeerRef& to, const overlay::Peer& from, std::string_view field) {
  PeerDescriptor peer = descriptor(from, field);
  if (problem_.empty()) to = peers_.intern(std::move(peer));
}

void Reader::ids_as_body(std::vector<Id>& ids) {
  const std::string_view bytes = body.view();
  if (bytes.size() % Id::byte_count != 0)
    fail(fmt::format("groups have {} bytes, not a whole number of ids", bytes.size()));
  limit_size(bytes.size() / Id::byte_count, limit::groups, "groups");
  for (std::size_t at = 0; at < bytes.size() && problem_.empty(); at += Id::byte_count)
    ids.push_back(id(bytes.substr(at, Id::byte_count), "groups"));
}

void Reader::limit_size(std::size_t size, std::size_t size_max, std::string_view field) {
  if (size > size_max)
    fail(fmt::format("{} has the size {}, more than {}", name(field), size, size_max));
}

void Reader::bound(std::uint64_t number, std::uint64_t max, std::string_view field) {
  if (number > max) fail(fmt::format("{} is {}", name(field), number));
}

void Reader::expect_batch(std::uint32_t count, std::uint64_t last) {
  if (count != 1 && (count - 1 >= last || !is_batch(body.view(), count)))
    fail("its batch does not match its message count");
}

Id Reader::group(const std::string& bytes, std::uint32_t number) {
  if (number == 0) return id(bytes, "group");
  if (groups_ == nullptr) {
    fail("group is a numeric alias, which is not allowed here");
    return {};
  }
  if (!bytes.empty()) {
    const Id group = id(bytes, "group");
    if (!groups_->define(number, group))
      fail(fmt::format("group has the invalid alias {}", number));
    return group;
  }
  const auto group = groups_->find(number);
  if (!group) fail(fmt::format("group has the undefined alias {}", number));
  return group.value_or(Id());
}

}  // namespace canopy::wire::detail
