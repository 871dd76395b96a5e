// Runs a job of file distribution on a canopy::Node, or on another `Host` that has the same
// operations. The job has its own event loop, which need not be the one of the host's handlers.
#pragma once

#include <boost/asio/post.hpp>

#include <canopy/access.hpp>
#include <canopy/publish.hpp>
#include <canopy/request.hpp>
#include <canopy/subscription.hpp>

#include "files/host/loop_env.hpp"
#include "overlay/peer/catalogs/catalog_rules.hpp"

namespace canopy::files {

inline Problem problem_from(const boost::system::error_code& error) {
  return error ? Problem{static_cast<errc>(error.value()), error.message()} : Problem();
}

inline Payload payload_of(const Buffer& bytes) { return {bytes.slab(), bytes.view()}; }

inline Buffer buffer_of(const Payload& bytes) {
  return {std::shared_ptr<const char[]>(bytes.owner(), bytes.view().data()), 0, bytes.size()};
}

template <class Host>
class NodeEnv : public LoopEnv {
 public:
  // `subscriber` is the name of its subscriptions.
  NodeEnv(const std::shared_ptr<boost::asio::io_context>& loop, Locality locality, Host& node,
          std::string token, std::string subscriber)
      : LoopEnv(*loop, std::move(locality)),
        weak_loop_(loop),
        node_(node),
        token_(std::move(token)),
        subscriber_(std::move(subscriber)) {}

  bool node_stopped() const noexcept { return node_stopped_; }

 protected:
  using error_code = boost::system::error_code;
  using OnDefinition = std::function<void(error_code, GroupDefinition)>;

  Host& node() noexcept { return node_; }
  // As client::restrictions().
  virtual void ask_for_restrictions(const GroupName& group, OnDefinition done) = 0;

 private:
  struct Member {
    Interest interest;
    Done on_state;
    Subscription subscription = {};
    bool left = false;
  };

  // Moves a completion to the loop, which no longer runs once this object is gone.
  template <class Handler>
  auto on_loop(Handler handler) {
    return [this, weak = weak_loop_, handler = std::move(handler)](error_code error,
                                                                   auto... results) {
      const auto loop = weak.lock();
      if (!loop) return;
      boost::asio::post(*loop, [this, handler, error, ... values = std::move(results)]() mutable {
        node_stopped_ |= error == errc::shutting_down;
        handler(problem_from(error), std::move(values)...);
      });
    };
  }

  Task join(const Interest& interest, Done on_state) override {
    const auto member = std::make_shared<Member>(Member{interest, std::move(on_state)});
    const JoinOptions options{
        .queue_bytes_max = std::size_t{8} << 20,
        .accept_anycast = false,
        .requests = interest.requests,
        .token = token_,
        .last = interest.last,
        .flow = FlowPolicy::automatic,
        .name = interest.needs_majority ? peer::majority_subscriber : subscriber_};
    node_.async_join({interest.group, here.creator}, options,
                     on_loop([this, member](const Problem& problem, Subscription joined) {
                       if (member->left) return;
                       member->subscription = std::move(joined);
                       if (!problem) receive(member);
                       member->on_state(problem);
                     }));
    return [member] {
      member->left = true;
      member->subscription.leave();
    };
  }

  void receive(const std::shared_ptr<Member>& member) {
    member->subscription.async_receive(
        16, on_loop([this, member](const Problem& problem, const std::vector<Event>& events) {
          for (const Event& event : events)
            if (!member->left) deliver(*member, event);
          if (!member->left) problem ? member->on_state(problem) : receive(member);
        }));
  }

  void deliver(const Member& member, const Event& event) {
    if (const auto* message = std::get_if<Message>(&event)) {
      const auto respond = [this, request = *message](const std::optional<Buffer>& reply) {
        if (reply) node_.async_reply(request, payload_of(*reply), {}, [](error_code) {});
      };
      // Letting go of a request without a reply declines it.
      member.interest.on_message(buffer_of(message->payload),
                                 message->request ? Respond(respond) : nullptr);
    } else if (std::holds_alternative<NoLast>(event)) {
      member.interest.on_message({}, nullptr);
    } else if (const auto* detached = std::get_if<Detached>(&event)) {
      member.on_state(problem_from(detached->reason));
    } else if (member.interest.last && !std::holds_alternative<Sync>(event)) {
      member.on_state({errc::not_joined, "messages were lost"});
    }
  }

  void publish(const std::string& group, Buffer payload, Done done) override {
    node_.async_publish(
        {group, here.creator}, payload_of(payload), {.token = token_},
        on_loop([done](const Problem& problem, const PublishResult&) { done(problem); }));
  }

  void request(const std::string& group, Buffer payload, bool to_all, OnReplies done) override {
    RequestOptions options{.to = to_all ? Audience::all : Audience::one, .token = token_};
    if (to_all) options.within = members_time;
    node_.async_request({group, here.creator}, payload_of(payload), options,
                        on_loop([done, to_all](Problem problem, const RequestResult& result) {
                          if (to_all && !problem && !result.complete)
                            problem.code = errc::timed_out;
                          std::vector<Buffer> replies;
                          replies.reserve(result.replies.size());
                          for (const Reply& reply : result.replies)
                            replies.push_back(buffer_of(reply.payload));
                          done(problem, replies);
                        }));
  }

  void create(const std::string& group, Done done) override {
    node_.async_create(
        {group, here.creator}, CreateOptions{.token = token_},
        on_loop([done](const Problem& problem, const CreateResult&) { done(problem); }));
  }

  void remove(const std::string& group, Done done) override {
    node_.async_delete_group({group, here.creator}, token_, on_loop(std::move(done)));
  }

  void ask_restriction(OnRestriction done) override {
    const auto tell = [done](const Problem& problem, const GroupDefinition& group) {
      done(problem, {group.created, group.access && !group.access->publish.everybody});
    };
    const GroupName name{here.group, here.creator};
    node_.async_access(
        name, on_loop([this, name, tell](const Problem& problem, const GroupDefinition& group) {
          if (problem.code != errc::denied) return tell(problem, group);
          // A client's token may lack the right to read the list.
          ask_for_restrictions(name, on_loop(tell));
        }));
  }

  const std::weak_ptr<boost::asio::io_context> weak_loop_;
  Host& node_;
  const std::string token_;
  const std::string subscriber_;
  bool node_stopped_ = false;
};

}  // namespace canopy::files
