// The public Gateway, which stays safe to use after fork() and during exit().
#include <cstdlib>
#include <set>
#include <thread>

#include "gateway/bridges/bridge_source.hpp"
#include "gateway/gateway_core.hpp"
#include "io/operation.hpp"
#include "io/signal_guard.hpp"
#include "node/node_core.hpp"

namespace canopy {
namespace {

using CorePointer = std::unique_ptr<detail::GatewayCore>;

// exit() destroys RocksDB's statics and joins its threads, possibly before an application's global
// destroys its gateway. So the gateways that are still open then are closed first.
class OpenGateways {
 public:
  static void add(CorePointer& core) {
    OpenGateways& all = per_process<OpenGateways>();
    const std::lock_guard lock(all.mutex_);
    all.cores_.insert(&core);
    // The latest handler runs first, and this gateway may have added statics.
    std::ignore = std::atexit(close_all);
  }

  static void remove(CorePointer& core) {
    OpenGateways& all = per_process<OpenGateways>();
    const std::lock_guard lock(all.mutex_);
    all.cores_.erase(&core);
  }

 private:
  // The exiting thread has already lost its thread-local variables, and RocksDB's among them.
  static void close_all() {
    OpenGateways& all = per_process<OpenGateways>();
    const std::lock_guard lock(all.mutex_);
    if (all.cores_.empty()) return;
    const node::SignalGuard guard;
    std::thread([&all] {
      for (CorePointer* core : std::exchange(all.cores_, {})) core->reset();
    }).join();
  }

  std::mutex mutex_;
  std::set<CorePointer*> cores_;
};

bool is_usable(const CorePointer& core) { return core && !core->home.is_parent(); }

std::string reason_for(const CorePointer& core) {
  return core ? forked_error().message() : "the process is exiting";
}

CorePointer open_core(const std::shared_ptr<detail::NodeCore>& node,
                      const boost::asio::any_io_executor& executor, GatewayOptions options) {
  if (node->home.is_parent()) throw StartError(forked_error().message());
  return std::make_unique<detail::GatewayCore>(node, executor, std::move(options));
}

// Without bridges, the process has forked or is exiting, and no executor can be relied on.
template <class... Results>
void refuse_bridge_call(detail::Completion<Results...> done) {
  std::move(done)(fork_count == 0 ? make_error_code(errc::shutting_down) : forked_error(),
                  Results{}...);
}

}  // namespace

Gateway::Gateway(Node& node, GatewayOptions options)
    : core_(open_core(node.core_, node.get_executor(), std::move(options))) {
  OpenGateways::add(core_);
}

Gateway::~Gateway() {
  OpenGateways::remove(core_);
  if (core_ && core_->home.is_parent()) immortal(std::move(core_));
}

std::string Gateway::url() const { return core_ ? core_->url() : std::string(); }
bool Gateway::durable() const { return core_ && core_->durable(); }
std::string Gateway::problem() const {
  return is_usable(core_) ? core_->problem() : reason_for(core_);
}

void Gateway::reload_credentials() {
  if (!is_usable(core_)) throw StartError(reason_for(core_));
  core_->reload_credentials();
}

void Gateway::reload_certificate() {
  if (!is_usable(core_)) throw StartError(reason_for(core_));
  core_->reload_certificate();
}

bool Gateway::drain(std::chrono::milliseconds time_max) {
  return !is_usable(core_) || core_->drain(time_max);
}

BridgeCounts Gateway::bridge_counts() const {
  return is_usable(core_) ? core_->bridges()->counted() : BridgeCounts();
}

std::vector<Counter> Gateway::counters() const {
  return is_usable(core_) ? core_->counters() : std::vector<Counter>();
}

std::shared_ptr<detail::BridgeSet> Gateway::bridges() const {
  return is_usable(core_) ? core_->bridges() : nullptr;
}

void Gateway::start_add(const std::shared_ptr<detail::BridgeSet>& bridges, const BridgeSpec& spec,
                        detail::Completion<BridgeInfo> done) {
  if (!bridges) return refuse_bridge_call(std::move(done));
  bridges->add(detail::bridge_source(spec), spec.queue, spec.from, std::move(done));
}

void Gateway::start_remove(const std::shared_ptr<detail::BridgeSet>& bridges,
                           const BridgeSpec& spec, UnstoredMessages unstored,
                           detail::Completion<> done) {
  if (!bridges) return refuse_bridge_call(std::move(done));
  bridges->remove(detail::bridge_source({spec.group, spec.queue, spec.direction, spec.filter}),
                  spec.queue, unstored, std::move(done));
}

void Gateway::start_list(const std::shared_ptr<detail::BridgeSet>& bridges,
                         detail::Completion<std::vector<BridgeInfo>> done) {
  if (!bridges) return refuse_bridge_call(std::move(done));
  bridges->list(std::move(done));
}

}  // namespace canopy
