#include "c_api/started_call.hpp"

#include <deque>

#include "base/error_cause.hpp"
#include "c_api/ready_flag.hpp"
#include "io/log.hpp"
#include "io/signal_guard.hpp"

namespace canopy::c_api {
namespace {

// It has at most one tag for each call that was added.
struct EndedCalls {
  ReadyFlag ready;
  std::mutex mutex;
  std::deque<std::uint64_t> tags;
};

struct BlockingCall final : Operation {
  using Operation::Operation;

  int code = CANOPY_OK;
  std::string text;  // the result, or the error message
};

void require_own_process(const HomeProcess& home) {
  if (home.is_parent()) throw CallError(forked_error());
}

}  // namespace

void return_or_await(const std::shared_ptr<NodeState>& state,
                     const std::shared_ptr<Operation>& operation, const Deadline& deadline,
                     canopy_call** place, std::function<void()> conclude) {
  if (place != nullptr) {
    *place = new canopy_call{state, operation, std::move(conclude)};
    return;
  }
  operation->wait(deadline);
  conclude();
}

void start_blocking_call(const std::shared_ptr<NodeState>& state, canopy_call** place, char** text,
                         std::function<std::string()> work) {
  require_own_process(state->home);
  const auto store = [text](const std::string& result) {
    if (text != nullptr) *text = c_text(result);
  };
  if (place == nullptr) return store(work());
  const auto call = std::make_shared<BlockingCall>(state->context(), Deadline(-1));
  const node::SignalGuard guard;
  std::thread([state, call, work = std::move(work)] {
    call->code = guarded([&] { call->text = work(); });
    if (call->code != CANOPY_OK) call->text = canopy_error_message();
    if (!call->end([] {}) && call->code != CANOPY_OK)
      log::warn("a cancelled call has failed: {}", call->text);
  }).detach();
  *place = new canopy_call{state, call, [call, store] {
                             if (call->code != CANOPY_OK) throw CallError(call->code, call->text);
                             store(call->text);
                           }};
}

}  // namespace canopy::c_api

struct canopy_poller {
  canopy::HomeProcess home;
  std::shared_ptr<canopy::c_api::EndedCalls> ended;
};

int canopy_call_wait(canopy_call* call, int timeout_ms) {
  using namespace canopy::c_api;
  return guarded([&]() -> int {
    require_own_process(required(call, "call")->node->home);
    if (!call->operation->wait(Deadline(timeout_ms)))
      return fail(CANOPY_PENDING, "the call is still running");
    if (call->is_finished.exchange(true))
      return fail(CANOPY_INVALID, "the call has already returned its result");
    call->finish();
    return CANOPY_OK;
  });
}

void canopy_call_free(canopy_call* call) {
  if (call != nullptr && !call->node->home.is_parent()) call->operation->cancel();
  canopy::c_api::free_handle(call);
}

int canopy_poller_open(canopy_poller** poller, int* fd) {
  using namespace canopy::c_api;
  return guarded([&] {
    canopy_poller*& result = result_place(poller, "poller");
    *required(fd, "fd") = -1;
    result = new canopy_poller{{}, std::make_shared<EndedCalls>()};
    *fd = result->ended->ready.fd();
  });
}

int canopy_poller_add(canopy_poller* poller, canopy_call* call, uint64_t tag) {
  using namespace canopy::c_api;
  return guarded([&] {
    require_own_process(required(poller, "poller")->home);
    require_own_process(required(call, "call")->node->home);
    call->operation->watch([ended = poller->ended, tag] {
      const std::lock_guard lock(ended->mutex);
      if (ended->tags.empty()) ended->ready.set();
      ended->tags.push_back(tag);
    });
  });
}

int canopy_poller_take(canopy_poller* poller, uint64_t* tag) {
  using namespace canopy::c_api;
  return guarded([&]() -> int {
    require_own_process(required(poller, "poller")->home);
    *required(tag, "tag") = 0;
    EndedCalls& ended = *poller->ended;
    const std::lock_guard lock(ended.mutex);
    if (ended.tags.empty()) return fail(CANOPY_PENDING, "no call has ended");
    *tag = ended.tags.front();
    ended.tags.pop_front();
    if (ended.tags.empty()) ended.ready.clear();
    return CANOPY_OK;
  });
}

void canopy_poller_free(canopy_poller* poller) {
  std::unique_ptr<canopy_poller> owned(poller);
  if (owned && owned->home.is_parent()) canopy::immortal(std::move(owned));
}
