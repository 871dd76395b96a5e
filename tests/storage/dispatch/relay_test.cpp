// A gateway that relays data between two partitions keeps the fields that it does not know.
#include <gtest/gtest.h>

#include "storage/dispatch/export_sender.hpp"
#include "storage/dispatch/migrator.hpp"
#include "storage/dispatch/virtual_time.hpp"

namespace canopy::routing {
namespace {

using namespace std::chrono_literals;

// Packs the struct as a later version would, with one more field.
template <class T>
std::string with_later_field(const T& value) {
  std::string bytes = queue::pack(value) + queue::pack(std::string("later"));
  bytes.at(3) = static_cast<char>(bytes.size() - 4);
  return bytes;
}

class OnePartition final : public Directory {
 public:
  const placement::Pools& pools() const override { return pools_; }
  PartitionId fallback(const QueueName&) const override { return id; }
  void find(const QueueName&, Found found) override { found(std::optional(Home{id})); }
  void reserve(const QueueName& name, const placement::Penalties&, Found found) override {
    find(name, found);
  }
  void record(const QueueName&, const Home&) override {}
  const std::map<QueueName, op::NameInfo>* known_queues(const PartitionId&) const override {
    return nullptr;
  }
  std::set<QueueName> twins() const override { return {}; }

  const PartitionId id{"default", 0};

 private:
  placement::Pools pools_;
};

class RelayTest : public testing::Test, public gateway::Service {
 protected:
  RelayTest() {
    local.attach(directory.id, *this, [] { return true; });
  }

  template <class Kind>
  void answer_once(Outcome outcome) {
    answers_[op::Any(Kind{}).index()] = std::move(outcome);
  }
  // The content of the last operation of this kind; nothing if there was none.
  template <class Kind>
  std::optional<std::string> received() const {
    const auto found = received_.find(op::Any(Kind{}).index());
    return found == received_.end() ? std::nullopt : std::optional(found->second);
  }

  void migrate() {
    answer_once<op::BeginCopy>(op::reply(std::uint64_t{0}));
    answer_once<op::BeginArrival>(queue::Done{});
    answer_once<op::ReadCopy>(op::packed_reply(copy));
    answer_once<op::Copy>(queue::Done{});
    answer_once<op::Commit>(queue::Done{});
    answer_once<op::Conclude>(op::reply(true));
    answer_once<op::EndArrival>(queue::Done{});
    Migrator(loop, dispatcher, locator, 1, [](const auto&, const auto&) {
    }).migrate(name, directory.id, directory.id, [](auto, auto) {});
  }

  const QueueName name{"region", "account", "q"};
  const std::string copy = with_later_field(op::Copy{.writes = {}, .handover = op::Handover{}});
  VirtualTime time;
  VirtualLoop loop{time};
  LocalPartitions local{loop};
  Forwarder forwarder{loop, local, 1, "", {}};
  Dispatcher dispatcher{loop, local, forwarder, 20s};
  OnePartition directory;
  Locator locator{loop, dispatcher, directory};

 private:
  void call(queue::Caller, queue::Action action, std::shared_ptr<gateway::Call> call) override {
    const Buffer& body = get<queue::ExtensionCall>(action).body;
    const std::size_t kind = op::decode(body).value().index();
    received_[kind] = body.view().substr(1);
    if (const auto answer = answers_.extract(kind)) call->done(answer.mapped());
  }
  void cancelled(const std::shared_ptr<gateway::Call>&) override {}
  void give_back(QueueName, std::vector<std::string>) override {}

  std::map<std::size_t, Outcome> answers_;
  std::map<std::size_t, std::string> received_;
};

TEST_F(RelayTest, TheExportSenderPassesMessagesOnUnchanged) {
  const std::string window = with_later_field(op::Import{5, {{6, Buffer::copy_of("record")}}});
  answer_once<op::Poll>(op::reply(op::Work{{name}, {}, {}}));
  answer_once<op::AcknowledgeExports>(queue::Done{});
  answer_once<op::ReadExports>(op::packed_reply(window));
  const auto export_sender =
      std::make_shared<ExportSender>(loop, dispatcher, locator, directory.id, *this);
  export_sender->poll();
  time.run_for(1s);
  EXPECT_EQ(received<op::Import>(), window);
}

TEST_F(RelayTest, TheMigratorPassesCopiesOnUnchanged) {
  migrate();
  EXPECT_EQ(received<op::Copy>(), copy);
}

TEST_F(RelayTest, TheTargetOfAMigrationAsksTheSourceForItsDecision) {
  migrate();
  EXPECT_TRUE(received<op::Conclude>());
  EXPECT_FALSE(received<op::EndArrival>());
}

}  // namespace
}  // namespace canopy::routing
