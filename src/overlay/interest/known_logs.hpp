// The durable groups that this peer has heard of, remembered beyond the interest table.
//
// The table forgets the entries of peers that are cut off or dead. A publisher would then pass a
// log by, and report success as soon as a live subscriber had the message. So this class keeps the
// log's name and subjects in the index until a root says that the group was deleted or redefined. A
// root that has merely never heard of it says nothing.
//
// A log is also forgotten once nothing has confirmed it for as long as roots remember a deletion.
#pragma once

#include <list>
#include <map>
#include <set>

#include "overlay/interest/host.hpp"
#include "overlay/interest/index.hpp"

namespace canopy::interest {

class KnownLogs {
 public:
  // Above `logs_max`, the log that was confirmed longest ago is forgotten.
  KnownLogs(const Host& host, Index& index, std::size_t logs_max = 100'000)
      : host_(host), index_(index), logs_max_(logs_max) {}
  ~KnownLogs();
  KnownLogs(const KnownLogs&) = delete;
  KnownLogs& operator=(const KnownLogs&) = delete;

  bool contains(const Id& group) const { return logs_.contains(group); }
  // The group is durable.
  void confirm(const Id& group, const wire::GroupName& name);
  // The group was deleted, or has another mode.
  void forget(const Id& group);
  // The table is about to remove this subject of a log from the index.
  void keep_subject(const Entry& entry);
  void tick();

  std::uint64_t evicted() const noexcept { return evicted_; }

 private:
  struct Log {
    wire::GroupName name;
    MonoTime expires = {};
    std::list<Entry> subjects = {};  // in the index, in place of the table's
  };

  static bool has_substitute(const Entry& entry);
  void drop_subjects(Log& log, const std::function<bool(const Entry&)>& is_obsolete);
  void check(const Id& group);
  void on_definition(const Id& group, boost::system::error_code error,
                     const wire::GroupState& state);

  const Host& host_;
  Index& index_;
  const std::size_t logs_max_;
  std::map<Id, Log> logs_;
  std::set<std::pair<MonoTime, Id>> expiries_;
  std::set<std::pair<MonoTime, Id>> checks_due_;
  std::size_t checks_running_ = 0;
  std::uint64_t evicted_ = 0;
};

}  // namespace canopy::interest
