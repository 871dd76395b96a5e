// The catalog of a file group outlasts restarts, and the newest valid copy wins.
#include "overlay/wire/file_messages.hpp"
#include "sim/cluster/cluster_fixture.hpp"
#include "sim/cluster/peer_process.hpp"

namespace canopy::sim {
namespace {

class StoredCatalogs : public ClusterFixture {
 protected:
  using Texts = std::vector<std::string>;

  void start_with_disks(NodeIndex count) {
    config.disks = true;
    start(count);
    for (NodeIndex node = 0; node < count; ++node) mount(node);
    // As a sender does, this founds the group.
    EXPECT_EQ(read_at(count - 1), Texts{"none"});
  }

  void mount(NodeIndex node) {
    std::vector<peer::CatalogCopy> stored;
    for (const auto& [id, bytes] : disks[node])
      if (!bytes.empty()) stored.emplace_back().ParseFromString(bytes);
    const auto write = [this, node](const Id& id, const std::string& bytes, const auto& done) {
      cluster->peer(node).context().host.after(disk_time, [=, this] {
        if (disk_error == errc{}) disks[node][id] = bytes;
        done(disk_error == errc{} ? boost::system::error_code() : make_error_code(disk_error));
      });
    };
    cluster->peer(node).catalogs().open(stored, write, [this] { return missing; });
  }

  void kill_all() {
    for (NodeIndex node = 0; node < cluster->size(); ++node)
      if (cluster->serves(node)) cluster->kill(node);
  }

  void boot(NodeIndex node) {
    cluster->restart(node);
    mount(node);
    cluster->peer(node).catalogs().returned();
    run_until([&] { return cluster->serves(node); });
  }

  void restart_all() {
    kill_all();
    for (NodeIndex node = 0; node < cluster->size(); ++node) boot(node);
  }

  static std::string catalog(std::uint64_t order,
                             files::Offer::Stage stage = files::Offer::DELIVERED) {
    files::Announcement list;
    files::Offer& offer = *list.add_offers();
    offer.set_public_key(std::to_string(order));
    offer.set_order(order);
    offer.set_stage(stage);
    return "canopy-files 1\n" + list.SerializeAsString();
  }

  void publish(NodeIndex node, const std::string& payload, Ack ack = Ack::root) {
    bool is_over = false;
    const auto done = std::make_shared<node::CallingObserver>(
        [&](const node::BatchOutcome& outcome) { is_over = outcome.count != 0; });
    cluster->peer(node).messaging().publish({"g", {}},
                                            {wire::encode_content({}, payload).value(), 1}, 0,
                                            {.ack = ack}, done, false, nullptr);
    run_until([&] { return is_over; });
  }

  void restrict_to(NodeIndex publisher, boost::system::error_code expected = {}) {
    CreateOptions options;
    options.access.publish = {false, {node::to_key(cluster->simulation().id(publisher))}};
    cluster->peer(0).admin().create(
        {"g", {}}, options,
        promise_to<CreateResult>([=](auto error, const auto&) { EXPECT_EQ(error, expected); }));
    cluster->run_for(1s);
  }

  // What a new file job has heard after 10 s.
  Texts read_at(NodeIndex node, const char* name = "files") {
    heard.clear();
    const auto joined = [this](auto error, Subscription given) {
      ASSERT_FALSE(error);
      subscription = std::move(given);
      listen();
    };
    cluster->peer(node).messaging().join({"g", {}}, {.last = true, .name = name},
                                         promise_to<Subscription>(joined));
    cluster->run_for(10s);
    return heard;
  }

  void listen() {
    const auto note = [this](auto error, const std::vector<canopy::Event>& events) {
      for (const canopy::Event& event : events) {
        if (const auto* message = std::get_if<Message>(&event))
          heard.emplace_back(message->payload.view());
        if (std::holds_alternative<NoLast>(event)) heard.emplace_back("none");
      }
      if (!error) cluster->after({}, [this] { listen(); });
    };
    detail::SubscriptionState::of(subscription)
        .receive(16, promise_to<std::vector<canopy::Event>>(note));
  }

  std::map<NodeIndex, std::map<Id, std::string>> disks;
  Duration disk_time = 50ms;
  errc disk_error = {};
  std::size_t missing = 0;
  Texts heard;
  Subscription subscription;
};

TEST_F(StoredCatalogs, AnAcknowledgedCatalogReachesEveryPeerOfALargeRingWithANewRoot) {
  start_with_disks(24);
  restrict_to(1);
  publish(1, catalog(1));
  EXPECT_GE(std::ranges::count_if(disks, [](const auto& disk) { return !disk.second.empty(); }), 5);
  disks.erase(1);
  restart_all();
  add({.id = PeerCluster::id_of("g"), .transient = true});
  for (NodeIndex node = 0; node < 24; node += 3) EXPECT_EQ(read_at(node), Texts{catalog(1)});
}

TEST_F(StoredCatalogs, TheAcknowledgementWaitsForASlowDisk) {
  start_with_disks(3);
  disk_time = 8s;
  publish(1, catalog(1));
  restart_all();
  EXPECT_EQ(read_at(0), Texts{catalog(1)});
}

// At any time, some leaf takes longer than a call's timeout.
TEST_F(StoredCatalogs, ANewGroupsSearchEndsAlthoughEachAttemptHasALateAnswer) {
  config.disks = true;
  start(10);
  for (NodeIndex node = 0; node < 10; ++node) mount(node);
  const NodeIndex root = cluster->root_of(PeerCluster::id_of("g"));
  for (NodeIndex turn = 0; turn < 100; ++turn) {
    const NodeIndex node = (root + 1 + turn % 8) % 10;
    cluster->after(turn * 300ms, [=, this] { cluster->stall_links_to(node, 1400ms); });
  }
  EXPECT_EQ(read_at((root + 9) % 10), Texts{"none"});
}

TEST_F(StoredCatalogs, AStalePeerWaitsForAMajorityAndLaterPassesOnTheNewerCopy) {
  start_with_disks(3);
  publish(1, catalog(1));
  cluster->kill(0);
  cluster->run_for(20s);
  publish(1, catalog(2));
  kill_all();
  missing = 2;
  boot(0);
  EXPECT_EQ(read_at(0), Texts{});
  cluster->run_for(5min);
  EXPECT_EQ(heard, Texts{catalog(1)});
  boot(1);
  missing = 1;
  cluster->run_for(40s);
  EXPECT_EQ(heard, (Texts{catalog(1), catalog(2)}));
}

TEST_F(StoredCatalogs, APeerThatIsCutOffWithholdsItsCopyFromAJobThatNeedsTheLatest) {
  start_with_disks(3);
  publish(1, catalog(1));
  cluster->cut({0}, 60s);
  cluster->run_for(20s);
  missing = 2;
  publish(1, catalog(2));
  EXPECT_EQ(read_at(0), Texts{catalog(1)});
  EXPECT_EQ(read_at(0, peer::majority_subscriber), Texts{});
  cluster->run_for(90s);
  ASSERT_FALSE(heard.empty());
  EXPECT_EQ(heard.back(), catalog(2));
  EXPECT_EQ(std::ranges::count(heard, catalog(1)), 0);
}

TEST_F(StoredCatalogs, NeitherAnOlderCatalogNorAnotherMessageDisplacesIt) {
  start_with_disks(3);
  const std::string withdrawn = catalog(2, files::Offer::WITHDRAWN);
  publish(1, withdrawn);
  for (const std::string& other : {catalog(1), catalog(2), std::string("hello")}) {
    publish(2, other);
    EXPECT_EQ(read_at(2), Texts{withdrawn});
  }
  restart_all();
  EXPECT_EQ(read_at(2), Texts{withdrawn});
}

TEST_F(StoredCatalogs, APeerWithoutTheRightStoresNothing) {
  start_with_disks(3);
  restrict_to(1);
  publish(1, catalog(1));
  publish(2, catalog(2));
  publish(2, catalog(3), Ack::none);
  restart_all();
  EXPECT_EQ(read_at(2), Texts{catalog(1)});
}

TEST_F(StoredCatalogs, TheFirstAccessListKeepsTheCatalogOfItsPublisher) {
  start_with_disks(3);
  publish(1, catalog(1));
  restrict_to(1);
  restart_all();
  EXPECT_EQ(read_at(2), Texts{catalog(1)});
}

TEST_F(StoredCatalogs, TheFirstAccessListRevokesTheCopyOfAnAbsentStranger) {
  start_with_disks(3);
  publish(2, catalog(1));
  cluster->kill(2);
  cluster->run_for(20s);
  restrict_to(1, errc::unconfirmed);
  restart_all();
  EXPECT_EQ(read_at(2), Texts{"none"});
}

TEST_F(StoredCatalogs, ADeletionRevokesTheCopyOfAnAbsentPeer) {
  start_with_disks(3);
  restrict_to(1);
  publish(1, catalog(1));
  cluster->kill(1);
  cluster->run_for(20s);
  ASSERT_EQ(cluster->remove(0, "g"), errc::unconfirmed);
  restrict_to(1, errc::unconfirmed);
  restart_all();
  EXPECT_EQ(read_at(1), Texts{"none"});
  for (auto& [node, disk] : disks) EXPECT_EQ(disk[PeerCluster::id_of("g")], "");
}

TEST_F(StoredCatalogs, ItOutlastsAFailingDiskAndTheReplacementOfEveryPeer) {
  start_with_disks(2);
  disk_error = errc::unavailable;
  publish(1, catalog(1));
  disk_error = {};
  cluster->run_for(3s);
  restart_all();
  const NodeIndex heir = add({});
  cluster->run_for(3s);
  cluster->stop(0);
  cluster->stop(1);
  cluster->run_for(20s);
  EXPECT_EQ(read_at(heir), Texts{catalog(1)});
}

TEST_F(StoredCatalogs, OpenGroupsCannotEvictARestrictedOne) {
  start_with_disks(1);
  restrict_to(0);
  publish(0, catalog(1));
  peer::CatalogStore& store = cluster->peer(0).catalogs().store();
  peer::CatalogCopy copy = store.entries().begin()->second.copy;
  copy.clear_access_mark();
  copy.mutable_message()->set_time(copy.message().time() + 1);
  for (std::size_t index = 0; index < peer::CatalogStore::groups_max; ++index) {
    copy.set_name(std::to_string(index));
    store.offer(copy, {PeerCluster::id_of(copy.name()), PeerCluster::full_name(copy.name())});
  }
  EXPECT_EQ(store.entries().size(), peer::CatalogStore::groups_max);
  EXPECT_NE(store.find(PeerCluster::id_of("g")), nullptr);
}

}  // namespace
}  // namespace canopy::sim
