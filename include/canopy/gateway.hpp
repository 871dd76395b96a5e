// An Amazon SQS endpoint on a node, embedded in this process.
//
//   canopy::Node node(io.get_executor(), {.name = "a", .data_directory = "/var/lib/a"});
//   canopy::Gateway gateway(node, {.listen = "127.0.0.1:9324", .allow_anonymous = true});
//
// Queues live with the node: on its data directory, where a message is synced
// before it is acknowledged, or in memory if it has none. GatewayOptions::storage puts them in
// PostgreSQL instead. The gateway has threads of its own and serves from its construction on,
// whatever the overlay does.
//
// Thread-safe, but for construction and destruction. One gateway a node. It may
// outlive the Node; the data directory is free when both are gone.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <canopy/bridge.hpp>
#include <canopy/detail/initiate.hpp>
#include <canopy/inspect.hpp>
#include <canopy/node.hpp>
#include <canopy/queue_limits.hpp>
#include <canopy/storage_options.hpp>
#include <canopy/topic_options.hpp>

namespace canopy {

namespace detail {
class BridgeSet;
class GatewayCore;
}  // namespace detail

struct GatewayQueue {
  std::string name;
  std::map<std::string, std::string> attributes = {};  // as CreateQueue takes them
};

// A file with a token for the bridges of a group.
struct BridgeTokenFile {
  std::optional<GroupName> group = {};  // none: of all that have no file of their own
  std::string file = {};
};

// Ranges are those that `canopyd --help` tells of its options of these names.
struct GatewayOptions {
  // HOST:PORT; port 0 lets the system choose.
  std::string listen = "127.0.0.1:9324";
  unsigned threads = 0;  // for connections; 0: by the number of cores, up to four

  // Requests are checked against the keys in this file (of AWS's form), or, if
  // empty, the one in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  std::string credentials_file = {};
  // Requests without a signature, and of unknown keys, are accepted unverified.
  bool allow_anonymous = false;
  std::string default_account = "000000000000";
  std::string default_region = "us-east-1";

  // What bridges show where a group's access list asks for a token: one file for each of
  // some groups, and one for all others.
  std::vector<BridgeTokenFile> bridge_token_files = {};

  // PEM files for TLS; both or none.
  std::string certificate_file = {};
  std::string key_file = {};

  // Made, or given these attributes, before the first request is served; in the
  // default account and region.
  std::vector<GatewayQueue> queues = {};
  // Queues come into being when they are first sent to, received from, or asked
  // about.
  bool create_on_first_use = false;

  QueueLimits limits = {};

  // Bounds.
  std::size_t connections_max = 20'000;         // lowered to fit the limit on open files
  std::size_t request_bytes_max = 8U << 20;     // of a body
  std::size_t arriving_bytes_max = 256U << 20;  // of all that arrive; twice the above at least
  std::size_t waiting_bytes_max = 64U << 20;    // of requests on their way to the queues
  std::size_t receives_waiting_max = 65'536;    // long polls; others are answered at once
  std::uint64_t storage_memory_bytes = 256ULL << 20;  // write buffers and cache of the store
  // What queues of a node without a data directory hold; then messages are refused.
  std::uint64_t queues_in_memory_bytes_max = 1ULL << 30;

  // The base of queue URLs, such as "https://example.com/sqs". If empty, each request's Host and
  // forwarding headers decide.
  std::string public_url = {};
  // Addresses or CIDR ranges of proxies whose forwarding headers count in policy conditions.
  std::vector<std::string> trusted_proxies = {};
  // Origins of the web pages that may call the gateway, or "*".
  std::vector<std::string> cors_origins = {};

  StorageOptions storage = {};

  // Topics, which the same endpoint serves with the Amazon SNS API.
  TopicOptions sns = {};
};

class Gateway {
 public:
  // Opens the store and listens. Throws StartError: a file is corrupt or somebody
  // else's, the port is in use, an option or a queue's attribute is wrong.
  Gateway(Node& node, GatewayOptions options);
  // Ends every connection. What was acknowledged is on the disk.
  // It spends up to 5 s storing what the bridges have received.
  ~Gateway();
  Gateway(const Gateway&) = delete;
  Gateway& operator=(const Gateway&) = delete;

  // "http://127.0.0.1:9324", with the port in use.
  std::string url() const;

  // Whether messages survive the process.
  bool durable() const;

  // Why not everything is served at the moment (a full disk); empty: all is well.
  std::string problem() const;

  // Reads the credentials, and the tokens of bridges, anew. Throws StartError if they cannot be
  // used: those before stay in force.
  void reload_credentials();

  // Reloads the TLS certificate and key, if any, for new connections. Throws StartError if they
  // cannot be used, and then keeps the previous pair.
  void reload_certificate();

  // Bridges (see bridge.hpp). A queue is meant by its name, in the default account
  // and region, or by its URL. The gateway keeps its bridges with the queues and
  // resumes them at its start; while there are any, it counts as work of the node's
  // executor, which has to outlive it and to run. Like the node's, these functions
  // take any completion token, and handlers run by default on the node's executor.
  // "topic:NAME", or a topic's ARN, feeds that topic instead of a queue.
  // Common errors: unavailable (the disk is full, or too much is asked at once),
  // shutting_down once it drains.

  // Complete when the bridge is on the disk, and the node is a member of the group
  // or has tried: `joined` says which. Again: changes nothing.
  //
  // Completion: void(error_code, BridgeInfo). no_such_queue, bad_name, limit (64 bridges).
  // conflict: the bridge would close a loop, which the message names, or its queue already feeds
  // another group. With BridgeSpec::from, also the errors of Node::async_join.
  template <class Token>
  auto async_add_bridge(BridgeSpec spec, Token&& token) {
    return detail::initiate<BridgeInfo>(std::forward<Token>(token), &start_add, bridges(),
                                        std::move(spec));
  }
  // The next three add a bridge from a group.
  template <class Token>
  auto async_add_bridge(GroupName group, std::string queue, Token&& token) {
    return async_add_bridge(std::move(group), std::move(queue), {}, std::forward<Token>(token));
  }
  // From a durable group, it takes only the messages whose names match the pattern `filter`. Each
  // filter makes a bridge of its own.
  template <class Token>
  auto async_add_bridge(GroupName group, std::string queue, std::string filter, Token&& token) {
    return async_add_bridge(std::move(group), std::move(queue), std::move(filter),
                            MessageGroups::by_publisher, std::forward<Token>(token));
  }
  // An existing bridge keeps its message groups, which BridgeInfo::by_key shows.
  template <class Token>
  auto async_add_bridge(GroupName group, std::string queue, std::string filter,
                        MessageGroups groups, Token&& token) {
    return async_add_bridge(BridgeSpec{std::move(group), std::move(queue),
                                       BridgeDirection::to_queue, std::move(filter), groups},
                            std::forward<Token>(token));
  }

  // A bridge from a group first stores its backlog. The messages stay in the queue, and the counts
  // are deleted.
  //
  // Completion: void(error_code). no_such_queue, no_such_bridge. unavailable: the backlog cannot be
  // stored, or the group's log cannot be read.
  template <class Token>
  auto async_remove_bridge(BridgeSpec spec, UnstoredMessages unstored, Token&& token) {
    return detail::initiate<>(std::forward<Token>(token), &start_remove, bridges(), std::move(spec),
                              unstored);
  }
  // The next three remove a bridge from a group.
  template <class Token>
  auto async_remove_bridge(GroupName group, std::string queue, Token&& token) {
    return async_remove_bridge(std::move(group), std::move(queue), {}, std::forward<Token>(token));
  }
  template <class Token>
  auto async_remove_bridge(GroupName group, std::string queue, std::string filter, Token&& token) {
    return async_remove_bridge(std::move(group), std::move(queue), std::move(filter),
                               UnstoredMessages::keep, std::forward<Token>(token));
  }
  template <class Token>
  auto async_remove_bridge(GroupName group, std::string queue, std::string filter,
                           UnstoredMessages unstored, Token&& token) {
    return async_remove_bridge(BridgeSpec{std::move(group), std::move(queue),
                                          BridgeDirection::to_queue, std::move(filter)},
                               unstored, std::forward<Token>(token));
  }

  // All of them. A queue that was deleted has none any more.
  //
  // Completion: void(error_code, std::vector<BridgeInfo>).
  template <class Token>
  auto async_bridges(Token&& token) {
    return detail::initiate<std::vector<BridgeInfo>>(std::forward<Token>(token), &start_list,
                                                     bridges());
  }

  // What all bridges counted since this gateway's start.
  BridgeCounts bridge_counts() const;

  // What the gateway, its queues and its bridges counted since its start, as in
  // `canopy status --counters`.
  std::vector<Counter> counters() const;

  // Ends the bridges until the next start, accepts no more connections, lets requests under way
  // end, and answers waiting receives with no messages; blocks until all connections are closed, or
  // until the time is up: then false. Can be called again.
  // It first waits until the bridges have stored or handed over their messages. That work
  // runs on the executor, so call this from another thread. Until the gateway is destroyed, the
  // node's publishes to their groups fail with shutting_down, unless a group is durable.
  bool drain(std::chrono::milliseconds time_max);

  // For the library's own parts.
  detail::GatewayCore& core() const noexcept { return *core_; }

 private:
  std::shared_ptr<detail::BridgeSet> bridges() const;
  static void start_add(const std::shared_ptr<detail::BridgeSet>& bridges, const BridgeSpec& spec,
                        detail::Completion<BridgeInfo> done);
  static void start_remove(const std::shared_ptr<detail::BridgeSet>& bridges,
                           const BridgeSpec& spec, UnstoredMessages unstored,
                           detail::Completion<> done);
  static void start_list(const std::shared_ptr<detail::BridgeSet>& bridges,
                         detail::Completion<std::vector<BridgeInfo>> done);

  std::unique_ptr<detail::GatewayCore> core_;
};

}  // namespace canopy
