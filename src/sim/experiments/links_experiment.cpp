#include "sim/experiments/links_experiment.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "overlay/scribe/common/group_name.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/split.hpp"
#include "sim/engine/simulation.hpp"
#include "sim/experiments/protocol_trees.hpp"
#include "sim/topology/plane.hpp"

namespace canopy::sim {
namespace {

using namespace std::chrono_literals;

constexpr NodeIndex stream_publisher = 0;
constexpr std::size_t unacknowledged_bytes_max = std::size_t{4} << 20;
constexpr Duration stream_silence_max = 30s;

class LinksRun final : public Observer {
 public:
  LinksRun(const LinksOptions& options, const Progress& progress)
      : options_(options),
        progress_(progress),
        rate_(static_cast<std::uint64_t>(options.rate_mbit * 1e6 / 8)),
        readers_(options.members + 1) {
    Random random(~options.seed);
    for (std::size_t node = 0; node < readers_.size(); ++node)
      plane_.attach({random.unit() * 100, random.unit() * 100});
    SimulationConfig config;
    config.seed = options.seed;
    simulation_ = std::make_unique<Simulation>(config, plane_);
    simulation_->observe(*this);
  }

  LinksResult run() {
    build_group();
    limit_links();
    stream();
    return measure();
  }

 private:
  struct Reader {
    std::uint64_t received = 0;
    std::map<Id, std::uint64_t> next_ids;  // by publisher
    MonoTime delivered_at{};
    bool faulty = false;
  };

  std::uint32_t zone_of(NodeIndex node) const { return node % options_.zones; }
  bool is_reader(NodeIndex node) const {
    return node != stream_publisher && !simulation_->stopped(node);
  }
  bool is_root(NodeIndex node) const {
    return simulation_->peer(node).pastry().is_root(scribe::group_id(name_, Id::bits));
  }

  void build_group() {
    for (NodeIndex node = 0; node < readers_.size(); ++node) {
      progress_("building the ring",
                static_cast<double>(node) / static_cast<double>(readers_.size()));
      const std::string name = fmt::format("node-{}@{}", node, options_.seed);
      simulation_->add_node(name, Id::hash_of(name), fmt::format("zone-{}", zone_of(node)));
      node == 0 ? simulation_->found(node) : simulation_->join(node, {node / 2});
      simulation_->run_for(node < 50 ? 100ms : 10ms);
    }
    simulation_->run_for(3s);
    const auto mode = options_.ordered ? wire::GroupMode::ordered : wire::GroupMode::best_effort;
    simulation_->peer(0).scribe().create(name_, mode, [](boost::system::error_code) {});
    simulation_->run_for(1s);
    for (NodeIndex node = 1; node < readers_.size(); ++node)
      simulation_->peer(node).scribe().join(name_, [](boost::system::error_code) {});
    pass_time(*simulation_, 5s, "joining", progress_);
  }

  void limit_links() {
    std::uint32_t weak = options_.weak;
    for (NodeIndex node = 0; node < readers_.size(); ++node) {
      const bool is_weak = weak != 0 && node != stream_publisher && !is_root(node);
      weak -= is_weak ? 1 : 0;
      simulation_->links().set_rates(node, {is_weak ? rate_ / 10 : rate_, rate_, zone_of(node)});
    }
    simulation_->links().set_zone_rate(rate_);
  }

  void stream() {
    const std::string payload(options_.message_bytes, 'x');
    const std::size_t size = *wire::encoded_size({}, payload, payload.size());
    wire::BatchWriter writer;
    while (writer.has_room_for(size)) writer.append({}, payload, size);
    const wire::Batch batch = writer.finish();
    const double batches = options_.seconds * static_cast<double>(rate_) /
                           static_cast<double>(batch.count * payload.size());
    messages_ = batch.count * std::max<std::uint64_t>(static_cast<std::uint64_t>(batches), 1);

    began_ = delivered_at_ = simulation_->now();
    bool crashed = false;
    while (slowest() < messages_ && simulation_->now() < delivered_at_ + stream_silence_max) {
      while (published_ < messages_ &&
             unacknowledged_ * size < options_.publishers * unacknowledged_bytes_max)
        publish(batch);
      const double done = static_cast<double>(slowest()) / static_cast<double>(messages_);
      progress_("streaming", done);
      if (done >= 0.4 && !std::exchange(crashed, true)) crash_relays();
      simulation_->run_for(10ms);
    }
  }

  void publish(const wire::Batch& batch) {
    const auto publisher = static_cast<NodeIndex>(published_ / batch.count % options_.publishers);
    published_ += batch.count;
    unacknowledged_ += batch.count;
    const auto done = [this](const scribe::PublishOutcome& outcome) {
      unacknowledged_ -= outcome.count;
      if (outcome.error && result_.findings.empty())
        result_.findings.push_back("a publish failed: " + outcome.error.message());
    };
    simulation_->peer(publisher).scribe().publish(name_, wire::AckMode::root, batch.body, done,
                                                  {.count = batch.count});
  }

  void crash_relays() {
    std::vector<NodeIndex> relays;
    for (NodeIndex node = 0; node < readers_.size(); ++node) {
      if (node >= options_.publishers && !is_root(node)) relays.push_back(node);
    }
    std::ranges::stable_sort(relays, std::greater(), [this](NodeIndex node) {
      return simulation_->links().bytes_sent(node);
    });
    relays.resize(std::min<std::size_t>(relays.size(), options_.crashes));
    for (const NodeIndex node : relays) simulation_->crash(node);
  }

  std::uint64_t slowest() const {
    std::uint64_t least = messages_;
    for (NodeIndex node = 0; node < readers_.size(); ++node) {
      if (is_reader(node)) least = std::min(least, readers_[node].received);
    }
    return least;
  }

  void multicast(NodeIndex node, const wire::Multicast& message) override {
    Reader& reader = readers_[node];
    delivered_at_ = simulation_->now();
    if (reader.received != 0) {
      result_.pause_max = std::max(result_.pause_max, delivered_at_ - reader.delivered_at);
    }
    const std::uint64_t expected =
        std::exchange(reader.next_ids[message.id.publisher], message.id.sequence + 1);
    reader.faulty |= expected != 0 && wire::first_id(message).sequence != expected;
    reader.received += message.count;
    reader.delivered_at = delivered_at_;
  }

  LinksResult measure() {
    const auto payload = static_cast<double>(messages_ * options_.message_bytes);
    const double elapsed = std::chrono::duration<double>(delivered_at_ - began_).count();
    result_.share = static_cast<double>(slowest() * options_.message_bytes) /
                    std::max(elapsed, 1e-6) / static_cast<double>(rate_);
    const RatedLinks& links = simulation_->links();
    std::size_t faulty = 0;
    for (NodeIndex node = 0; node < readers_.size(); ++node) {
      result_.copies =
          std::max(result_.copies, static_cast<double>(links.bytes_sent(node)) / payload);
      if (node < options_.publishers)
        result_.retries += simulation_->peer(node).scribe().counters().publish_retries;
      if (options_.crashes == 0)
        result_.evictions += simulation_->peer(node).pastry().counters().evictions;
      if (is_reader(node) && (readers_[node].faulty || readers_[node].received != messages_))
        ++faulty;
    }
    for (std::uint32_t zone = 0; zone < options_.zones; ++zone) {
      result_.zone_entries =
          std::max(result_.zone_entries, static_cast<double>(links.bytes_entered(zone)) / payload);
    }
    if (faulty != 0)
      result_.findings.push_back(
          fmt::format("{} members did not get the stream as it was sent", faulty));
    return result_;
  }

  const LinksOptions options_;
  const Progress& progress_;
  const std::uint64_t rate_;  // bytes per second
  const wire::GroupName name_{"stream", "links"};
  Plane plane_{5};
  std::vector<Reader> readers_;
  std::unique_ptr<Simulation> simulation_;
  std::uint64_t messages_ = 0;
  std::uint64_t published_ = 0;
  std::uint64_t unacknowledged_ = 0;
  MonoTime began_{};
  MonoTime delivered_at_{};
  LinksResult result_;
};

}  // namespace

LinksResult run_links(const LinksOptions& options, const Progress& progress) {
  return LinksRun(options, progress).run();
}

}  // namespace canopy::sim
