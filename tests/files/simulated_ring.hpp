// Groups in virtual time, with random delays and losses, for the jobs of file distribution.
// A publisher's uplink carries 100 kB/s, and its messages keep their order.
#pragma once

#include <algorithm>

#include "files/memory_disk.hpp"

namespace canopy::files {

struct SimulatedRing {
  explicit SimulatedRing(std::uint64_t seed) : random(seed) {}

  void after(Duration delay, Env::Task task) { tasks.emplace(now + delay, std::move(task)); }
  Duration latency() { return random.jittered(one_way, 0.9); }

  bool run_until(const std::function<bool()>& done, Duration limit = std::chrono::minutes(3)) {
    for (const MonoTime end = now + limit; !done() && !tasks.empty() && now < end;) {
      const auto next = tasks.extract(tasks.begin());
      now = next.key();
      next.mapped()();
    }
    return done();
  }
  void run_for(Duration span) {
    run_until([] { return false; }, span);
  }

  std::vector<Interest> members_of(const std::string& group) const {
    std::vector<Interest> found;
    for (const auto& [id, interest] : members)
      if (interest.group == group) found.push_back(interest);
    return found;
  }

  Random random;
  double loss = 0;
  Duration one_way = std::chrono::milliseconds(5);
  Duration backlog{};  // of an overloaded ring: from a publish's acknowledgement to its delivery
  Duration request_time_max = Duration::max();
  MonoTime now{std::chrono::hours(1)};
  MonoTime rootless_until{};  // Announcements fail before this time.
  std::multimap<MonoTime, Env::Task> tasks;
  std::map<std::uint64_t, Interest> members;
  std::map<std::string, Buffer> last;
  Restriction restriction;
};

// Destroying it is like killing the process.
class SimulatedProcess final : public Env {
 public:
  SimulatedProcess(SimulatedRing& ring, const std::string& host)
      : Env({"g", "c", host, Id::hash_of(host), 4096}), ring_(ring) {
    post([this] { tick(); });
  }

  MonoTime now() const override { return ring_.now; }
  WallTime wall_time() const override {
    return WallTime(
        std::chrono::duration_cast<WallClock::duration>(now().time_since_epoch() + skew));
  }
  std::string random_bytes(std::size_t count) override { return noise(ring_.random, count); }
  void post(Task task) override { later({}, task); }
  void offload(Task work, Done done) override {
    later(std::chrono::milliseconds(30), [work, done] { done(attempt(work)); });
  }
  // Jobs overtake each other, and so do their completions.
  void parallel(Task work, Done done) override {
    later(Duration(ring_.random.below(2000)), [=, this] {
      later(Duration(ring_.random.below(2000)), [done, problem = attempt(work)] { done(problem); });
    });
  }
  std::size_t threads() const override { return 2; }

  Task join(const Interest& interest, Done on_state) override {
    const std::uint64_t id = ring_.random.next();
    ring_.members[id] = {};
    later(2 * ring_.latency(), [=, this] {
      if (!ring_.members.contains(id)) return;
      ring_.members[id] = interest;
      on_state({});
      if (interest.last) interest.on_message(ring_.last[interest.group], nullptr);
    });
    return [&ring = ring_, id] { ring.members.erase(id); };
  }

  void publish(const std::string& group, Buffer payload, Done done) override {
    CANOPY_ASSERT(payload.size() <= here.payload_bytes_max);
    MonoTime& free_at = free_at_[group];
    free_at = std::max(free_at, now()) + Duration(10 * payload.size());
    later(free_at - now() + ring_.one_way, [=, this] {
      if (ring_.random.chance(ring_.loss) || (group == here.group && now() < ring_.rootless_until))
        return done({errc::lost_root, "lost"});
      ring_.last[group] = payload;
      const auto deliver = [&ring = ring_, group, payload] {
        for (const Interest& member : ring.members_of(group))
          if (member.last || !ring.random.chance(ring.loss)) member.on_message(payload, nullptr);
      };
      ring_.backlog == Duration::zero() ? deliver() : ring_.after(ring_.backlog, deliver);
      done({});
    });
  }

  void request(const std::string& group, Buffer payload, bool to_all, OnReplies done) override {
    CANOPY_ASSERT(payload.size() <= here.payload_bytes_max);
    const auto round = std::make_shared<Round>(Round{std::move(payload), to_all, done, now()});
    later(ring_.latency(), [=, this] {
      round->members = ring_.members_of(group);
      ask_next(round);
    });
  }
  void ask_restriction(OnRestriction done) override {
    later(2 * ring_.latency(), [=, this] { done({}, ring_.restriction); });
  }

  // Every group exists here.
  void create(const std::string& /*group*/, Done done) override {
    post([done] { done({errc::unsupported}); });
  }
  void remove(const std::string& group, Done done) override { create(group, done); }

  std::unique_ptr<Job> job;
  Duration skew{};
  // Set when the job ends, which destroys it.
  std::optional<Problem> outcome;
  std::vector<FileTransfer> result;

 private:
  struct Round {
    Buffer payload;
    bool to_all;
    OnReplies done;
    MonoTime sent_at;
    std::vector<Interest> members = {};
    std::size_t asked = 0;
    std::size_t answered = 0;
    std::vector<Buffer> replies = {};
  };

  // A member that is killed while it has the request counts as declining it.
  void ask_next(const std::shared_ptr<Round>& round) {
    if (round->asked == round->members.size() || !(round->to_all || round->replies.empty()))
      return later(ring_.latency(), [=, this] {
        if (now() - round->sent_at > ring_.request_time_max)
          return round->done({errc::timed_out}, {});
        round->done({round->replies.empty() ? errc::no_member : errc{}}, round->replies);
      });
    const std::size_t number = round->asked++;
    const Respond respond = lifetime_.guard([=, this](const std::optional<Buffer>& reply) {
      CANOPY_ASSERT(!reply || reply->size() <= here.payload_bytes_max);
      if (round->answered != number) return;
      ++round->answered;
      if (reply && !ring_.random.chance(ring_.loss)) round->replies.push_back(*reply);
      post([=, this] { ask_next(round); });
    });
    if (!round->members[number].on_message(round->payload, respond)) return respond(std::nullopt);
    if (round->answered == number)
      later(std::chrono::seconds(2), [respond] { respond(std::nullopt); });
  }

  void later(Duration delay, const Task& task) { ring_.after(delay, lifetime_.guard(task)); }
  void tick() {
    if (!job) return;
    job->tick();
    outcome = job->outcome();
    if (!outcome) return later(Job::tick_interval, [this] { tick(); });
    result = job->transfers();
    job.reset();
  }

  SimulatedRing& ring_;
  std::map<std::string, MonoTime> free_at_;
  Lifetime lifetime_;
};

}  // namespace canopy::files
