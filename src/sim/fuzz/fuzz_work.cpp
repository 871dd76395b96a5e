#include "sim/fuzz/fuzz_work.hpp"

#include <array>
#include <deque>
#include <map>

#include <fmt/format.h>

#include "overlay/scribe/common/group_name.hpp"
#include "overlay/wire/batch.hpp"
#include "sim/engine/simulation.hpp"
#include "sim/topology/plane.hpp"

namespace canopy::sim {
namespace {

using namespace std::chrono_literals;

class SharedWorkRun final : public Observer {
 public:
  SharedWorkRun(const FuzzOptions& options, FuzzOutcome& outcome)
      : outcome_(outcome),
        random_(options.seed ^ 0x776f726b),
        fault_(static_cast<Fault>(options.seed % fault_names.size())) {
    const auto nodes = static_cast<NodeIndex>(4 + random_.below(12));
    const double extent = random_.chance(0.5) ? 20 : 200;
    for (NodeIndex node = 0; node < nodes; ++node)
      plane_.attach({random_.unit() * extent, random_.unit() * extent});
    SimulationConfig config;
    config.seed = options.seed;
    config.encode = options.encode;
    config.refusals = random_.chance(0.5);
    config.overlay.pastry.b = 1;
    config.overlay.pastry.leaf_set_size = 8;
    if (fault_ == Fault::rate_limit) config.overlay.scribe.publish_messages_max = 40;
    simulation_ = std::make_unique<Simulation>(config, plane_);
    simulation_->observe(*this);
    for (NodeIndex node = 0; node < nodes; ++node) {
      const std::string name = fmt::format("worker-{}@{}", node, options.seed);
      simulation_->add_node(name, Id::hash_of(name));
      node == 0 ? simulation_->found(node) : simulation_->join(node, {0});
      simulation_->run_for(500ms);
    }
  }

  void run() {
    simulation_->run_for(5s);
    for (std::uint64_t i = random_.below(5); i < 5; ++i) add_worker();
    for (std::uint64_t i = random_.below(4); i < 4; ++i) senders_.push_back(any_node());
    simulation_->run_for(3s);
    work_for(1s, true);
    strike();
    work_for(3s, true);
    if (simulation_->state(victim_) == NodeState::hung) simulation_->resume(victim_);
    simulation_->network().set_faults({});
    for (const MonoTime end = simulation_->now() + patience + 1s;
         open_ != 0 && simulation_->now() < end;)
      work_for(100ms, false);
    work_for(2s, false);
    judge();
  }

 private:
  enum class Fault { none, rate_limit, turnover, delays, losses, crash, hang, departure };
  static constexpr std::array fault_names{
      "no failure",    "a rate limit",   "workers that come and go", "delayed messages",
      "lost messages", "a crashed peer", "a stopped peer",           "a peer that leaves"};
  static constexpr Duration step = 10ms;
  static constexpr Duration patience = 90s;
  static constexpr Duration idle_max = 1500ms;
  static constexpr std::size_t open_max = 150;

  struct Worker {
    std::uint32_t capacity = 1;
    double speed = 1;  // the chance to finish each of its messages in a step
    bool joined = true;
    std::uint32_t unread = 0;
    std::deque<wire::MessageId> requests = {};
    std::array<Duration, 2> idle = {};                // while anycasts, or requests, waited
    std::map<Id, std::uint64_t> latest_request = {};  // by sender
  };

  struct Job {
    NodeIndex sender = 0;
    bool wants_reply = false;
    bool waits = true;
    bool ended = false;
    std::vector<NodeIndex> takers = {};
  };

  bool is_calm() const { return fault_ <= Fault::turnover; }
  bool runs(NodeIndex node) const {
    return simulation_->state(node) == NodeState::running && node != gone_;
  }
  NodeIndex any_node() { return static_cast<NodeIndex>(random_.below(simulation_->size())); }
  scribe::Scribe& scribe_of(NodeIndex node) { return simulation_->peer(node).scribe(); }

  void find(const std::string& finding) {
    if (outcome_.findings.size() >= 10) return;
    outcome_.findings.push_back(fmt::format(
        "shared work with {}: {}", fault_names.at(static_cast<std::size_t>(fault_)), finding));
  }

  void add_worker() {
    const NodeIndex node = any_node();
    const auto capacity =
        static_cast<std::uint32_t>(random_.chance(0.5) ? 1 : 1 + random_.below(40));
    if (workers_.try_emplace(node, Worker{capacity, 0.1 + random_.unit()}).second)
      scribe_of(node).join(name_, [](boost::system::error_code) {});
  }

  // One worker always stays.
  void replace_worker() {
    const auto worker = workers_.find(any_node());
    if (worker == workers_.end()) return add_worker();
    const auto is_joined = [](const auto& entry) { return entry.second.joined; };
    if (std::ranges::count_if(workers_, is_joined) > 1 &&
        std::exchange(worker->second.joined, false))
      scribe_of(worker->first).leave(group_);
  }

  void strike() {
    victim_ = random_.chance(0.7) ? workers_.begin()->first : any_node();
    if (fault_ == Fault::delays) simulation_->network().set_faults({.tail = 0.02});
    if (fault_ == Fault::losses) simulation_->network().set_faults({.loss = 0.03});
    if (fault_ == Fault::crash) simulation_->crash(gone_ = victim_);
    if (fault_ == Fault::hang) simulation_->hang(victim_);
    if (fault_ == Fault::departure) simulation_->depart(gone_ = victim_);
  }

  void work_for(Duration span, bool sending) {
    for (const MonoTime end = simulation_->now() + span; simulation_->now() < end;
         simulation_->run_for(step)) {
      for (auto& [node, worker] : workers_) {
        if (runs(node)) work(node, worker);
      }
      if (!sending) continue;
      if (fault_ == Fault::turnover && random_.chance(0.02)) replace_worker();
      for (const NodeIndex sender : senders_) {
        if (!runs(sender) || open_ >= open_max || !random_.chance(0.05)) continue;
        const auto count = static_cast<std::uint32_t>(1 + random_.below(30));
        random_.chance(0.5) ? send_anycasts(sender, count) : send_requests(sender, count);
      }
    }
  }

  void work(NodeIndex node, Worker& worker) {
    for (const bool wants_reply : {false, true}) {
      const bool idle = worker.joined && untaken_.at(wants_reply) != 0 &&
                        (wants_reply ? worker.requests.empty() : worker.unread == 0);
      Duration& time = worker.idle.at(wants_reply);
      time = idle ? time + step : Duration::zero();
      if (time == idle_max && is_calm() && fault_ != Fault::rate_limit)
        find(fmt::format("node {} stayed idle while messages waited", node));
    }
    if (!random_.chance(worker.speed)) return;
    worker.unread -= std::min(worker.unread, 1 + worker.capacity / 4);
    for (std::uint32_t i = 0; i <= worker.capacity / 4 && !worker.requests.empty(); ++i) {
      scribe_of(node).reply(worker.requests.front(), 0, {}, [](boost::system::error_code) {});
      worker.requests.pop_front();
    }
    scribe_of(node).resume_anycasts(group_);
  }

  // The payload is the job's number.
  wire::Batch new_jobs(const Job& job, std::uint32_t count) {
    wire::BatchWriter writer;
    for (std::uint32_t i = 0; i < count; ++i) {
      std::string payload(sizeof(std::uint32_t), '\0');
      wire::store_big_endian(payload.data(), static_cast<std::uint32_t>(jobs_.size()));
      writer.append({}, payload, *wire::encoded_size({}, payload, payload.size()));
      jobs_.push_back(job);
    }
    open_ += count;
    if (job.waits) untaken_.at(job.wants_reply) += count;
    return writer.finish();
  }

  void send_anycasts(NodeIndex sender, std::uint32_t count) {
    const std::size_t first = jobs_.size();
    const bool waits = random_.chance(0.8);
    scribe_of(sender).anycast(
        name_, new_jobs({sender, false, waits}, count).body,
        [this, first](const scribe::AnycastOutcome& outcome) {
          for (std::uint32_t i = 0; i < outcome.count; ++i)
            ended(first + outcome.offset + i, outcome.error, outcome.member);
        },
        {patience, waits ? scribe::Patience::until_deadline : scribe::Patience::none, nullptr,
         count});
  }

  void send_requests(NodeIndex sender, std::uint32_t count) {
    for (std::uint32_t i = 0; i < count; ++i) {
      const std::size_t number = jobs_.size();
      const wire::MessageId id = scribe_of(sender).request(
          name_, new_jobs({sender, true}, 1).body,
          {.within = patience, .patience = scribe::Patience::until_deadline},
          [this, number](const scribe::RequestOutcome& outcome) {
            ended(number, outcome.error, outcome.error ? PeerRef{} : outcome.replies.at(0).from);
          });
      if (!random_.chance(0.03)) continue;
      scribe_of(sender).cancel_request(id);
      ended(number, errc::cancelled, {});
    }
  }

  void ended(std::size_t number, boost::system::error_code error, PeerRef member) {
    Job& job = jobs_.at(number);
    if (std::exchange(job.ended, true)) return find(fmt::format("job {} ended twice", number));
    --open_;
    if (job.waits && job.takers.empty()) --untaken_.at(job.wants_reply);
    if (!error) {
      ++outcome_.anycasts_taken;
      if (std::ranges::count(job.takers, simulation_->node_of(member)) == 0)
        find(fmt::format("job {} was acknowledged by a worker that does not have it", number));
    } else if (is_calm() && error != errc::cancelled &&
               (job.waits || error != errc::no_member || !job.takers.empty())) {
      find(fmt::format("job {} failed: {}", number, error.message()));
    }
  }

  scribe::AnycastRoom anycast_room(NodeIndex node, bool wants_reply) override {
    const Worker& worker = workers_.at(node);
    if (wants_reply) return {worker.capacity - static_cast<std::uint32_t>(worker.requests.size())};
    return {worker.capacity - worker.unread, worker.unread, worker.unread};
  }

  bool anycast(NodeIndex node, const wire::Anycast& message) override {
    if (anycast_room(node, message.wants_reply).messages == 0) return false;
    const auto number =
        wire::load_big_endian<std::uint32_t>(wire::plain_payload(message.body.view())->data());
    Job& job = jobs_.at(number);
    if (std::ranges::count(job.takers, node) != 0)
      find(fmt::format("node {} took job {} twice", node, number));
    if (job.waits && job.takers.empty() && !job.ended) --untaken_.at(job.wants_reply);
    job.takers.push_back(node);
    Worker& worker = workers_.at(node);
    worker.idle.at(message.wants_reply) = Duration::zero();
    if (!message.wants_reply) {
      ++worker.unread;
      return true;
    }
    worker.requests.push_back(message.id);
    if (job.ended) return true;  // cancelled
    const std::uint64_t before =
        std::exchange(worker.latest_request[message.id.publisher], message.id.sequence);
    if (fault_ == Fault::none && workers_.size() == 1 && message.id.sequence < before)
      find(fmt::format("job {} was overtaken by a later request", number));
    return true;
  }

  void judge() {
    bool moved = false;
    for (NodeIndex node = 0; node < simulation_->size(); ++node) {
      if (!runs(node)) continue;
      moved |= simulation_->peer(node).pastry().counters().evictions != 0 ||
               scribe_of(node).counters().requests_moved != 0;
    }
    for (std::size_t number = 0; number < jobs_.size(); ++number) {
      const Job& job = jobs_[number];
      if (!job.ended && job.sender != gone_) find(fmt::format("job {} never ended", number));
      if (job.takers.size() > 1 && (is_calm() || (!moved && gone_ == no_node)))
        find(fmt::format("job {} was taken by two workers", number));
    }
  }

  FuzzOutcome& outcome_;
  Random random_;
  const Fault fault_;
  const wire::GroupName name_{"jobs", "work"};
  const Id group_ = scribe::group_id(name_, Id::bits);
  Plane plane_;
  std::map<NodeIndex, Worker> workers_;
  std::vector<NodeIndex> senders_;
  std::vector<Job> jobs_;
  std::size_t open_ = 0;
  std::array<std::size_t, 2> untaken_ = {};  // anycasts and requests that wait
  std::unique_ptr<Simulation> simulation_;
  NodeIndex victim_ = 0;
  NodeIndex gone_ = no_node;
};

}  // namespace

void run_shared_work(const FuzzOptions& options, FuzzOutcome& outcome) {
  SharedWorkRun(options, outcome).run();
}

}  // namespace canopy::sim
