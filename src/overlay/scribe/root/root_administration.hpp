// Creates, changes and deletes groups at their root, after checking the requester's rights. A
// deleted group leaves a tombstone, so that an old replica cannot bring it back. Not thread-safe.
#pragma once

#include "overlay/scribe/root/roots.hpp"

namespace canopy::scribe {

class RootAdministration {
 public:
  RootAdministration(Environment& core, GroupTable& table, Roots& roots, RootStates& states,
                     Keeping& keeping)
      : core_(core), table_(table), roots_(roots), states_(states), keeping_(keeping) {}

  struct Created {
    boost::system::error_code error;
    bool existed = false;  // An earlier request had created the group.
    wire::GroupMode mode = wire::GroupMode::best_effort;
  };
  // Founds a group that a search has found unknown, or confirms it as created.
  Created create(const wire::GroupCreate& create);
  // These two fail with the error of refusal(). set_access() also fails if the new list is too
  // long, or if the present one is not the expected one.
  boost::system::error_code set_access(const wire::GroupChange& change);
  boost::system::error_code remove(const wire::GroupChange& change);
  // Returns the group's state, unless this node has none or the group is deleted.
  std::optional<wire::GroupState> known(const Id& id) const;
  // Returns no_such_group, name_conflict or denied if the requester cannot change the group. Only a
  // created group can be changed.
  boost::system::error_code refusal(const wire::GroupChange& change) const;

 private:
  boost::system::error_code may_change(const wire::GroupChange& change) const;
  boost::system::error_code change_mode(RootRecord& record, wire::GroupMode mode);
  wire::AccessRef new_list(const wire::AccessRef& before, const wire::AccessRef& wished);

  Environment& core_;
  GroupTable& table_;
  Roots& roots_;
  RootStates& states_;
  Keeping& keeping_;
  std::uint64_t last_mark_ =
      0;  // It counts the access lists made here, so that their marks differ.
};

}  // namespace canopy::scribe
