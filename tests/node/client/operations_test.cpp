// The operations of a Node that is a client.
#include <sys/wait.h>

#include <boost/asio/bind_cancellation_slot.hpp>

#include "node/client/client_case.hpp"

namespace canopy::client_test {
namespace {

TEST_F(ClientTest, refuses_the_options_of_a_peer) {
  const ClientOptions client{.servers = urls};
  EXPECT_THROW(make({.join = {cluster[0].address()}, .client = client}), StartError);
  EXPECT_THROW(make({.client = {.control = path("socket"), .servers = urls}}), StartError);
  EXPECT_THROW(make({.client = {.servers = urls, .token = "two\nlines"}}), StartError);
  EXPECT_EQ(publish(make({.client = client}), "g", "x").error(), errc::not_active);
}

TEST_F(ClientTest, names_what_keeps_it_from_starting) {
  const auto expect = [&](const NodeOptions& options, errc code, const std::string& word) {
    Node& node = make(options);
    const error_code error = START(bool, node.async_start).error();
    EXPECT_EQ(error, code);
    EXPECT_NE(error.message().find(word), std::string::npos) << error.message();
    EXPECT_EQ(node.failure(), error.message());
  };
  const std::string closed = "http://127.0.0.1:" + std::to_string(system_test::free_port());
  expect({.client = {.control = path("none")}}, errc::unreachable, path("none"));
  expect({.client = {.servers = {closed}}}, errc::unreachable, closed);
  expect({.client = {.servers = urls, .token = "not-one-of-its-tokens"}}, errc::denied, "token");
  expect({.cluster = "other", .client = {.servers = urls, .token = admin_token}},
         errc::wrong_cluster, "other");
  open({.servers = {closed, urls[0]}, .token = admin_token});
}

TEST_F(ClientTest, has_the_rights_of_its_token_until_that_is_revoked) {
  Subscription all = join(remote(), "g");
  Node& node = open({.servers = urls, .token = publish_token});
  publish(node, "g", "x").get();
  EXPECT_EQ(read(all, 1), Texts{"x"});
  EXPECT_EQ(START(Subscription, node.async_join, group("g"), {}).error(), errc::denied);
  EXPECT_EQ(START(Ring, node.async_ring).error(), errc::denied);
  std::ofstream(path("tokens")) << publish_token << " publish\n";
  cluster[0].process().signal(SIGHUP);
  EXPECT_EQ(next<Sync>(all).state, SyncState::daemon_unreachable);
  EXPECT_EQ(next<Detached>(all).reason, errc::denied);
}

TEST_F(ClientTest, keeps_the_order_through_many_windows) {
  Node& node = remote();
  Subscription all =
      join(local(), "g", {.queue_messages_max = 2000, .flow = FlowPolicy::automatic});
  auto received = std::async([&] { return read(all, 20'000); });
  publish_all(node, "g", numbers(0, 20'000));
  EXPECT_EQ(received.get(), numbers(0, 20'000));
}

TEST_F(ClientTest, a_pattern_gets_names_and_headers_in_order) {
  Node& node = local();
  Subscription all = join(node, "a.*", {.pattern = true});
  for (const std::string& text : numbers(0, 100))
    publish(node, std::string("a.") + text.back(), text, {.headers = {{"k", text}}});
  for (const std::string& text : numbers(0, 100)) {
    const auto message = next<Message>(all);
    ASSERT_EQ(message.group, (GroupName{std::string("a.") + text.back(), "canopy"}));
    ASSERT_EQ(message.headers, (Headers{{"k", text}}));
  }
}

TEST_F(ClientTest, alternating_names_each_get_their_own_result) {
  Node& reader = local();
  Subscription plain = join(reader, "g");
  Subscription pattern = join(reader, "a.*", {.pattern = true});
  const Subscription forbidden = join(reader, "h");
  Node& node = open({.servers = urls, .token = publish_token});
  std::map<std::string, std::vector<Result<PublishResult>>> results;
  for (const std::string& text : numbers(0, 500))
    for (const char* name : {"g", "a.b", "h", "a.c"})
      results[name].push_back(publish(node, name, text));
  for (std::size_t i = 0; i < 500; ++i) {
    ASSERT_EQ(next<Message>(plain).id, results["g"][i].get().id);
    ASSERT_EQ(next<Message>(pattern).id, results["a.b"][i].get().id);
    ASSERT_EQ(results["h"][i].error(), errc::denied);
    ASSERT_EQ(results["a.c"][i].error(), errc::denied);
  }
}

TEST_F(ClientTest, alternating_keys_each_stay_with_one_worker) {
  Node& node = local();
  std::array workers{join(node, "jobs", {.queue_group = "w"}),
                     join(node, "jobs", {.queue_group = "w"})};
  std::list<Result<PublishResult>> results;
  for (int round = 0; round < 50; ++round)
    for (const std::string& key : numbers(0, 7))
      results.push_back(publish(node, "jobs", key, {.key = key}));
  for (const auto& result : results) result.get();
  std::size_t keys = 0;
  for (Subscription& worker : workers) {
    worker.drain();
    std::map<std::string, int> counts;
    for (bool ended = false; !ended;) {
      const Event event = START(std::vector<Event>, worker.async_receive, 1).get().at(0);
      ended = std::holds_alternative<Detached>(event);
      if (!ended) ++counts[std::string(std::get<Message>(event).payload.view())];
    }
    keys += counts.size();
    for (const auto& [key, count] : counts) EXPECT_EQ(count, 50) << key;
  }
  EXPECT_EQ(keys, 7U);
}

TEST_F(ClientTest, a_bad_publish_fails_alone_and_breaks_its_chain) {
  Node& node = local();
  Subscription all = join(node, "g", {.last = true});
  next<NoLast>(all);
  EXPECT_EQ(publish(node, "\xff", "x", {.chain = 7}).error(), errc::bad_name);
  EXPECT_EQ(publish(node, "g", "x", {.chain = 7}).error(), errc::chain_broken);
  EXPECT_EQ(publish(node, "none", "x").error(), errc::no_such_group);
  EXPECT_EQ(publish(node, "g", std::string(2 << 20, 'x')).error(), errc::too_large);
  EXPECT_EQ(publish(node, "g", "y", {.require_storage = true}).error(), errc::no_storage);
  EXPECT_EQ(read(all, 1), Texts{"y"});
}

TEST_F(ClientTest, an_unread_subscription_holds_up_no_other) {
  Node& node = local();
  Subscription unread = join(node, "unread", {.queue_bytes_max = 1 << 20});
  Subscription other = join(node, "other");
  publish_all(local(), "unread", Texts(200, std::string(100'000, 'x')));
  publish(node, "other", "x").get();
  EXPECT_EQ(read(other, 1), Texts{"x"});
  EXPECT_THROW(read(unread, 200), std::bad_variant_access);  // the loss is reported
}

TEST_F(ClientTest, a_stalled_group_holds_up_no_other) {
  Node& node = local();
  Subscription slow = join(node, "slow", {.queue_bytes_max = 1 << 20, .flow = FlowPolicy::wait});
  Subscription other = join(node, "other");
  Result<PublishResult> last;
  for (const std::string& text : numbers(100, 600))
    last = publish(node, "slow", text + std::string(100'000, 'x'));
  publish(node, "other", "x").get();
  EXPECT_FALSE(last.is_ready());
  for (const std::string& text : numbers(100, 600)) ASSERT_EQ(read(slow, 1)[0].substr(0, 3), text);
}

TEST_F(ClientTest, serves_more_of_its_own_requests_than_the_daemon_reads_at_once) {
  Node& node = local();
  Subscription server = join(node, "echo", {.requests = 4});
  std::map<std::string, Result<RequestResult>> asked;
  for (const std::string& text : numbers(0, 400))
    node.async_request(group("echo"), Payload(text), {.within = 30s}, asked[text]);
  for (std::size_t i = 0; i < asked.size(); ++i) {
    const auto request = next<Message>(server);
    START(bool, node.async_reply, request, request.payload, {}).get();
  }
  for (const auto& [text, result] : asked)
    EXPECT_EQ(result.get().replies.at(0).payload.view(), text);
}

TEST_F(ClientTest, requests_are_declined_cancelled_and_answered_after_a_drain) {
  Node& node = remote();
  Subscription server = join(node, "g", {.requests = 1});
  const auto declined = START(RequestResult, node.async_request, group("g"), Payload("a"), {});
  next<Message>(server);
  EXPECT_EQ(declined.error(), errc::no_member);

  boost::asio::cancellation_signal cancel;
  const Result<RequestResult> cancelled;
  node.async_request(group("g"), Payload("b"), {},
                     boost::asio::bind_cancellation_slot(cancel.slot(), cancelled));
  const auto late = next<Message>(server);
  boost::asio::post(pool, [&] { cancel.emit(boost::asio::cancellation_type::terminal); });
  EXPECT_EQ(cancelled.error(), errc::cancelled);
  EXPECT_EQ(next<RequestEnded>(server).id, late.id);
  EXPECT_EQ(START(bool, node.async_reply, late, Payload(), {}).error(), errc::not_awaited);

  const auto answered = START(RequestResult, node.async_request, group("g"), Payload("c"), {});
  const auto last = next<Message>(server);
  server.drain();
  EXPECT_EQ(next<Detached>(server).reason, errc::cancelled);
  START(bool, node.async_reply, last, Payload("done"), {}).get();
  EXPECT_EQ(answered.get().replies.at(0).payload.view(), "done");
}

TEST_F(ClientTest, manages_and_replays_a_durable_group) {
  Node& node = remote();
  const GroupName log = group("log");
  START(bool, node.async_create, log, GroupMode::durable).get();
  for (const std::string& text : numbers(0, 50)) publish(node, "log", text, {.id = text});
  EXPECT_EQ(publish(node, "log", "30", {.id = "30"}).get().position, 31U);
  Subscription reader =
      join(node, "log", {.from = ReplayStart{}, .consumer = "c", .until_end = true});
  EXPECT_EQ(read(reader, 10), numbers(0, 10));
  START(bool, node.async_commit, log, "c", reader.position(), "").get();
  EXPECT_EQ(read(reader, 40), numbers(10, 50));
  EXPECT_FALSE(next<Detached>(reader).reason);
  EXPECT_EQ(START(Retention, node.async_set_retention, log, {240h, 1U << 30}, "").get(),
            (Retention{240h, 1U << 30}));
  EXPECT_EQ(START(PurgeResult, node.async_purge, log, ReplayStart::parse("1h"), "").get().removed,
            0U);
  EXPECT_EQ(START(PurgeResult, node.async_purge, log, ReplayStart::parse("21"), "").get().removed,
            20U);
  EXPECT_EQ(START(GroupHistory, node.async_history, log, "").get().consumers.at("c"), 10U);
  const ListedGroup listed = START(GroupList, node.async_list_groups, {"lo"}).get().groups.at(0);
  EXPECT_EQ(listed.mode, GroupMode::durable);
  EXPECT_EQ(listed.log.value().history.consumers.at("c"), 10U);
}

TEST_F(ClientTest, inspects_the_cluster_and_changes_access_lists) {
  Node& node = local();
  const GroupName name = group("g");
  EXPECT_FALSE(START(CreateResult, node.async_create, name, CreateOptions()).get().existed);
  Subscription member = join(node, "g", {.presence = true});
  next<Presence>(member);
  EXPECT_EQ(START(NodeStatus, node.async_status).get().self.name, "d0");
  EXPECT_EQ(START(Ring, node.async_ring).get().peers.size(), 1U);
  EXPECT_EQ(START(PeerList, node.async_list_peers).get().peers.at(0).id, Key::of("d0"));
  EXPECT_EQ(START(Route, node.async_route, Key::of("x")).get().key, Key::of("x"));
  EXPECT_TRUE(START(Tree, node.async_tree, name).get().nodes.at(0).member);
  EXPECT_EQ(START(MemberCount, node.async_member_count, name).get().members, 1U);
  EXPECT_FALSE(START(std::vector<GroupInfo>, node.async_groups).get().empty());
  EXPECT_FALSE(START(std::vector<Finding>, node.async_diagnose).get().empty());
  EXPECT_EQ(START(AnycastResult, node.async_anycast, name, Payload("x"), {}).get().member.name,
            "d0");
  const GroupDefinition before = START(GroupDefinition, node.async_access, name).get();
  AccessList list = before.access.value();
  list.publish = {false, {}, {token_id(make_token())}};
  EXPECT_EQ(START(GroupDefinition, node.async_set_access, name, before.access_version, list, "")
                .get()
                .access,
            list);
  EXPECT_EQ(publish(node, "g", "x").error(), errc::denied);
  START(bool, node.async_delete_group, name, "").get();
  EXPECT_EQ(error_cause(START(Subscription, node.async_join, name, {}).error()),
            ErrorCause::deleted);
}

TEST_F(ClientTest, accepts_the_options_of_routes_and_queue_groups) {
  Node& node = local();
  for (const JoinOptions& options :
       {JoinOptions{.direct = true}, {.prefetch = 1}, {.queue_group = "w", .at_most_once = true}})
    EXPECT_FALSE(START(Subscription, node.async_join, group("g"), options).error());
  const Subscription worker = join(node, "jobs", {.queue_group = "w"});
  EXPECT_FALSE(publish(node, "jobs", "x", {.only_queue_group = "w"}).error());
}

TEST_F(ClientTest, a_forked_child_leaves_the_connections_alone) {
  Node& node = remote();
  Subscription all = join(local(), "g");
  const pid_t child = ::fork();
  if (child == 0) {
    const bool refused = error_cause(publish(node, "g", "child").error()) == ErrorCause::forked;
    all.leave();
    nodes.clear();
    ::_exit(refused ? 0 : 1);
  }
  int status = -1;
  ::waitpid(child, &status, 0);
  EXPECT_EQ(status, 0);
  publish(node, "g", "parent").get();
  EXPECT_EQ(read(all, 1), Texts{"parent"});
}

}  // namespace
}  // namespace canopy::client_test
