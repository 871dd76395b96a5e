#include "clients/session/session.hpp"

#include <utility>

#include <boost/asio/bind_cancellation_slot.hpp>
#include <boost/asio/post.hpp>
#include <fmt/format.h>

#include "base/text/excerpt.hpp"
#include "clients/session/admin_log.hpp"
#include "clients/session/feed.hpp"
#include "clients/session/feed_merger.hpp"
#include "clients/session/verbs.hpp"
#include "node/publish_intake.hpp"

namespace canopy::clients {

namespace {

// Returns the handler of an access check, which calls `send(options, payload, handler)` for each
// message.
template <class Receipt, class Options, class Send>
auto sending_each(Options options, std::vector<Content> messages, Session::OnEach<Receipt> done,
                  Session::Slot slot, Send send) {
  return
      [options = std::move(options), messages = std::move(messages), slot, send = std::move(send),
       done = std::make_shared<decltype(done)>(std::move(done))](error_code refusal) mutable {
        if (refusal) return (*done)(Session::refused, refusal, {});
        for (std::size_t index = 0; index < messages.size(); ++index) {
          options.headers = std::move(messages[index].headers);
          if constexpr (requires { options.id; }) options.id = std::move(messages[index].id);
          auto sent = [done, index](error_code error, const Receipt& receipt) {
            (*done)(index, error, receipt);
          };
          send(options, std::move(messages[index].payload),
               boost::asio::bind_cancellation_slot(slot, std::move(sent)));
        }
      };
}

}  // namespace

void Session::list_as(std::string_view protocol, std::string address,
                      std::function<std::size_t()> unsent_bytes) {
  set_address(std::move(address));
  listing_ = Listing{hub_.sessions, ++hub_.last_client_id, protocol, std::move(unsent_bytes),
                     hub_.timers.now()};
  hub_.sessions->emplace(listing_->id, this);
}

json::object Session::describe() const {
  constexpr std::size_t groups_max = 8;
  constexpr std::size_t name_bytes_max = 512;
  const Listing& listing = listing_.value();
  json::array groups;
  for (auto feed = feeds_.begin(); feed != feeds_.end() && groups.size() < groups_max; ++feed)
    groups.emplace_back(
        printable_excerpt(feed->second->group().to_string(hub_.cluster), name_bytes_max));
  std::uint64_t unread = 0;
  for (const auto& [id, feed] : feeds_) unread += feed->unread();
  const std::string name = feeds_.empty() ? "" : feeds_.begin()->second->subscriber();
  return {{"id", listing.id},
          {"protocol", listing.protocol},
          {"address", address_},
          {"token_fingerprint", client().fingerprint()},
          {"name", printable_excerpt(name, name_bytes_max)},
          {"connected_ms", (hub_.timers.now() - listing.since) / std::chrono::milliseconds(1)},
          {"subscriptions", feeds_.size()},
          {"groups", std::move(groups)},
          {"published", published_},
          {"delivered", delivered_},
          {"unread", unread},
          {"unsent_bytes", listing.unsent_bytes()}};
}

void Session::check(const GroupName& group, GroupRight right, const std::string& token,
                    Freshness freshness, GroupAccess::Handler done) const {
  if (client().is_local || hub_.access.exempts(client(), right, token)) return done({});
  hub_.access.check(group, right, token, freshness, std::move(done));
}

void Session::check(const GroupDemand& demand, GroupAccess::Handler done) const {
  check(demand.group, demand.right, demand.token, Freshness::current, std::move(done));
}

void Session::check_sender(const GroupName& group, const std::string& token,
                           GroupAccess::Handler done) const {
  if (!permissions_.may_publish(group)) return done(errc::denied);
  if (client().is_local || (senders_->empty() && node::PublishIntake::of(hub_.node).classify(
                                                     group) == node::NameClass::group))
    return check(group, GroupRight::publish, token, limits_.freshness, std::move(done));
  Sender& sender = senders_->emplace_back(Sender{std::move(done)});
  check(group, GroupRight::publish, token, limits_.freshness,
        [line = senders_, &sender](error_code verdict) {
          sender.verdict = verdict;
          while (!line->empty() && line->front().verdict) {
            const Sender next = std::move(line->front());
            line->pop_front();
            next.done(*next.verdict);
          }
        });
}

void Session::publish(const GroupName& group, const PublishOptions& options,
                      std::vector<Content> messages, OnEach<PublishResult> done, Slot slot) {
  published_ += messages.size();
  auto send = [&node = hub_.node, group = group](const auto& each, Payload payload, auto sent) {
    node.async_publish(group, std::move(payload), each, std::move(sent));
  };
  check_sender(group, options.token,
               [&node = hub_.node, chain = options.chain,
                then = sending_each(options, std::move(messages), std::move(done), slot,
                                    std::move(send))](error_code refusal) mutable {
                 if (refusal) node::PublishIntake::of(node).break_chain(chain);
                 then(refusal);
               });
}

void Session::anycast(const GroupName& group, const AnycastOptions& options,
                      std::vector<Content> messages, OnEach<AnycastResult> done, Slot slot) {
  published_ += messages.size();
  const auto send = [&node = hub_.node, group](const auto& each, Payload payload, auto sent) {
    node.async_anycast(group, std::move(payload), each, std::move(sent));
  };
  check_sender(group, options.token,
               sending_each(options, std::move(messages), std::move(done), slot, send));
}

void Session::publish(const GroupName& group, const PublishOptions& options,
                      const wire::Batch& batch, node::BatchCompletion done,
                      node::Recipients recipients, const wire::LabelsRef& labels) {
  published_ += batch.count;
  const auto report = [executor = hub_.node.get_executor(),
                       done = std::move(done)](node::BatchOutcome outcome) {
    boost::asio::post(executor, [done, outcome = std::move(outcome)] { done(outcome); });
  };
  check_sender(group, options.token, [=, &node = hub_.node](error_code refusal) {
    if (!refusal)
      return node::PublishIntake::of(node).publish(group, batch, options, report, recipients,
                                                   labels);
    node::PublishIntake::of(node).break_chain(options.chain);
    node::BatchOutcome outcome;
    outcome.count = batch.count;
    outcome.error = refusal;
    report(outcome);
  });
}

void Session::request(const GroupName& group, RequestOptions options, Content content,
                      const std::function<void(error_code, const RequestResult&)>& done,
                      Slot slot) {
  ++published_;
  options.headers = std::move(content.headers);
  check_sender(group, options.token, [=, &node = hub_.node](error_code refusal) {
    if (refusal) return done(refusal, {});
    node.async_request(group, content.payload, options,
                       boost::asio::bind_cancellation_slot(slot, done));
  });
}

void Session::call(const Verb& verb, GroupName group, std::string token, Fields& parameters,
                   ResultHandler done) {
  permissions_.require(verb, group);
  VerbAction action = verb.prepare(parameters);
  parameters.refuse_unknown();
  if (verb.rights == Rights::admin) log_admin_action(*this, verb.name, group, parameters);
  if (verb.group_right == GroupRight::manage) done = with_manage_remedy(std::move(done));
  const VerbCall call{hub_, permissions_, std::move(group), std::move(token), std::move(done)};
  if (!verb.group_right) return action(call);
  const bool publishes =
      verb.has(Verb::has_direction) && bridge_direction(parameters) == BridgeDirection::to_group;
  check(call.group, publishes ? GroupRight::publish : *verb.group_right, call.token,
        Freshness::current,
        [call, action](error_code error) { error ? call.done(failure(error)) : action(call); });
}

bool Session::subscribe(const std::string& id, GroupName group, JoinOptions options,
                        std::shared_ptr<Sink> sink) {
  if (feeds_.size() >= limits_.subscriptions_max) return false;
  if (!room_) room_ = std::make_shared<QueueRoom>(limits_.queue_bytes_max);
  if (limits_.in_order && !merger_) {
    merger_ = std::make_shared<FeedMerger>(hub_.node.get_executor(), limits_.queue_bytes_max,
                                           limits_.turn_bytes);
  }
  options.shared_room = room_;
  const auto feed = feeds_[id] =
      std::make_shared<Feed>(*this, id, std::move(group), std::move(options), std::move(sink));
  feed->start();
  return true;
}

bool Session::unsubscribe(const std::string& id) {
  return std::shared_ptr(feeds_.at(id))->cancel();
}

void Session::drain(const std::string& id) {
  if (const auto feed = feeds_.find(id); feed != feeds_.end()) feed->second->drain();
}

void Session::confirm(const std::string& id, std::uint64_t count,
                      std::span<const std::uint64_t> unfinished, std::uint64_t finished) {
  if (const auto feed = feeds_.find(id); feed != feeds_.end())
    std::shared_ptr(feed->second)->confirm(count, unfinished, finished);
}

void Session::note_read(const std::string& id, std::int64_t messages) {
  if (const auto feed = feeds_.find(id); feed != feeds_.end()) feed->second->note_read(messages);
}

void Session::tell_when_caught_up(const std::string& id) {
  if (const auto feed = feeds_.find(id); feed != feeds_.end()) feed->second->tell_when_caught_up();
}

void Session::credit(const std::string& id, std::size_t bytes) {
  if (const auto feed = feeds_.find(id); feed != feeds_.end()) feed->second->credit(bytes);
}

void Session::hand_back(const std::string& id, bool may_keep, bool wants_outcome) {
  if (const auto feed = feeds_.find(id); feed != feeds_.end())
    feed->second->hand_back(may_keep, wants_outcome);
}

bool Session::recall_work(bool overdue) const {
  bool waits = false;
  for (const auto& [id, feed] : feeds_) waits |= feed->recall_work(overdue);
  return waits;
}

void Session::report_losses() {
  for (auto next = feeds_.begin(); next != feeds_.end();)
    std::shared_ptr((next++)->second)->report_losses();
}

bool Session::keeps_jobs() const {
  return std::ranges::any_of(feeds_, [](const auto& feed) { return feed.second->keeps_jobs(); });
}

void Session::set_client(const Client& client) {
  permissions_.set_client(client);
  for (auto next = feeds_.begin(); next != feeds_.end();)
    std::shared_ptr((next++)->second)->review_rights();  // it may remove itself
}

void Session::track_progress(std::shared_ptr<detail::ClientProgress> progress) {
  room_ = std::make_shared<QueueRoom>(limits_.queue_bytes_max);
  detail::SubscriptionReader::track(*room_, std::move(progress));
}

void Session::reply(const std::string& id, const MessageId& request, Content content,
                    std::uint32_t status, std::function<void(error_code)> done, Slot slot) {
  const auto feed = feeds_.find(id);
  if (feed == feeds_.end()) return done(errc::not_awaited);
  const auto asked = feed->second->requests.extract(request);
  if (!asked) return done(errc::not_awaited);
  const auto replied = [weak = std::weak_ptr(feed->second), message = asked.mapped(),
                        done = std::move(done)](error_code error) {
    // The reply is still owed, and the client may try again.
    if (const auto open = weak.lock(); open && error == errc::queue_full)
      open->requests.insert_or_assign(message.id, message);
    done(error);
  };
  hub_.node.async_reply(asked.mapped(), std::move(content.payload),
                        {std::move(content.headers), status},
                        boost::asio::bind_cancellation_slot(slot, replied));
}

error_code Session::decline(const std::string& id, const MessageId& request) {
  const auto feed = feeds_.find(id);
  if (feed == feeds_.end()) return errc::not_awaited;
  const auto asked = feed->second->requests.extract(request);
  if (!asked) return errc::not_awaited;
  Node::decline(asked.mapped());
  return {};
}

void Session::tick() {
  for (auto next = feeds_.begin(); next != feeds_.end();)
    std::shared_ptr((next++)->second)->retry();  // it may remove itself
}

void Session::close() {
  if (const auto listing = std::exchange(listing_, std::nullopt))
    listing->sessions->erase(listing->id);
  while (!feeds_.empty()) std::shared_ptr(feeds_.begin()->second)->disconnect();
}

}  // namespace canopy::clients
