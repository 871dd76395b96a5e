#include <utility>

#include <canopy/node.hpp>

#include "node/anycast_handler.hpp"
#include "node/start_operation.hpp"
#include "overlay/peer/subscriptions/open_request.hpp"

namespace canopy {
namespace detail {
namespace {

using client::Client, node::GroupAdmin, node::Inspector, node::Messaging, node::Overlay;

std::size_t size_of(const Payload& payload, const Headers& headers) {
  std::size_t bytes = payload.size();
  for (const auto& [key, value] : headers) bytes += key.size() + value.size();
  return bytes;
}

// For start_on(): one function for a peer, and one for a client.
template <class OfPeer, class OfClient, class... Arguments>
struct Either {
  template <class Host, class Operation>
  requires std::invocable<const OfPeer&, Host&, const Arguments&..., const Operation&>
  void operator()(Host& peer, const Operation& operation) const { call(of_peer, peer, operation); }
  void operator()(Client& client, const auto& operation) const {
    call(of_client, client, operation);
  }
  void call(const auto& function, auto& host, const auto& operation) const {
    std::apply([&](const auto&... held) { std::invoke(function, host, held..., operation); },
               arguments);
  }

  OfPeer of_peer;
  OfClient of_client;
  std::tuple<Arguments...> arguments;
};

template <class OfPeer, class OfClient, class... Arguments>
Either<OfPeer, OfClient, Arguments...> either(OfPeer of_peer, OfClient of_client,
                                              Arguments... arguments) {
  return {of_peer, of_client, {std::move(arguments)...}};
}

// A function of one of the peer's parts.
template <class Part, class Host>
auto in(Part Host::*part, auto function) {
  return [part, function](Host& peer, const auto&... arguments) {
    peer.at_one_time([&] { std::invoke(function, std::invoke(part, peer), arguments...); });
  };
}

// Passes on the outcome of a change to a group, and adds the reason if it is unconfirmed.
template <class... Results>
class ExplainedChange final : public Promise<Results...> {
 public:
  ExplainedChange(Overlay& overlay, std::shared_ptr<node::Operation<Results...>> caller)
      : overlay_(overlay), caller_(std::move(caller)) {}

  void finish(boost::system::error_code error, Results... results) override {
    if (error != errc::unconfirmed || error_cause(error) != ErrorCause::none)
      return caller_->complete(error, std::move(results)...);
    overlay_.explain_unconfirmed([caller = caller_, results...](boost::system::error_code reason) {
      caller->complete(reason, results...);
    });
  }

 private:
  Overlay& overlay_;
  const std::shared_ptr<node::Operation<Results...>> caller_;
};

template <class... Results>
std::shared_ptr<Promise<Results...>> explaining(
    Overlay& overlay, const std::shared_ptr<node::Operation<Results...>>& caller) {
  return std::make_shared<ExplainedChange<Results...>>(overlay, caller);
}

constexpr auto create_group = [](Overlay& overlay, const GroupName& group, const auto& settings,
                                 const auto& operation) {
  if (operation->commit()) overlay.admin().create(group, settings, explaining(overlay, operation));
};

void change_access(Overlay& overlay, const GroupName& group, std::uint64_t version,
                   const AccessList& access, const std::string& secret,
                   const std::shared_ptr<node::Operation<GroupDefinition>>& operation) {
  if (!operation->commit()) return;
  overlay.admin().set_access(group, version, access, secret, explaining(overlay, operation));
}

}  // namespace

NodeRef::NodeRef(std::weak_ptr<NodeCore> core, boost::asio::any_io_executor executor) noexcept
    : core_(std::move(core)), executor_(std::move(executor)) {}

void NodeRef::start(Completion<> done) const {
  start_on(core_, executor_, std::move(done), 0, either(&Overlay::start, &Client::start));
}

void NodeRef::stop(Completion<> done) const {
  start_on(core_, executor_, std::move(done), 0, either(&Overlay::stop, &Client::stop));
}

void NodeRef::wait(Completion<> done) const {
  start_on(core_, executor_, std::move(done), 0, either(&Overlay::wait, &Client::wait));
}

void NodeRef::create(GroupName group, GroupMode mode, Completion<> done) const {
  start_on(core_, executor_, std::move(done), 0,
           either(create_group, &client::create, std::move(group), mode));
}

void NodeRef::create_with(GroupName group, CreateOptions options,
                          Completion<CreateResult> done) const {
  start_on(core_, executor_, std::move(done), 0,
           either(create_group, &client::create_with, std::move(group), std::move(options)));
}

void NodeRef::access(GroupName group, Completion<GroupDefinition> done) const {
  start_on(core_, executor_, std::move(done), 0,
           either(in(&Overlay::admin, &GroupAdmin::access), &client::access, std::move(group)));
}

void NodeRef::set_access(GroupName group, std::uint64_t version, AccessList access,
                         std::string secret, Completion<GroupDefinition> done) const {
  start_on(core_, executor_, std::move(done), 0,
           either(change_access, &client::set_access, std::move(group), version, std::move(access),
                  std::move(secret)));
}

void NodeRef::delete_group(GroupName group, std::string secret, Completion<> done) const {
  start_on(core_, executor_, std::move(done), 0,
           either(in(&Overlay::admin, &GroupAdmin::delete_group), &client::delete_group,
                  std::move(group), std::move(secret)));
}

void NodeRef::join(GroupName group, JoinOptions options, Completion<Subscription> done) const {
  start_on(core_, executor_, std::move(done), 0,
           either(in(&Overlay::messaging, &Messaging::join), &Client::join, std::move(group),
                  std::move(options)));
}

void NodeRef::publish(GroupName&& group, const Payload& payload, PublishOptions&& options,
                      Completion<PublishResult> done) const {
  boost::system::error_code unusable;
  const std::shared_ptr<NodeCore> core = usable(core_, unusable);
  if (!core) return node::refuse(executor_, std::move(done), unusable);
  core->intake().publish(std::move(group), payload, std::move(options), std::move(done));
}

void NodeRef::anycast(GroupName&& group, const Payload& payload, AnycastOptions&& options,
                      Completion<AnycastResult> done) const {
  boost::system::error_code unusable;
  const std::shared_ptr<NodeCore> core = usable(core_, unusable);
  if (!core) return node::refuse(executor_, std::move(done), unusable);
  PublishOptions terms;
  terms.headers = std::move(options.headers);
  terms.members_time = options.within;
  terms.token = std::move(options.token);
  core->intake().publish(
      std::move(group), payload, std::move(terms), node::AnycastHandler{std::move(done)},
      options.wait_for_member ? node::Recipients::one_when_free : node::Recipients::one);
}

void NodeRef::request(GroupName group, Payload payload, RequestOptions options,
                      Completion<RequestResult> done) const {
  const std::size_t bytes = size_of(payload, options.headers);
  // The request's id, once it has one; of the overlay's thread.
  auto id = std::make_shared<wire::MessageId>();
  auto cancelled = [weak = core_, id] {
    const auto core = weak.lock();
    if (!core || core->home.is_parent()) return;
    core->mailbox().post_always([raw = core.get(), id] {
      raw->is_client() ? raw->client().cancel_request(*id)
                       : raw->peer().messaging().cancel_request(*id);
    });
  };
  start_on(core_, executor_, std::move(done), bytes,
           either(in(&Overlay::messaging, &Messaging::request), &Client::request, std::move(group),
                  std::move(payload), std::move(options), id),
           std::move(cancelled));
}

void NodeRef::reply(std::shared_ptr<OpenRequest> request, Payload payload, ReplyOptions options,
                    Completion<> done) const {
  const std::size_t bytes = size_of(payload, options.headers);
  // The next request follows at once only if this reply can be neither cancelled nor refused.
  constexpr std::size_t small_reply_bytes = 4096;
  const std::shared_ptr<NodeCore> core = core_.lock();
  const bool is_certain =
      request && core && bytes <= small_reply_bytes &&
      !boost::asio::get_associated_cancellation_slot(done).is_connected() &&
      wire::encoded_size(options.headers, payload.view(), core->intake().payload_limit());
  const auto posted = start_on(core_, executor_, std::move(done), bytes,
                               either(in(&Overlay::messaging, &Messaging::reply), &Client::reply,
                                      request, std::move(payload), std::move(options)));
  if (is_certain && posted == node::Mailbox::Posted::taken) request->make_way();
}

void NodeRef::status(Completion<NodeStatus> done) const {
  start_on(core_, executor_, std::move(done), 0, either(&Overlay::status, &client::status));
}

void NodeRef::diagnose(Completion<std::vector<Finding>> done) const {
  const std::shared_ptr<NodeCore> core = core_.lock();
  // The overlay's thread must not wait for the disk.
  node::NodeFacts known;
  if (core && !core->home.is_parent()) known.files = core->inspect_files(node::Effort::fresh);
  const auto assess = [known](node::Overlay& overlay, const auto& operation) {
    overlay.assess(node::Effort::fresh, known, [operation](auto error, node::Health health) {
      operation->complete(error, std::move(health.assessment.findings));
    });
  };
  start_on(core_, executor_, std::move(done), 0, either(assess, &client::diagnose));
}

void NodeRef::ring(Completion<Ring> done) const {
  start_on(core_, executor_, std::move(done), 0,
           either(in(&Overlay::inspector, &Inspector::ring), &client::ring));
}

void NodeRef::route(Key key, Completion<Route> done) const {
  start_on(core_, executor_, std::move(done), 0,
           either(in(&Overlay::inspector, &Inspector::route), &client::route, key));
}

void NodeRef::tree(GroupName group, std::string secret, Completion<Tree> done) const {
  start_on(core_, executor_, std::move(done), 0,
           either(in(&Overlay::inspector, &Inspector::tree), &client::tree, std::move(group),
                  std::move(secret)));
}

void NodeRef::member_count(GroupName group, std::string secret,
                           Completion<MemberCount> done) const {
  start_on(core_, executor_, std::move(done), 0,
           either(in(&Overlay::subscribers, &node::SubscriberSurvey::count_members),
                  &client::member_count, std::move(group), std::move(secret)));
}

void NodeRef::groups(Completion<std::vector<GroupInfo>> done) const {
  start_on(core_, executor_, std::move(done), 0,
           either(in(&Overlay::inspector, &Inspector::groups), &client::groups));
}

}  // namespace detail

Node::Node(boost::asio::any_io_executor executor, NodeOptions options)
    : core_(std::make_shared<detail::NodeCore>(executor, std::move(options))),
      ref_(core_, executor),
      executor_(std::move(executor)) {}

Node::Node(boost::asio::any_io_executor executor, std::shared_ptr<detail::NodeCore> core)
    : core_(std::move(core)), ref_(core_, executor), executor_(std::move(executor)) {}

Node::~Node() { core_->home.is_parent() ? void(immortal(std::move(core_))) : core_->close(); }

void Node::decline(const Message& request) noexcept {
  if (request.request && request.request->handle) request.request->handle->decline();
}

void Node::reload_certificates() { core_->reload_certificates(); }

std::size_t Node::payload_bytes_max() const { return core_->payload_bytes_max(); }

std::string Node::listen_address() const { return core_->listen_address(); }

PeerInfo Node::self() const { return core_->self(); }

std::string Node::failure() const { return core_->failure(); }

bool Node::is_inherited() const noexcept { return core_->home.is_parent(); }

Beginning Node::beginning() const { return core_->beginning(); }

boost::asio::any_io_executor Node::get_executor() const { return executor_; }

}  // namespace canopy
