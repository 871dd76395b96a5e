#include "overlay/scribe/common/group_name.hpp"

namespace canopy::scribe {

namespace {
constexpr std::size_t part_max = 255;  // as the codec carries it
constexpr std::string_view internal_creator = "$canopy-internal";
constexpr std::string_view filter_prefix = "filter:";
}  // namespace

Id group_id(const wire::GroupName& name, unsigned id_bits) {
  return Id::hash_of(name.name + name.creator, id_bits);
}

bool valid_name(const wire::GroupName& name) noexcept {
  return !name.name.empty() && name.name.size() <= part_max && name.creator.size() <= part_max;
}

bool names(const wire::GroupName& name, const Id& group, unsigned id_bits) {
  return valid_name(name) && group_id(name, id_bits) == group;
}

wire::GroupName internal_group(const std::string& name) {
  return {name, std::string(internal_creator)};
}

bool is_internal(const wire::GroupName& name) noexcept { return name.creator == internal_creator; }

wire::GroupName filter_group(const wire::GroupName& pattern) {
  const Id hash = Id::hash_of(pattern.creator + '\n' + pattern.name, Id::bits);
  return internal_group(std::string(filter_prefix) + hash.to_hex());
}

bool is_filter_group(const wire::GroupName& name) noexcept {
  return is_internal(name) && name.name.starts_with(filter_prefix);
}

}  // namespace canopy::scribe
