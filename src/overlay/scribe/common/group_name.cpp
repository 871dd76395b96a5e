#include "overlay/scribe/common/group_name.hpp"

namespace canopy::scribe {

namespace {
constexpr std::size_t part_max = 255;  // as the codec carries it
constexpr std::string_view internal_creator = "$canopy-internal";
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

}  // namespace canopy::scribe
