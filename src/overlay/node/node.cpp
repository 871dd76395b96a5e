#include <utility>

#include <canopy/node.hpp>

#include "overlay/node/anycast_handler.hpp"
#include "overlay/node/start_operation.hpp"
#include "overlay/node/subscriptions/open_request.hpp"

namespace canopy {
namespace detail {
namespace {

std::size_t size_of(const Payload& payload, const Headers& headers) {
  std::size_t bytes = payload.size();
  for (const auto& [key, value] : headers) bytes += key.size() + value.size();
  return bytes;
}

}  // namespace

NodeRef::NodeRef(std::weak_ptr<NodeCore> core, boost::asio::any_io_executor executor) noexcept
    : core_(std::move(core)), executor_(std::move(executor)) {}

void NodeRef::start(Completion<> done) const {
  start_on(core_, executor_, std::move(done), 0,
           [](node::Overlay& overlay, const auto& operation) { overlay.start(operation); });
}

void NodeRef::stop(Completion<> done) const {
  start_on(core_, executor_, std::move(done), 0,
           [](node::Overlay& overlay, const auto& operation) { overlay.stop(operation); });
}

void NodeRef::wait(Completion<> done) const {
  start_on(core_, executor_, std::move(done), 0,
           [](node::Overlay& overlay, const auto& operation) { overlay.wait(operation); });
}

void NodeRef::create(GroupName group, GroupMode mode, Completion<> done) const {
  start_on(core_, executor_, std::move(done), 0,
           [group = std::move(group), mode](node::Overlay& overlay, const auto& operation) {
             overlay.admin().create(group, mode, operation);
           });
}

void NodeRef::create_with(GroupName group, CreateOptions options,
                          Completion<CreateResult> done) const {
  start_on(core_, executor_, std::move(done), 0,
           [group = std::move(group), options = std::move(options)](node::Overlay& overlay,
                                                                    const auto& operation) {
             overlay.admin().create(group, options, operation);
           });
}

void NodeRef::access(GroupName group, Completion<GroupDefinition> done) const {
  start_on(core_, executor_, std::move(done), 0,
           [group = std::move(group)](node::Overlay& overlay, const auto& operation) {
             overlay.admin().access(group, operation);
           });
}

void NodeRef::set_access(GroupName group, std::uint64_t version, AccessList access,
                         std::string secret, Completion<GroupDefinition> done) const {
  start_on(core_, executor_, std::move(done), 0,
           [group = std::move(group), version, access = std::move(access),
            secret = std::move(secret)](node::Overlay& overlay, const auto& operation) {
             overlay.admin().set_access(group, version, access, secret, operation);
           });
}

void NodeRef::delete_group(GroupName group, std::string secret, Completion<> done) const {
  start_on(core_, executor_, std::move(done), 0,
           [group = std::move(group), secret = std::move(secret)](node::Overlay& overlay,
                                                                  const auto& operation) {
             overlay.admin().delete_group(group, secret, operation);
           });
}

void NodeRef::join(GroupName group, JoinOptions options, Completion<Subscription> done) const {
  start_on(core_, executor_, std::move(done), 0,
           [group = std::move(group), options](node::Overlay& overlay, const auto& operation) {
             overlay.messaging().join(group, options, operation);
           });
}

void NodeRef::publish(GroupName group, Payload payload, PublishOptions options,
                      Completion<PublishResult> done) const {
  if (const std::shared_ptr<NodeCore> core = core_.lock()) {
    core->intake().publish(std::move(group), payload, std::move(options), std::move(done));
  } else {
    node::Operation<PublishResult>::start(executor_, std::move(done))->fail(errc::shutting_down);
  }
}

void NodeRef::anycast(GroupName group, Payload payload, AnycastOptions options,
                      Completion<AnycastResult> done) const {
  const std::shared_ptr<NodeCore> core = core_.lock();
  if (!core)
    return node::Operation<AnycastResult>::start(executor_, std::move(done))
        ->fail(errc::shutting_down);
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
    if (!core) return;
    core->mailbox().post_always(
        [raw = core.get(), id] { raw->overlay().messaging().cancel_request(*id); });
  };
  start_on(
      core_, executor_, std::move(done), bytes,
      [group = std::move(group), payload = std::move(payload), options = std::move(options), id](
          node::Overlay& overlay, const auto& operation) {
        overlay.messaging().request(group, payload, options, id, operation);
      },
      std::move(cancelled));
}

void NodeRef::reply(std::shared_ptr<OpenRequest> request, Payload payload, ReplyOptions options,
                    Completion<> done) const {
  const std::size_t bytes = size_of(payload, options.headers);
  start_on(core_, executor_, std::move(done), bytes,
           [request = std::move(request), payload = std::move(payload),
            options = std::move(options)](node::Overlay& overlay, const auto& operation) {
             overlay.messaging().reply(request, payload, options, operation);
           });
}

void NodeRef::status(Completion<NodeStatus> done) const {
  start_on(core_, executor_, std::move(done), 0,
           [](node::Overlay& overlay, const auto& operation) { overlay.status(operation); });
}

void NodeRef::diagnose(Completion<std::vector<Finding>> done) const {
  const std::shared_ptr<NodeCore> core = core_.lock();
  // The overlay's thread must not wait for the disk.
  node::NodeFacts known;
  if (core) known.files = core->inspect_files(node::Effort::fresh);
  start_on(
      core_, executor_, std::move(done), 0, [known](node::Overlay& overlay, const auto& operation) {
        overlay.assess(node::Effort::fresh, known, [operation](auto error, node::Health health) {
          operation->complete(error, std::move(health.assessment.findings));
        });
      });
}

void NodeRef::ring(Completion<Ring> done) const {
  start_on(core_, executor_, std::move(done), 0, [](node::Overlay& overlay, const auto& operation) {
    overlay.inspector().ring(operation);
  });
}

void NodeRef::route(Key key, Completion<Route> done) const {
  start_on(core_, executor_, std::move(done), 0,
           [key](node::Overlay& overlay, const auto& operation) {
             overlay.inspector().route(key, operation);
           });
}

void NodeRef::tree(GroupName group, std::string secret, Completion<Tree> done) const {
  start_on(core_, executor_, std::move(done), 0,
           [group = std::move(group), secret = std::move(secret)](node::Overlay& overlay,
                                                                  const auto& operation) {
             overlay.inspector().tree(group, secret, operation);
           });
}

void NodeRef::member_count(GroupName group, std::string secret,
                           Completion<MemberCount> done) const {
  start_on(core_, executor_, std::move(done), 0,
           [group = std::move(group), secret = std::move(secret)](node::Overlay& overlay,
                                                                  const auto& operation) {
             overlay.inspector().member_count(group, secret, operation);
           });
}

void NodeRef::groups(Completion<std::vector<GroupInfo>> done) const {
  start_on(core_, executor_, std::move(done), 0, [](node::Overlay& overlay, const auto& operation) {
    overlay.inspector().groups(operation);
  });
}

}  // namespace detail

Node::Node(boost::asio::any_io_executor executor, NodeOptions options)
    : core_(std::make_shared<detail::NodeCore>(executor, std::move(options))),
      ref_(core_, executor),
      executor_(std::move(executor)) {}

Node::~Node() { core_->close(); }

void Node::decline(const Message& request) noexcept {
  if (request.request && request.request->handle) request.request->handle->decline();
}

void Node::reload_certificates() { core_->reload_certificates(); }

std::string Node::listen_address() const { return core_->listen_address(); }

PeerInfo Node::self() const { return core_->self(); }

std::string Node::failure() const { return core_->failure(); }

Beginning Node::beginning() const { return core_->beginning(); }

boost::asio::any_io_executor Node::get_executor() const { return executor_; }

}  // namespace canopy
