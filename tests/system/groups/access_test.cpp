// Access lists in rings of real daemons: by peer and by token, while roots are killed,
// and after everything was off.
#include <algorithm>
#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>
#include <signal.h>
#include <stdlib.h>

#include <canopy/access.hpp>
#include <canopy/error.hpp>

#include "node/convert/access_text.hpp"
#include "support/cluster/cluster.hpp"
#include "support/cluster/figures.hpp"
#include "support/cluster/told.hpp"
#include "support/scratch_directory.hpp"

namespace canopy::system_test {
namespace {

constexpr std::size_t access_daemons = 6;
const wire::GroupName closed_group{"closed", ""};

class AccessTest : public testing::Test {
 protected:
  static std::string name_of_daemon(std::size_t index) { return "peer-" + std::to_string(index); }

  // Each with a data directory of its own, which outlives it.
  void start() {
    for (std::size_t i = 0; i < access_daemons; ++i) {
      Daemon& daemon = cluster_->add(name_of_daemon(i), {"--data", data_of(i)});
      ASSERT_TRUE(daemon.up()) << cluster_->logs();
      ASSERT_TRUE(daemon.becomes_active()) << cluster_->logs();
    }
    ASSERT_TRUE(cluster_->becomes_one_ring(seconds(30))) << cluster_->logs();
  }
  std::string data_of(std::size_t index) const { return directory_ + "/" + name_of_daemon(index); }

  void SetUp() override {
    cluster_.emplace();
    ASSERT_NO_FATAL_FAILURE(start());
  }

  // Closed to all but who has the token, and the last daemon.
  control::RequestEnvelope creation(const std::string& managers = "peer:peer-0") const {
    const std::string users =
        to_text(Grant{false, {Key::of(name_of_daemon(access_daemons - 1))}, {token_id(secret_)}});
    return control::create_request(closed_group, wire::GroupMode::ordered,
                                   {{"join", users}, {"publish", users}, {"manage", managers}});
  }

  // What comes of it: 0, or the error.
  unsigned join(std::size_t index, const std::string& token = "") {
    return outcome(index,
                   control::group_request(&control::Request::mutable_join, closed_group, token));
  }
  unsigned publish(std::size_t index, const std::string& token = "") {
    return outcome(index, control::publish_request(closed_group, "", wire::AckMode::root, token));
  }
  unsigned outcome(std::size_t index, control::RequestEnvelope request) {
    std::optional<unsigned> error;
    const bool joins = request.header.has_join();
    Client& client = (*cluster_)[index].client();
    const auto id =
        client.send(std::move(request), [&error](const control::AnswerEnvelope& envelope) {
          const auto* failure = control::get_if<control::Failure>(envelope);
          error = failure ? failure->error() : 0;
        });
    EXPECT_TRUE(cluster_->until(seconds(40) * slowness, [&] { return error.has_value(); }));
    client.forget(id);
    if (joins && error == 0U) client.cancel(id);  // who is a member shares that
    return error.value_or(0xffff);
  }

  void expect_enforced(const std::vector<std::size_t>& running) {
    for (const std::size_t index : running) {
      const bool listed = index == access_daemons - 1;
      EXPECT_EQ(publish(index), listed ? 0 : unsigned(errc::denied)) << index;
      EXPECT_EQ(publish(index, secret_), 0u) << index;
      EXPECT_EQ(join(index), listed ? 0 : unsigned(errc::denied)) << index;
      EXPECT_EQ(join(index, secret_), 0u) << index;
    }
  }

  std::size_t root() {
    const Id id = id_of_group(closed_group.name);
    std::size_t best = access_daemons;
    for (std::size_t i = 0; i < access_daemons; ++i) {
      if (!(*cluster_)[i].process().running()) continue;
      if (best == access_daemons ||
          closer_to(id, Id::hash_of(name_of_daemon(i)), Id::hash_of(name_of_daemon(best)))) {
        best = i;
      }
    }
    return best;
  }

  struct Manager {
    explicit Manager(std::size_t of) : daemon(of) {}
    std::size_t daemon;
    int changes = 0;
    bool waits = false;
    std::chrono::steady_clock::time_point asked{};
    std::vector<std::pair<std::string, milliseconds>> took;
  };

  static constexpr int changes_each = 4;

  // Looks, and changes what it has seen, several times.
  void change_list(Manager& manager) {
    if (manager.changes++ == changes_each) return;
    ask_as(manager, "look", control::call_request("access", closed_group),
           [&](const control::AnswerEnvelope& answer) {
             if (answer.header.has_failure()) return change_list(manager);
             const GroupDefinition seen = client::definition_in({}, client::json_in({&answer, 1}));
             Grant joiners = seen.access.value().join;
             joiners.peers = {Key::of(name_of_daemon(manager.daemon)),
                              Key::of("change " + std::to_string(manager.changes))};
             const auto request = control::call_request(
                 "set-access", closed_group,
                 {{"version", std::to_string(seen.access_version)}, {"join", to_text(joiners)}});
             ask_as(manager, "set", request,
                    [&](const control::AnswerEnvelope&) { change_list(manager); });
           });
  }

  void ask_as(Manager& manager, const std::string& what, control::RequestEnvelope request,
              std::function<void(const control::AnswerEnvelope&)> then) {
    manager.waits = true;
    manager.asked = std::chrono::steady_clock::now();
    (*cluster_)[manager.daemon].client().send(
        std::move(request), [&manager, what, then](const control::AnswerEnvelope& envelope) {
          const auto* failure = control::get_if<control::Failure>(envelope);
          manager.waits = false;
          manager.took.emplace_back(what + (failure ? ": " + failure->text() : ""),
                                    std::chrono::duration_cast<milliseconds>(
                                        std::chrono::steady_clock::now() - manager.asked));
          then(envelope);
        });
  }

  const ScratchDirectory scratch_;
  const std::string directory_ = scratch_.path();
  std::optional<Cluster> cluster_;
  const std::string secret_ = make_token();
};

TEST_F(AccessTest, ListsHoldWhileRootsAreKilled) {
  EXPECT_FALSE((*cluster_)[0].client().call(creation()).at("existed").as_bool());
  std::vector<std::size_t> running{0, 1, 2, 3, 4, 5};
  expect_enforced(running);
  for (int round = 0; round < 2; ++round) {
    const std::size_t victim = root();
    (*cluster_)[victim].process().signal(SIGKILL);
    (*cluster_)[victim].process().wait(seconds(5));
    (*cluster_)[victim].client().close();
    std::erase(running, victim);
    ASSERT_TRUE(cluster_->becomes_one_ring(seconds(30) * slowness)) << cluster_->logs();
    expect_enforced(running);
  }
}

TEST_F(AccessTest, ListsModesAndDeletionsAreThereAgainAfterEverythingWasKilled) {
  (*cluster_)[0].client().call(creation());
  const wire::GroupName deleted{"deleted", ""};
  (*cluster_)[1].client().call(control::create_request(deleted));
  (*cluster_)[1].client().call(control::call_request("delete", deleted));
  for (std::size_t i = 0; i < access_daemons; ++i) {
    (*cluster_)[i].process().signal(SIGKILL);
    (*cluster_)[i].process().wait(seconds(5));
  }
  cluster_.emplace();
  ASSERT_NO_FATAL_FAILURE(start());
  const GroupDefinition known = client::definition_in(
      {}, (*cluster_)[2].client().call(control::call_request("access", closed_group)));
  EXPECT_EQ(known.mode, GroupMode::ordered);
  EXPECT_TRUE(known.created);
  expect_enforced({0, 1, 2, 3, 4, 5});
  EXPECT_EQ(outcome(3, control::group_request(&control::Request::mutable_join, deleted, "")),
            unsigned(errc::no_such_group));
}

// Two who manage a group change its list at the same time, again and again, while its
// root is stopped now and then: each call is answered, in its time.
TEST_F(AccessTest, EveryChangeIsAnsweredWhileTheRootIsStopped) {
  (*cluster_)[0].client().call(creation("anyone"));
  constexpr int rounds = 4;
  for (int round = 0; round < rounds; ++round) {
    const std::size_t stopped = root();
    std::vector<Manager> managers;
    for (std::size_t i = 0; managers.size() < 2; ++i) {
      if (i != stopped) managers.emplace_back(i);
    }
    (*cluster_)[stopped].process().signal(SIGSTOP);
    const auto begun = std::chrono::steady_clock::now();
    const auto resume_at = begun + milliseconds(500 + 1200 * round);
    bool resumed = false;
    for (Manager& manager : managers) change_list(manager);
    cluster_->until(seconds(40) * slowness, [&] {
      if (!resumed && std::chrono::steady_clock::now() > resume_at) {
        (*cluster_)[stopped].process().signal(SIGCONT);
        resumed = true;
      }
      return resumed && std::ranges::none_of(managers, &Manager::waits);
    });
    for (const Manager& manager : managers) {
      EXPECT_FALSE(manager.waits) << "round " << round << cluster_->logs();
      for (const auto& [what, took] : manager.took)
        EXPECT_LE(took, seconds(11) * slowness) << "round " << round << " " << what;
    }
    ASSERT_TRUE(cluster_->becomes_one_ring(seconds(30) * slowness)) << cluster_->logs();
  }
}

}  // namespace
}  // namespace canopy::system_test
