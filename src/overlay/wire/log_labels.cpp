#include "overlay/wire/log_labels.hpp"

#include <algorithm>

#include "base/codec/big_endian.hpp"
#include "base/mix.hpp"
#include "overlay/wire/named_batch.hpp"

namespace canopy::wire {
namespace {
constexpr std::size_t name_prefix_size = sizeof(std::uint16_t);
}

IdHash hash_publish_id(std::string_view id) noexcept {
  IdHash hash{};
  if (id.empty()) return hash;
  std::uint64_t high = mix64(id.size());
  std::uint64_t low = mix64(~std::uint64_t{id.size()});
  while (!id.empty()) {
    std::array<char, sizeof(high)> bytes{};
    id.remove_prefix(id.copy(bytes.data(), bytes.size()));
    const auto word = load_big_endian<std::uint64_t>(bytes.data());
    high = mix64(high ^ word);
    low = mix64(low + word);
  }
  store_big_endian(hash.data(), high);
  // The lowest bit is set because all zeros stand for no id.
  store_big_endian(hash.data() + sizeof(high), static_cast<std::uint32_t>(low) | 1U);
  return hash;
}

void LogLabels::set_id(std::uint32_t index, const IdHash& id) {
  ids.resize(index * sizeof(IdHash));
  ids.append(id.data(), id.size());
}

void LogLabels::add_name(std::string_view name) {
  std::array<char, name_prefix_size> size{};
  store_big_endian(size.data(), static_cast<std::uint16_t>(name.size()));
  names.append(size.data(), size.size()).append(name);
}

LogLabels LogLabels::slice(std::uint32_t first, std::uint32_t count) const {
  LogLabels part;
  part.condition = condition;
  if (first_number != 0) {
    part.ids = ids;
    part.first_number = first_number + first;
  } else {
    part.ids = ids.substr(std::min(ids.size(), first * sizeof(IdHash)), count * sizeof(IdHash));
  }
  if (std::string_view rest = names; !rest.empty()) {
    take_names(rest, first);
    part.names = take_names(rest, count);
  }
  return part;
}

IdHash id_at(std::string_view ids, std::uint32_t index) noexcept {
  IdHash id{};
  if (ids.size() >= (index + 1) * sizeof(id))
    std::copy_n(ids.data() + index * sizeof(id), sizeof(id), id.data());
  return id;
}

bool has_names(std::string_view names, std::uint32_t count) noexcept {
  for (; count > 0; --count) {
    if (names.size() < name_prefix_size) return false;
    const std::size_t size = load_big_endian<std::uint16_t>(names.data());
    if (size == 0 || size > std::min(long_name_bytes_max, names.size() - name_prefix_size))
      return false;
    take_name(names);
  }
  return names.empty();
}

std::string_view take_name(std::string_view& names) noexcept {
  const std::string_view name(names.data() + name_prefix_size,
                              load_big_endian<std::uint16_t>(names.data()));
  names.remove_prefix(name_prefix_size + name.size());
  return name;
}

std::string_view take_names(std::string_view& names, std::uint32_t count) noexcept {
  const std::string_view all = names;
  for (; count > 0; --count) take_name(names);
  return all.substr(0, all.size() - names.size());
}

}  // namespace canopy::wire
