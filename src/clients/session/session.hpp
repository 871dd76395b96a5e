// One client, whatever its protocol: its rights, its subscriptions, and its calls to the node.
//
// A protocol parses the client's bytes into these calls and encodes what comes back. The session
// applies the client's rights and the groups' access lists. Handlers run on the node's executor,
// a refusal possibly within the call, and also after the session has been destroyed. Destroying it
// ends its subscriptions. Used on the node's executor only.
#pragma once

#include <deque>
#include <map>
#include <span>

#include <boost/asio/cancellation_signal.hpp>

#include "clients/session/fields.hpp"
#include "clients/session/hub.hpp"
#include "clients/session/permissions.hpp"
#include "node/publish_handlers.hpp"
#include "overlay/peer/subscriptions/client_progress.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/cursor.hpp"
#include "overlay/wire/log_labels.hpp"

namespace canopy::clients {

class Feed;
class FeedMerger;
struct Verb;

struct Content {
  Headers headers;
  Payload payload;
  std::string id = {};  // as in PublishOptions
};

// Precedes the error of a publish that a log with subjects has not stored. Otherwise empty.
inline std::string failed_log_text(const PublishResult& result) {
  if (result.stored_in.empty() || result.persisted) return {};
  return "not stored in '" + result.stored_in + "', which has this name among its --subjects: ";
}

// Encodes the events of one subscription. While it is congested, events stay in the subscription's
// queue, where its flow policy decides what happens to a slow client.
class Sink {
 public:
  virtual ~Sink() = default;

  virtual bool is_open() const { return true; }
  virtual bool congested() const = 0;
  // Called while congested. Waiting subscriptions should take turns.
  virtual void when_writable(std::function<void()> resume) = 0;
  // If not 0, events wait while this many bytes that the sink has sent lack the client's credit.
  virtual std::size_t window() const { return 0; }
  std::size_t uncredited_bytes = 0;
  // Whether the client cancels a consumer's subscription after its end, when it has finished.
  virtual bool releases_consumer() const { return false; }

  // Precedes on_started() and each event, if JoinOptions::cursor is set. It may be unset.
  virtual void on_mark(const wire::CursorMark& /*mark*/) {}
  // Called once. Events follow unless there is an error.
  virtual void on_started(error_code error, const Subscription& subscription) = 0;
  // A run of messages (overlay/peer/subscriptions/message_run.hpp), and the position after it.
  virtual void on_messages(const Message& run, std::uint32_t count,
                           const StreamPosition& position) = 0;
  // Takes a mixed run whole. If it returns false, on_messages() gets the parts.
  virtual bool on_mixed_run(const Message& /*run*/, std::uint32_t /*count*/,
                            const StreamPosition& /*position*/) {
    return false;
  }
  // With SessionLimits::in_order: a batch as in ArrivalOrder::Arrival. Its contents are unchecked.
  virtual void on_named_batch(const wire::Batch& /*batch*/) {}
  // Any other event. Detached is the last.
  virtual void on_notice(const Event& event, const StreamPosition& position) = 0;

  // --- Work, as subscription_reader.hpp defines it ---
  // If not 0, the client confirms its work, and is sent about this many bytes ahead.
  virtual std::size_t work_window() const { return 0; }
  // The daemon is stopping. No more work follows, and the client should hand back what it has.
  virtual void on_recall() {}
  virtual void on_handed_back(std::uint64_t /*passed_on*/, std::uint64_t /*discarded*/,
                              bool /*kept*/) {}
  // How many messages at the end of the last run of work did not go to the client.
  virtual std::uint32_t take_refused() { return 0; }
};

struct SessionLimits {
  std::size_t subscriptions_max = 1024;
  std::size_t queue_bytes_max = std::size_t{32} << 20;  // of all subscriptions together
  std::size_t turn_bytes = std::size_t{64} << 10;       // passed to a sink at a time
  Freshness freshness = Freshness::current;             // of the access lists for sending
  bool in_order = false;                                // across subscriptions (feed_merger.hpp)
};

// What a group's access list must allow.
struct GroupDemand {
  GroupRight right;
  GroupName group;
  std::string token;
};

class Session {
 public:
  using Slot = boost::asio::cancellation_slot;
  // Called for each message, or once with the index `refused` if none may be sent.
  template <class Receipt>
  using OnEach = std::function<void(std::size_t index, error_code, const Receipt&)>;
  static constexpr std::size_t refused = SIZE_MAX;

  Session(Hub& hub, const Client& client, const SessionLimits& limits = {},
          ClientProtocol protocol = ClientProtocol::http)
      : hub_(hub), permissions_(client, protocol, hub.cluster), limits_(limits) {}
  ~Session() { close(); }
  Session(const Session&) = delete;
  Session& operator=(const Session&) = delete;

  Hub& hub() const noexcept { return hub_; }
  const Client& client() const noexcept { return permissions_.client(); }
  Permissions& permissions() noexcept { return permissions_; }
  // Subscriptions that the new rights do not allow end with errc::denied.
  void set_client(const Client& client);

  // For the log. list_as() sets it too. Empty for a local client.
  void set_address(std::string address) { address_ = std::move(address); }
  const std::string& address() const noexcept { return address_; }

  // Shows this client in the verb `clients` until close(). `protocol` must be a literal.
  void list_as(std::string_view protocol, std::string address,
               std::function<std::size_t()> unsent_bytes);
  // Only for a listed session.
  json::object describe() const;

  // The check that precedes all sending. After it, a protocol may call Node::async_publish itself.
  // The checks of names that a pattern or log wants complete in the order of the calls.
  void check_sender(const GroupName& group, const std::string& token,
                    GroupAccess::Handler done) const;

  // For a request that the protocol carries out itself.
  void check(const GroupDemand& demand, GroupAccess::Handler done) const;

  // A slot can cancel only a single message.
  void publish(const GroupName& group, const PublishOptions& options, std::vector<Content> messages,
               OnEach<PublishResult> done, Slot slot = {});
  void anycast(const GroupName& group, const AnycastOptions& options, std::vector<Content> messages,
               OnEach<AnycastResult> done, Slot slot = {});
  // The fastest way. `done` is called as by PublishIntake.
  void publish(const GroupName& group, const PublishOptions& options, const wire::Batch& batch,
               node::BatchCompletion done, node::Recipients recipients = node::Recipients::all,
               const wire::LabelsRef& labels = nullptr);
  // The same for a named batch (overlay/wire/named_batch.hpp). Each name is checked by itself.
  // `done` also gets the ascending indices of the messages that an outcome is about.
  using OnPart = std::function<void(const node::BatchOutcome&, std::span<const std::uint32_t>)>;
  void publish_named(const std::string& creator, const PublishOptions& options,
                     const wire::Batch& batch, wire::LabelsRef labels, OnPart done);
  void request(const GroupName& group, RequestOptions options, Content content,
               const std::function<void(error_code, const RequestResult&)>& done, Slot slot = {});

  // Runs an administrative verb. Throws InvalidRequest. Verbs without a group ignore it.
  void call(const Verb& verb, GroupName group, std::string token, Fields& parameters,
            ResultHandler done);

  // `id` is the client's name for the subscription, and must be free. Returns false at the limit.
  bool subscribe(const std::string& id, GroupName group, JoinOptions options,
                 std::shared_ptr<Sink> sink);
  bool has_subscription(const std::string& id) const { return feeds_.contains(id); }
  // Returns false if it had not started. The sink then gets errc::cancelled.
  bool unsubscribe(const std::string& id);
  // As Subscription::drain(), but queued work goes to other members if there are any. One that is
  // still starting does that first.
  void drain(const std::string& id);
  // The client has processed `count` messages of work since the subscription began, apart from
  // those with the ascending numbers in `unfinished`.
  void confirm(const std::string& id, std::uint64_t count,
               std::span<const std::uint64_t> unfinished = {}, std::uint64_t finished = 0);
  // Frees a part of Sink::window().
  void credit(const std::string& id, std::size_t bytes);
  // The client has read so many of the messages that were sent. The number is negative while it
  // still has messages of an earlier subscription.
  void note_read(const std::string& id, std::int64_t messages);
  void tell_when_caught_up(const std::string& id);
  // The subscription takes no more work, and the rest goes to other members. If none takes any and
  // `may_keep` is set, the client keeps what it was sent. Sink::on_handed_back() follows. With
  // neither flag, a queue member's jobs wait for a replacement, and the outcome counts none.
  void hand_back(const std::string& id, bool may_keep, bool wants_outcome);
  // The daemon is stopping. Returns true while it should wait for this client's work. With
  // `overdue`, all unconfirmed work is handed back without the client.
  bool recall_work(bool overdue) const;
  // Sends the loss reports that wait behind messages.
  void report_losses();
  // Whether a subscription is in a queue group, and must not lose jobs by being slow.
  bool keeps_jobs() const;
  // Later subscriptions are judged by the client's reports, not by their queues.
  void track_progress(std::shared_ptr<detail::ClientProgress> progress);

  // Both concern a request that a subscription has delivered. The error is otherwise not_awaited.
  void reply(const std::string& id, const MessageId& request, Content content, std::uint32_t status,
             std::function<void(error_code)> done, Slot slot = {});
  error_code decline(const std::string& id, const MessageId& request);

  // Call it about once a second, to repeat access checks that found the group's root unavailable.
  void tick();
  // Ends all subscriptions without telling their sinks.
  void close();

 private:
  friend class Feed;

  void check(const GroupName& group, GroupRight right, const std::string& token,
             Freshness freshness, GroupAccess::Handler done) const;

  struct Listing {
    std::shared_ptr<ListedSessions> sessions;
    std::uint64_t id;
    std::string_view protocol;
    std::function<std::size_t()> unsent_bytes;
    MonoTime since;
  };

  Hub& hub_;
  Permissions permissions_;
  const SessionLimits limits_;
  struct Sender {
    GroupAccess::Handler done;
    std::optional<error_code> verdict = {};
  };
  const std::shared_ptr<std::deque<Sender>> senders_ = std::make_shared<std::deque<Sender>>();
  std::shared_ptr<QueueRoom> room_;
  std::shared_ptr<FeedMerger> merger_;
  std::map<std::string, std::shared_ptr<Feed>> feeds_;
  std::string address_;
  std::optional<Listing> listing_;
  std::uint64_t published_ = 0;  // messages and requests, whether or not they were accepted
  std::uint64_t delivered_ = 0;
};

}  // namespace canopy::clients
