// The subscriptions of one NATS connection, and the encoding of their messages. Used on the node's
// executor only.
//
// A client's message to its own subscription travels through the overlay like any other. It is
// marked with its sender, so that it can be hidden from a client that wants no echo, and so that a
// PONG or an UNSUB can wait for it.
#pragma once

#include <set>
#include <unordered_map>

#include "clients/nats/context.hpp"
#include "clients/nats/envelope.hpp"
#include "clients/nats/subject_index.hpp"
#include "io/http/connection.hpp"
#include "overlay/peer/subscriptions/subscription_reader.hpp"

namespace canopy::clients::nats {

class SubscriberSet {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    // is_settled() or another condition that commands wait for may have changed.
    virtual void wake() = 0;
    // A subscription could not start, or has ended without an UNSUB.
    virtual void on_refused(std::string_view filter, std::string_view queue, error_code error) = 0;
    virtual void on_too_slow() = 0;
    virtual void on_dropped() = 0;  // by a publisher
    // A subscription has started that not every peer knows yet.
    virtual void on_head_start(detail::KnownTo known_to) = 0;
  };

  // All references must outlive it.
  SubscriberSet(Context& context, net::Connection& connection, Session& session,
                const ConnectOptions& options, Owner& owner, std::uint64_t client_id);
  ~SubscriberSet();

  std::size_t size() const noexcept { return by_sid_.size(); }
  bool contains(std::string_view sid) const { return by_sid_.contains(sid); }
  // The filters of up to `count` arbitrary subscriptions, valid until the set changes.
  std::multiset<std::string_view> some_filters(std::size_t count) const;
  bool matches(std::string_view subject) const;
  // Whether a subscription matches, and the client may do more than watch.
  bool serves(std::string_view subject) const;
  bool may_add(std::string_view filter, std::string_view queue) const;
  std::size_t joining() const noexcept { return joining_; }
  bool is_draining(std::string_view sid) const { return draining_by_sid_.contains(sid); }
  std::size_t draining() const noexcept { return draining_by_sid_.size(); }
  std::uint64_t delivered() const noexcept { return delivered_; }
  // No subscription is starting, ending, or waiting for a message of this client.
  bool is_settled() const noexcept { return joining_ + draining_by_sid_.size() + echoes_ == 0; }

  // The filter must be valid, and the sid neither in use nor draining.
  void add(std::string_view filter, std::string_view queue, std::string_view sid);
  // Ends a subscription once it has had `messages_max` in all. With 0, it still gets what has
  // arrived for it. Returns false if that must wait for a message of this client.
  bool remove(std::string_view sid, std::uint64_t messages_max, bool is_publishing);
  // Ends the queue subscriptions whose work another daemon can take over.
  void drain_shared_work();
  bool has_queue_members() const;
  void clear();

  // Notes that the client publishes to the subject. Returns the mark for the message, if it needs
  // one.
  std::string_view expect_echo(std::string_view subject);
  // Stops waiting for the client's own messages, because they may never arrive.
  void forget_echoes();
  bool awaits_echoes() const noexcept { return echoes_ != 0; }

  // Sends the server's own answer to a subscription of this client. Returns false if none matches.
  bool answer(std::string_view subject, const Envelope& envelope);

 private:
  class Subscriber;

  void drain(Subscriber& subscriber);
  void forget(Subscriber& subscriber);
  void deliver(Subscriber& subscriber, const Message& run, std::uint32_t count);
  void deliver(Subscriber& subscriber, const Payload& named, std::uint32_t count);
  // The steps of both. address() returns false if the subject cannot be sent.
  bool address(const Subscriber& subscriber, std::string_view subject);
  void append(Subscriber& subscriber, std::string_view subject, const Headers& headers,
              std::string_view payload, const Payload& holder);
  void finish_delivery(Subscriber& subscriber);
  void lose(const Subscriber& subscriber, std::uint64_t count, LossCause cause);

  Context& context_;
  net::Connection& connection_;
  Session& session_;
  const ConnectOptions& options_;
  Owner& owner_;
  const std::uint64_t client_id_;
  const std::string sender_;  // unique in the cluster
  std::unordered_map<std::string_view, std::shared_ptr<Subscriber>> by_sid_;
  std::unordered_map<std::string_view, Subscriber*> draining_by_sid_;
  SubjectIndex<Subscriber> index_;  // of those in by_sid_
  std::uint64_t made_ = 0;
  std::uint64_t delivered_ = 0;
  std::size_t joining_ = 0;
  std::size_t echoes_ = 0;
};

}  // namespace canopy::clients::nats
