#include "c_api/node_state.hpp"

#include "base/error_cause.hpp"
#include "base/text.hpp"
#include "node/publish_intake.hpp"

namespace canopy::c_api {
namespace {

constexpr std::size_t window_bytes_max = std::size_t{16} << 20;
constexpr int handover_ms_min = 1000;

}  // namespace

// The window leaves room in the mailbox for other calls.
NodeState::NodeState(const NodeOptions& options)
    : is_client(options.client.is_set()),
      cluster(options.cluster),
      payload_bytes_max(options.payload_bytes_max),
      window(std::min(window_bytes_max, options.mailbox_bytes_max / 4)),
      node_(std::make_unique<Node>(loop_.context().get_executor(), options)) {
  dialability = node::PublishIntake::of(*node_).dialability;
  loop_.start();
}

NodeState::~NodeState() {
  if (!closed_) close(Deadline(0));
}

void NodeState::require_open() const {
  if (home.is_parent()) throw CallError(forked_error());
  if (closed_) throw CallError(CANOPY_SHUTTING_DOWN, "the node is closed");
}

void NodeState::attach(const std::shared_ptr<Part>& part, bool is_owned) {
  const std::lock_guard lock(parts_mutex_);
  // Removing the ended ones only before the list would grow keeps this cheap.
  if (parts_.size() == parts_.capacity())
    std::erase_if(parts_, std::mem_fn(&std::weak_ptr<Part>::expired));
  parts_.push_back(part);
  if (is_owned) owned_parts_.push_back(part);
}

FailureCount NodeState::close(const Deadline& deadline) {
  if (home.is_parent()) require_open();
  const std::lock_guard closing(closing_);
  require_open();
  closed_ = true;
  window.close();
  { const std::lock_guard calls_have_started(node_mutex_); }
  std::vector<std::shared_ptr<Part>> parts;
  for (const auto& part : std::exchange(parts_, {}))
    if (auto alive = part.lock()) parts.push_back(std::move(alive));
  for (const auto& part : parts) part->interrupt();
  const std::size_t unacknowledged = window.drain(deadline);
  FailureCount failed = failures_.take_all();
  failed.add({unacknowledged, CANOPY_TIMED_OUT,
              "it was not acknowledged in time, and may still be delivered"});
  for (const auto& part : parts) part->finish(deadline);
  owned_parts_.clear();

  const int left_ms = deadline.left_ms();
  const Deadline handover(left_ms < 0 ? left_ms : std::max(left_ms, handover_ms_min));
  const auto stopped = std::make_shared<OperationWith<>>(context(), handover);
  node_->async_stop(stopped->handler());
  stopped->wait(handover);
  node_.reset();
  loop_.drain();
  return failed;
}

GroupName group_named(const char* text) {
  GroupName group = GroupName::parse(required(text, "group"));
  if (!is_valid_name(group.name) || !(group.creator.empty() || is_valid_name(group.creator)))
    throw CallError(errc::bad_name, "'" + printable(text) + "'");
  return group;
}

}  // namespace canopy::c_api
