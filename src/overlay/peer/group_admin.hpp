// The public operations that create, change and delete groups.
// It runs on the overlay's thread, and the constructor's arguments must outlive it.
#pragma once

#include <canopy/access.hpp>

#include "overlay/delivery/parts.hpp"
#include "overlay/durable/client.hpp"
#include "overlay/peer/names/confirmer.hpp"
#include "overlay/peer/offline_hold.hpp"
#include "overlay/scribe/common/access.hpp"

namespace canopy::node {

class GroupAdmin {
 public:
  GroupAdmin(const OperationContext& node, delivery::Parts& interest, durable::Client& logs,
             OfflineHold& offline, peer::Confirmer& confirmer)
      : node_(node), interest_(interest), logs_(logs), offline_(offline), confirmer_(confirmer) {}

  void create(const GroupName& group, GroupMode mode, const std::shared_ptr<Promise<>>& done);
  void create(const GroupName& group, const CreateOptions& options,
              const std::shared_ptr<Promise<CreateResult>>& done);
  void access(const GroupName& group, const std::shared_ptr<Promise<GroupDefinition>>& done);
  // As access(), for checking a client's rights. It leaves the definition empty if this peer knows
  // without the root that everybody may join and publish.
  void restrictions(const GroupName& group, const std::shared_ptr<Promise<GroupDefinition>>& done);
  void set_access(const GroupName& group, std::uint64_t version, const AccessList& access,
                  const std::string& secret, const std::shared_ptr<Promise<GroupDefinition>>& done);
  void delete_group(const GroupName& group, const std::string& secret,
                    const std::shared_ptr<Promise<>>& done);

  // Makes `peer` a further manager of the groups that are created here without a manager. Only the
  // first three such peers are kept.
  void add_default_manager(const Key& peer);

 private:
  // Calls `task` with the group's full name once this peer is current, or else fails `done`.
  template <class Done, class Task>
  void when_current(const GroupName& group, const Done& done, Task task);
  void begin_deletion(const wire::GroupName& name, const std::string& secret,
                      const std::shared_ptr<Promise<>>& done);

  // Wraps the completion of a change to a group, so that publishers know of the change before the
  // caller does. An offline node cannot confirm a change (offline_hold.hpp).
  template <class Done>
  auto after_announcing(const wire::GroupName& name, const wire::AccessRef& access, Done done) {
    return [this, name, restricted = scribe::restricts_joining(access), done](
               boost::system::error_code error, const auto&... results) {
      if (error && error != errc::unconfirmed) return done(error, results...);
      if (offline_.is_offline()) error = errc::unconfirmed;
      interest_.group_changed(name, restricted,
                              [done, error, results...] { done(error, results...); });
    };
  }
  // Wraps the completion of a change, so that a durable group's gateway learns of it first.
  scribe::StateCompletion after_storing(const scribe::StateCompletion& done);
  // Wraps the completion of a change, so that it succeeds only once every daemon has the change.
  enum class Effect : std::uint8_t { sets_list, deletes };
  scribe::StateCompletion after_confirming(const wire::GroupName& name, Effect effect,
                                           const scribe::StateCompletion& done);
  using HasChange = std::function<bool(const wire::GroupState&)>;
  void confirm_change(const wire::GroupName& name, const HasChange& has_change,
                      const peer::Confirmer::Done& done);

  // These are the steps of a create, in their order.
  using OnCreated = std::function<void(boost::system::error_code, CreateResult)>;
  void check_and_create(const wire::GroupName& name, const CreateOptions& options,
                        const std::shared_ptr<Promise<CreateResult>>& done);
  void begin_create(const wire::GroupName& name, const CreateOptions& options,
                    const wire::AccessRef& access, const OnCreated& done);
  void create_group(const wire::GroupName& name, const CreateOptions& options,
                    const wire::AccessRef& access, const scribe::CreateCompletion& done);
  void compare_settings(const wire::GroupName& name, const CreateOptions& options,
                        const CreateResult& created, const OnCreated& done);
  void finish_create(const wire::GroupName& name, const CreateOptions& options,
                     const CreateResult& result, const OnCreated& done);
  // Returns a completion that converts the group's state to its public definition.
  scribe::StateCompletion tells(const std::shared_ptr<Promise<GroupDefinition>>& done) const;

  const OperationContext& node_;
  delivery::Parts& interest_;
  durable::Client& logs_;
  OfflineHold& offline_;
  peer::Confirmer& confirmer_;
  std::vector<Key> default_managers_;
};

}  // namespace canopy::node
