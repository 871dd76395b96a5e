// Readers of a log's table of last messages, against a model of that table.
#include <deque>
#include <ranges>

#include <fmt/format.h>

#include <canopy/pattern.hpp>

#include "overlay/peer/common/removal_header.hpp"
#include "overlay/peer/log_trimming.hpp"
#include "sim/cluster/cluster_fixture.hpp"
#include "sim/cluster/memory_logs.hpp"
#include "sim/cluster/peer_process.hpp"
#include "support/seeds.hpp"

namespace canopy::sim {
namespace {

using Table = std::map<std::string, std::uint64_t>;  // the position of each name's value

// Keeps a mapping, and resumes at another peer when its own has gone.
struct Reader {
  std::string filter;
  Duration pause{};  // after each receive
  NodeIndex node = 0;
  std::optional<Subscription> subscription = {};
  std::optional<ResumePosition> position = {};
  bool is_joining = false;
  std::uint64_t joins = 0;
  Table values = {};
  Table latest = {};  // also of the removed names
  std::set<std::string> unconfirmed = {};
  std::vector<SyncState> states = {};
  std::size_t messages = 0;

  bool is_current() const { return !states.empty() && states.back() == SyncState::caught_up; }

  void take(const Message& message) {
    const std::string& name = message.group.name;
    EXPECT_GE(message.position, latest[name]) << name << " has gone back";
    latest[name] = message.position;
    unconfirmed.erase(name);
    values[name] = message.position;
    if (message.is_removal()) values.erase(name);
    ++messages;
  }

  void take(const canopy::Event& event) {
    if (const auto* message = std::get_if<Message>(&event)) take(*message);
    EXPECT_FALSE(std::holds_alternative<Gap>(event) || std::holds_alternative<NoLast>(event));
    const auto* sync = std::get_if<Sync>(&event);
    if (sync == nullptr) return;
    states.push_back(sync->state);
    if (sync->state == SyncState::reset)
      unconfirmed = std::views::keys(values) | std::ranges::to<std::set>();
    if (sync->state == SyncState::caught_up)
      for (const std::string& name : std::exchange(unconfirmed, {})) values.erase(name);
  }
};

class CurrentValues : public ClusterFixture {
 protected:
  static constexpr NodeIndex gateway = 0;

  // Subscriptions may complete while the cluster is destroyed.
  void TearDown() override {
    for (Reader& reader : readers) disconnect(reader);
    cluster.reset();
  }

  void create(NodeIndex peers, const Retention& retention) {
    config.disks = true;
    start(peers);
    cluster->logs(gateway).on_write = std::bind_front(&CurrentValues::note_record, this);
    bool is_created = false;
    cluster->peer(1).admin().create(
        {"flags", {}}, {.mode = GroupMode::durable, .retention = retention, .subjects = {"f.>"}},
        promise_to<CreateResult>([&](auto error, const auto&) { is_created = !error; }));
    run_until([&] { return is_created; });
  }

  void publish(NodeIndex node, const std::string& name, const PublishOptions& options = {},
               std::size_t bytes = 8) {
    wire::Headers headers;
    if (options.remove) node::add_removal_header(headers);
    ++unanswered;
    const auto done = [this](const node::BatchOutcome& outcome) {
      if (outcome.count == 0) return;
      --unanswered;
      last_outcome = outcome;
    };
    cluster->peer(node).messaging().publish(
        {name, {}}, {wire::encode_content(headers, std::string(bytes, 'x')).value(), 1}, 0, options,
        std::make_shared<node::CallingObserver>(done), false, nullptr);
  }

  node::BatchOutcome store(const std::string& name, const PublishOptions& options = {}) {
    publish(1, name, options);
    run_until([&] { return unanswered == 0; });
    return last_outcome;
  }

  void store_many(int count, int names, std::size_t bytes) {
    for (int number = 0; number < count; ++number) {
      publish(1, "f." + std::to_string(number % names), {}, bytes);
      if (number % 50 == 49) run_until([&] { return unanswered == 0; });
    }
    run_until([&] { return unanswered == 0; });
  }

  Reader& add_reader(NodeIndex node, std::string filter = {}, Duration pause = {}) {
    Reader& reader = readers.emplace_back(Reader{std::move(filter), pause});
    connect(reader, node);
    return reader;
  }

  void connect(Reader& reader, NodeIndex node) {
    disconnect(reader);
    reader.node = node;
    reader.is_joining = true;
    const auto joined = [this, &reader, join = reader.joins](auto error, Subscription given) {
      if (join != reader.joins) return;
      reader.is_joining = false;
      if (error) return;
      reader.subscription = std::move(given);
      listen(reader, {});
    };
    cluster->peer(node).messaging().join({"flags", {}},
                                         {.queue_messages_max = 16,
                                          .last = true,
                                          .resume_after = reader.position,
                                          .filter = reader.filter},
                                         promise_to<Subscription>(joined));
  }

  static void disconnect(Reader& reader) {
    ++reader.joins;
    reader.is_joining = false;
    reader.subscription.reset();
    if (reader.is_current()) reader.states.push_back(SyncState::daemon_unreachable);
  }

  void listen(Reader& reader, Duration delay) {
    const auto take = [this, &reader, join = reader.joins](auto error, const auto& events) {
      if (join != reader.joins) return;
      for (const canopy::Event& event : events) {
        if (has_restored && std::holds_alternative<Sync>(event)) forget_order(reader, event);
        reader.take(event);
      }
      if (!error) return listen(reader, reader.pause);
      cluster->after({}, [&reader, join] {
        if (join == reader.joins) disconnect(reader);
      });
    };
    cluster->after(delay, [&reader, take, join = reader.joins] {
      if (join != reader.joins) return;
      detail::SubscriptionState::of(*reader.subscription)
          .receive(4, promise_to<std::vector<canopy::Event>>(take));
    });
  }

  // Only a restore lets a name go back, and the reader must be told first.
  static void forget_order(Reader& reader, const canopy::Event& event) {
    if (std::get<Sync>(event).state == SyncState::reset) reader.latest.clear();
  }

  void move(Reader& reader, NodeIndex node) {
    if (reader.subscription) reader.position = reader.subscription->position();
    connect(reader, node);
  }

  const MemoryLogs::Records& records() { return cluster->logs(gateway).stored().begin()->second; }

  // The model: it applies every chunk that the log has ever had, and ignores the stored table.
  void note_record(const std::string& key, const std::string& value) {
    durable::Chunk chunk;
    if (!key.starts_with('m') || !durable::parse(value, chunk)) return;
    std::string_view names = chunk.names();
    wire::BatchReader contents(chunk.batch(), chunk.count());
    for (std::uint64_t position = chunk.position(); !contents.done(); ++position) {
      const std::string name(names.empty() ? "flags" : wire::take_name(names));
      model[name] = position;
      if (node::is_removal(contents.next())) model.erase(name);
    }
  }

  void expect_current(const Reader& reader) {
    const auto expected = [&] {
      Table selected = model;
      std::erase_if(selected, [&](const auto& entry) {
        return !reader.filter.empty() && !pattern_matches(reader.filter, entry.first);
      });
      return selected;
    };
    for (int waited = 0; waited < 600 && (!reader.is_current() || reader.values != expected());
         ++waited)
      cluster->run_for(100ms);
    EXPECT_TRUE(reader.is_current());
    EXPECT_EQ(reader.values, expected());
  }

  std::deque<Reader> readers;
  Table model;
  std::size_t unanswered = 0;
  node::BatchOutcome last_outcome;
  bool has_restored = false;
};

TEST_F(CurrentValues, ANewReaderGetsEachNameOnceWhateverTheRetention) {
  create(3, {.bytes = 1, .keep_last = true});
  store_many(600, 60, 30'000);
  store("flags");
  store("f.7", {.remove = true});
  const Reader& all = add_reader(2);
  const Reader& some = add_reader(2, "f.1");
  expect_current(all);
  expect_current(some);
  EXPECT_EQ(all.messages, 60U);
  EXPECT_EQ(some.messages, 1U);
  EXPECT_EQ(all.states, std::vector{SyncState::caught_up});
}

TEST_F(CurrentValues, AReaderWhosePositionHasExpiredGetsOnlyTheChangedNamesAndTheRemovals) {
  create(3, {.bytes = 1, .keep_last = true});
  store_many(20, 20, 8);
  Reader& reader = add_reader(2);
  expect_current(reader);
  reader.position = reader.subscription->position();
  disconnect(reader);
  store("f.3", {.remove = true});
  for (int round = 0; round < 5; ++round) store("f.4");
  connect(reader, 1);
  expect_current(reader);
  EXPECT_EQ(reader.messages, 22U);
  EXPECT_EQ(reader.states.at(2), SyncState::behind);
}

TEST_F(CurrentValues, AConditionOutlastsTheRetentionAndCountsARemovalAsNoValue) {
  create(2, {.bytes = 1, .keep_last = true});
  EXPECT_EQ(store("f.a", {.if_position = 0}).first.position, 1U);
  for (int round = 0; round < 3; ++round) store("f.b");
  const node::BatchOutcome refused = store("f.a", {.if_position = 0});
  EXPECT_EQ(error_cause(refused.error), ErrorCause::wrong_last_position);
  EXPECT_EQ(refused.first.position, 1U);
  EXPECT_FALSE(store("f.a", {.remove = true, .if_position = 1}).error);
  EXPECT_FALSE(store("f.a", {.if_position = 0}).error);
  EXPECT_FALSE(store("flags", {.if_position = 0}).error);
  EXPECT_EQ(store("flags", {.if_position = 0}).error, errc::conflict);
}

TEST_F(CurrentValues, AnExistingLogFillsItsTableBeforeANewLimitTrimsIt) {
  create(3, {});
  store_many(400, 350, 30'000);
  std::optional<Retention> limits;
  node::set_retention(cluster->peer(1).durable().client,
                      durable::make_call(durable::Call::PROBE, PeerCluster::full_name("flags")),
                      {.bytes = 1, .keep_last = true}, [&](auto error, const Retention& given) {
                        EXPECT_FALSE(error);
                        limits = given;
                      });
  store_many(20, 20, 8);
  run_until([&] { return limits.has_value(); });
  EXPECT_EQ(limits, (Retention{.bytes = 1, .keep_last = true}));
  expect_current(add_reader(2));
  EXPECT_EQ(model.size(), 350U);
  EXPECT_LT(std::ranges::count_if(records(), [](auto& each) { return each.first[0] == 'm'; }), 21);
}

TEST_F(CurrentValues, AReaderIsToldWhileItsLogIsOutOfReach) {
  create(3, {.keep_last = true});
  store("f.a");
  const Reader& reader = add_reader(2);
  expect_current(reader);
  cluster->cut({2}, 60s);
  cluster->run_for(7s);
  EXPECT_EQ(reader.states.back(), SyncState::log_unreachable);
  store("f.b");
  cluster->run_for(55s);
  expect_current(reader);
  EXPECT_EQ(reader.states.size(), 3U);
}

class CurrentValuesModel : public CurrentValues, public testing::WithParamInterface<std::uint64_t> {
 protected:
  static constexpr NodeIndex peers = 5;

  NodeIndex any_node() { return static_cast<NodeIndex>(random.below(peers)); }

  void change_some() {
    const NodeIndex node = any_node();
    for (std::uint64_t count = random.below(20); count > 0 && cluster->serves(node); --count) {
      const std::string name = fmt::format("f.{}.{}", random.below(2), random.below(40));
      publish(node, name, {.remove = random.chance(0.2)}, random.chance(0.5) ? 8 : 40'000);
    }
  }

  void crash(NodeIndex node) {
    if (!cluster->serves(node)) return;
    for (Reader& reader : readers) {
      if (reader.node != node) continue;
      if (reader.subscription) reader.position = reader.subscription->position();
      disconnect(reader);
    }
    cluster->kill_and_reset(node);
    if (node == gateway && backup && random.chance(0.5)) {
      std::tie(cluster->logs(gateway).stored(), model) = *backup;
      has_restored = true;
    }
    cluster->run_for(random.jittered(3s, 0.9));
    cluster->restart(node);
  }

  void reconnect_readers() {
    for (Reader& reader : readers) {
      const NodeIndex node = any_node();
      const bool is_away = !reader.subscription && !reader.is_joining;
      if (cluster->serves(node) && (is_away || random.chance(0.05))) move(reader, node);
    }
  }

  Random random{GetParam()};
  std::optional<std::pair<MemoryLogs::Logs, Table>> backup;
};

TEST_P(CurrentValuesModel, EveryReaderEndsWithTheStoredTableAndNoNameGoesBack) {
  config.seed = GetParam();
  const std::array<std::uint64_t, 3> sizes{0, 1, 400'000};
  create(peers, {.bytes = sizes.at(GetParam() % sizes.size()), .keep_last = true});
  for (int step = 0; step < 300; ++step) {
    change_some();
    if (const NodeIndex node = any_node(); step % 40 == 0 && cluster->serves(node))
      add_reader(node, random.chance(0.3) ? "f.1.*" : "", random.jittered(100ms, 0.99));
    if (random.chance(0.03)) crash(random.chance(0.5) ? gateway : any_node());
    if (random.chance(0.01)) cluster->cut({any_node()}, random.jittered(50s, 0.99));
    if (random.chance(0.03)) backup.emplace(cluster->logs(gateway).stored(), model);
    reconnect_readers();
    cluster->run_for(random.jittered(300ms, 0.99));
  }
  for (int second = 0; second < 200; ++second) {
    if (second < 150) reconnect_readers();
    cluster->run_for(1s);
  }
  for (const Reader& reader : readers) expect_current(reader);
}

INSTANTIATE_TEST_SUITE_P(Seeds, CurrentValuesModel,
                         testing::Range<std::uint64_t>(1, seeds_or(200) + 1));

}  // namespace
}  // namespace canopy::sim
