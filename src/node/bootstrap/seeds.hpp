// When to dial which seed: all in parallel (within a bound), again after a
// growing, jittered pause. Peers known from an earlier life are seeds, too, but
// that they are of another cluster now means nothing.
//
// A state machine without I/O: the owner dials what due() names and tells what
// came of it. One thread.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/id.hpp"
#include "base/random.hpp"
#include "base/time.hpp"
#include "base/uuid.hpp"

namespace canopy::node {

// The state of the seeds while none of them belongs to a cluster.
struct SeedSurvey {
  std::size_t joining = 0;  // distinct other peers that answer
  std::size_t missing = 0;
  bool includes_self = false;
  bool all_tried = false;
  MonoTime oldest_answer = never;  // of the joining ones
  bool has_incompatible = false;
};

class Seeds {
 public:
  struct Config {
    Duration pause_min = std::chrono::milliseconds(200);
    Duration pause_max = std::chrono::seconds(10);
    std::size_t dials_max = 8;  // at a time
  };

  Seeds(const std::vector<std::string>& addresses, const Config& config, Random random);

  // More of them, from an earlier life.
  void remember(const std::vector<std::string>& addresses);
  bool is_remembered(std::string_view address) const noexcept;

  // Replaces a given host name, or its previous addresses, with these addresses.
  void resolved(const std::string& name, const std::vector<std::string>& addresses);
  // The seed as the user gave it.
  std::string name_of(const std::string& address) const;

  // The seeds to dial now; they count as being dialled from here on.
  std::vector<std::string> due(MonoTime now);

  // Any of them but those that lead back here or are being dialled, to be dialled now
  // although all may be well; nothing if there is none. Remembered ones only where no
  // other is: they were of this ring, and a seed may lead to another.
  std::optional<std::string> one_again();

  // When due() may have something without anything else happening.
  MonoTime next() const noexcept;

  // The dial came to nothing, or a connected seed went away: the pause until
  // the next try.
  Duration failed(std::string_view address, MonoTime now);

  // The dial led to a peer of another cluster, which a later one need not.
  Duration refused(std::string_view address, MonoTime now);

  // The dial led to a peer of another protocol version, which may well belong to this cluster.
  Duration has_other_version(std::string_view address, MonoTime now);
  bool any_has_other_version() const;

  // A peer is there, but one side does not accept the other's certificate.
  Duration distrusted(std::string_view address, MonoTime now);

  void connected(std::string_view address);

  // The peer there belongs to this cluster, but no link was made. It is dialled again.
  void offers(std::string_view address, const Uuid& cluster, MonoTime now);
  // The distinct clusters in the seeds' latest answers.
  std::vector<Uuid> offered() const;

  // Whether these addresses and this node itself are a majority of the given seeds.
  bool are_majority(const std::vector<std::string>& addresses) const;
  // The size of a majority of the given seeds, or 0 if this node is none of them.
  std::size_t majority_with_self() const;
  // Whether the latest dials of the given seeds were refused or distrusted.
  bool any_rejects() const;
  bool all_reject() const;

  // The peer there answers, but has no cluster either. It is dialled again after a pause.
  void joining(std::string_view address, const Id& peer, MonoTime now);
  SeedSurvey survey() const;

  // Ends all pauses at this time at the latest.
  void hurry(MonoTime deadline);

  // False if the same text was logged for this seed in the last 30 seconds.
  bool should_log(std::string_view address, std::string_view text, MonoTime now);

  // It leads back to this node: never dialled again.
  void is_self(std::string_view address);

  bool empty() const noexcept { return seeds_.empty(); }
  bool only_self() const noexcept;
  bool all_tried() const noexcept;

  // The last answer of each that was given was a refusal, but for those that lead back
  // here, and none that is remembered answers.
  bool all_refuse() const noexcept;

 private:
  enum class State { waiting, dialling, connected, self };
  struct Seed {
    std::string address;
    State state = State::waiting;
    MonoTime next{};  // while waiting
    unsigned failures = 0;
    bool tried = false;
    bool refuses = false;            // said so at the last dial
    bool has_other_version = false;  // is why it refuses
    bool distrusts = false;
    std::optional<Uuid> offer;
    bool remembered = false;
    std::string name;           // as given; the addresses of a host name share it
    std::optional<Id> joining;  // the peer that answered the last dial, without a cluster
    MonoTime answered{};
    std::string logged;
    MonoTime logged_at{};

    bool answers() const { return joining || state == State::self; }
    bool rejects() const { return !remembered && state != State::self && (refuses || distrusts); }
  };
  struct Tally {
    std::size_t matching = 0;
    std::size_t others = 0;
  };
  template <class Matches>
  Tally tally(Matches matches) const;
  void add(const std::string& address, bool remembered);
  std::size_t dialling() const noexcept;
  Seed* find(std::string_view address);
  const Seed* find(std::string_view address) const;

  Config config_;
  Random random_;
  std::vector<Seed> seeds_;
};

}  // namespace canopy::node
