// The anycasts or requests of this node for one group and one set of terms, oldest first.
//
// A search only finds a member, which answers with an invitation. The line then offers messages to
// that member directly, and gives them to another only after the member has refused them or has
// failed. A search that is delayed, rerouted or repeated can therefore not deliver a message twice.
//
// Searches run in rounds, one for each member that takes turns. Between rounds, batches go to the
// known members without a search (known_members.hpp). A member without room calls when it has some,
// and one search at a time looks for new members meanwhile.
//
// A round's search that takes long, as with a distant or failed root, releases its message to the
// known members, and goes on alone. So does any search that a later message would overtake.
//
// Each message has its own search while a peer on the way limits rates, or is of an older release
// and delivers during the search.
//
// A part of Anycasts. Not thread-safe.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "overlay/scribe/common/operations.hpp"
#include "overlay/scribe/request/known_members.hpp"
#include "overlay/scribe/state/group_table.hpp"

namespace canopy::scribe {

// The time that a large message may need on a link with the minimum rate. Sending it again sooner
// would only delay it further.
Duration transfer_time(const Config& config, const Buffer& body);

class AnycastLine {
 public:
  struct Terms {
    Id group;
    bool wants_reply = false;
    Patience patience = Patience::none;
    wire::ProofRef proof = nullptr;
    wire::Peers passed_over = {};
  };

  struct Caller {
    std::uint64_t first = 0;  // the sequence of its first message
    AnycastCompletion done;
    std::uint64_t stream = 0;  // see AnycastTerms
    Duration within{};
  };

  // Consecutive messages of one caller.
  struct Run {
    std::uint64_t first = 0;
    std::uint32_t count = 1;
    Buffer body;
    std::size_t charged = 0;  // bytes of the node's limit
    MonoTime since{};
    MonoTime deadline{};
    std::shared_ptr<const Caller> caller;  // null once it has been removed
    wire::Peers declined_by = {};
    bool in_doubt = false;  // a member that has failed may have taken it
  };

  // None of these may call the line before it returns.
  class Host {
   public:
    virtual void launch(std::uint64_t line, const wire::Anycast& search) = 0;
    virtual void transmit(PeerRef member, wire::Message message) = 0;
    virtual void finish(const Run& run, boost::system::error_code error, PeerRef member) = 0;
    virtual void wake(std::uint64_t line, MonoTime at) = 0;
    virtual std::uint32_t next_turn(const Id& group) = 0;

   protected:
    ~Host() = default;
  };

  AnycastLine(Environment& core, const GroupTable& table, Host& host, std::uint64_t number,
              Terms terms);

  const Terms& terms() const noexcept { return terms_; }
  bool empty() const noexcept { return queue_.empty() && searches_.empty() && flights_.empty(); }
  // Whether it is empty, and what it knows of members is out of date.
  bool is_spent() const;

  void add(Run run);
  // Takes out a request, without finishing it.
  std::optional<Run> remove(std::uint64_t sequence);
  void fail_all(errc error);

  void on(const wire::AnycastReply& reply);
  void on(PeerRef from, const wire::AnycastInvitation& invitation);
  void on(PeerRef from, const wire::AnycastReceipt& receipt);
  void unreachable(PeerRef peer);
  void peer_failed(PeerRef peer);
  void tick();

 private:
  using Member = KnownMembers::Member;

  struct Search {
    Run run;
    wire::AnycastBalance balance = {};
    wire::Peers callers = {};  // passed over
    MonoTime launched{};
    MonoTime due{};  // of the next launch
    Duration pause{};
    bool young = true;            // later messages wait for its result
    bool answered = false;        // since the last launch
    bool lost_one = false;        // so the tree may be under repair
    bool widens = false;          // it looks for members beyond those that would take the message
    errc last_refusal = {};       // reported if the deadline passes
    MonoTime release_at = never;  // then its message goes to a known member
    MonoTime refused_at = never;  // when it first found nobody
  };
  using Searches = std::map<std::uint64_t, Search>;

  // An offer without a receipt.
  struct Flight {
    Run run;
    PeerRef member;
    std::uint32_t backlog_max = 0;
    std::uint64_t series = 0;
    std::optional<std::uint32_t> processed_before = {};
    std::uint64_t first_serial = 0;
    std::uint64_t serial = 0;
    MonoTime late_at{};
    MonoTime due{};
    Duration pause{};
  };
  using Flights = std::map<std::uint64_t, Flight>;

  enum class OwnMember : std::uint8_t { offered, answering, unavailable };

  void dispatch();
  bool dispatch_next(MonoTime now, std::uint32_t share);
  OwnMember offer_to_own_member();
  bool searches_each(MonoTime now) const;
  Run take_front(std::uint32_t count_max);
  void put_back(Run run);
  void renew_streams();
  void finish(const Run& run, boost::system::error_code error, PeerRef member);

  void begin_search(MonoTime now, const wire::Peers& saturated = {});
  bool may_release(const Search& search, MonoTime now);
  void release(Searches::iterator search);
  void launch(Search& search);
  void stop_waiting_for(Search& search);
  Run end_search(Searches::iterator search);
  bool back_off(Search& search, const wire::AnycastReply& reply);
  bool doubts_refusal(const Search& search, MonoTime now) const;
  void found_nobody(Searches::iterator search, bool busy, bool under_repair);

  void offer(Member& member, Run run, std::uint32_t backlog_max);
  void send(Flight& flight);
  Run end_flight(Flights::iterator flight);
  void suspect(PeerRef peer);

  void tick_searches(MonoTime now);
  void postpone_if_queued(Flight& flight);
  void tick_flights(MonoTime now);
  errc timeout_of(const Run& run) const;
  Duration order_wait() const;
  MonoTime spent_at() const;
  void wake(MonoTime at);
  wire::MessageId id_of(std::uint64_t sequence) const;

  Environment& core_;
  const GroupTable& table_;
  Host& host_;
  const std::uint64_t number_;
  const Terms terms_;

  // Each message is in one of these three, by the first sequence of its run.
  std::map<std::uint64_t, Run> queue_;
  Searches searches_;
  Flights flights_;
  std::uint32_t queued_ = 0;  // messages
  KnownMembers members_;

  std::optional<std::uint32_t> turn_;
  std::uint32_t sharers_ = 1;   // searches in a round
  std::uint32_t searched_ = 0;  // in this one
  std::uint32_t young_ = 0;
  std::uint32_t young_max_ = 1;  // grows while messages need their own searches
  std::uint32_t attempts_ = 0;
  std::uint64_t serial_ = 0;
  bool metered_ = false;
  Duration search_time_{};  // of the latest one
  Duration look_pause_;     // after the next search that finds nobody
  MonoTime widen_at_ = MonoTime::min();
  MonoTime look_at_ = MonoTime::min();           // no search starts before
  MonoTime starved_until_ = MonoTime::min();     // messages from before have found no room
  MonoTime fresh_until_;                         // then the next round begins
  MonoTime older_peer_until_ = MonoTime::min();  // a search was taken without an invitation
  MonoTime renew_from_ = MonoTime::min();
  MonoTime added_at_{};
  MonoTime due_ = never;
  std::set<std::uint64_t> released_;  // searches that go on without their messages
  MonoTime released_launch_{};        // of the latest
  bool inconclusive_ = false;         // the latest search says nothing about the known members
};

}  // namespace canopy::scribe
