// The operations of the public interface on groups' definitions, on the overlay's
// thread.
#include <utility>

#include <canopy/error.hpp>

#include "node/convert/access_text.hpp"
#include "node/convert/values.hpp"
#include "node/overlay.hpp"
#include "node/overlay_refusal.hpp"

namespace canopy::node {

void Overlay::create(const GroupName& group, const CreateOptions& options,
                     const std::shared_ptr<Operation<CreateResult>>& done) {
  const wire::GroupName name = full_name(group);
  if (refuse(done, &name) || !done->commit()) return;
  AccessList access = options.access;
  if (access.manage == Grant{.everybody = false}) access.manage.peers.push_back(to_key(self().id));
  const auto finish = [done](boost::system::error_code error,
                             const scribe::CreateOutcome& outcome) {
    done->complete(error, {outcome.existed, static_cast<GroupMode>(outcome.mode)});
  };
  create_group(name, options, to_wire(access), finish);
  after_input();
}

scribe::StateCompletion Overlay::tells(
    const std::shared_ptr<Operation<GroupDefinition>>& done) const {
  return [done](boost::system::error_code error, const wire::GroupState& state) {
    GroupDefinition group;
    group.name = to_group_name(state.name);
    group.id = to_key(state.group);
    group.mode = static_cast<GroupMode>(state.mode);
    group.created = state.created;
    if (state.access) {
      group.access = to_access_list(*state.access);
      group.access_version = state.access->mark;
    }
    done->complete(error, std::move(group));
  };
}

void Overlay::access(const GroupName& group,
                     const std::shared_ptr<Operation<GroupDefinition>>& done) {
  const wire::GroupName name = full_name(group);
  if (refuse(done, &name)) return;
  peer_.scribe().look(name, tells(done));
  after_input();
}

void Overlay::set_access(const GroupName& group, std::uint64_t version, const AccessList& access,
                         const std::string& secret,
                         const std::shared_ptr<Operation<GroupDefinition>>& done) {
  const wire::GroupName name = full_name(group);
  if (refuse(done, &name) || !done->commit()) return;
  peer_.scribe().set_access(name, version, to_wire(access), token_key(secret),
                            after_rematching(name, after_storing(tells(done))));
  after_input();
}

void Overlay::delete_group(const GroupName& group, const std::string& secret,
                           const std::shared_ptr<Operation<>>& done) {
  const wire::GroupName name = full_name(group);
  if (refuse(done, &name) || !done->commit()) return;
  // The answer to a deletion does not say whether the group had a log to delete as well.
  const auto before = std::make_shared<wire::GroupState>();
  peer_.scribe().look(name, [before](auto, const wire::GroupState& state) { *before = state; });
  const auto finish = after_storing([done](auto error, const auto&) { done->complete(error); });
  peer_.scribe().remove(name, token_key(secret),
                        [before, finish](auto error, const auto&) { finish(error, *before); });
  after_input();
}

}  // namespace canopy::node
