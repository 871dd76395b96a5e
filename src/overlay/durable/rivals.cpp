#include "overlay/durable/rivals.hpp"

#include <fmt/format.h>

#include "base/mix.hpp"
#include "base/text.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/wire/durable_messages.hpp"

namespace canopy::durable {

bool is_rival(const wire::GroupState& stored, const wire::GroupState& current) {
  if (stored.first_store == 0 || current.first_store == 0 ||
      stored.first_store == current.first_store)
    return false;
  // A deleted group still names its store. Once it is created again, only the times can tell.
  return current.life <= stored.life + 1 ||
         (current.log_created_ms != 0 && stored.log_created_ms > current.log_created_ms);
}

wire::GroupState set_aside_definition(const wire::GroupState& stored) {
  const std::uint64_t hash = mix64(stored.group.high64() ^ stored.first_store ^
                                   mix64(stored.log_created_ms + stored.life));
  const std::string suffix = fmt::format("-split-{:08x}", static_cast<std::uint32_t>(hash));
  wire::GroupState state = stored;
  std::string& name = state.name.name;
  while (!name.empty() && !is_valid_name(name + suffix)) name.pop_back();
  name += suffix;
  state.group = scribe::group_id(state.name, Id::bits);
  state.log_removed = {};
  Subjects subjects;
  subjects.set_former_name(stored.name.name);
  subjects.set_had_patterns(!stored.subjects.empty());
  state.subjects = to_buffer(subjects);
  return state;
}

std::string former_name(const wire::GroupState& state) {
  Subjects subjects;
  if (state.deleted() || !parse(state.subjects.view(), subjects)) return {};
  return is_valid_name(subjects.former_name()) ? subjects.former_name() : std::string();
}

std::string set_aside_text(const wire::GroupState& state) {
  return fmt::format(
      "the durable group '{}' was created twice, as in a split ring: its readers do not get the "
      "messages of the second log, which gateway '{}' keeps as the group '{}'",
      former_name(state), state.first_gateway, state.name.name);
}

std::string set_aside_remedy(const wire::GroupState& state) {
  return fmt::format(
      "Read them with `canopy join {0} --from earliest --until-end`, and publish again what you "
      "need. Then run `canopy delete {0}` on '{1}'.",
      state.name.name, state.created_by.empty() ? state.first_gateway : state.created_by);
}

}  // namespace canopy::durable
