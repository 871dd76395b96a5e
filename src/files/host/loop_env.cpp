#include "files/host/loop_env.hpp"

#include <algorithm>
#include <sys/utsname.h>

#include <boost/asio/post.hpp>
#include <openssl/rand.h>
#include <pthread.h>

#include "io/clock.hpp"
#include "io/resources.hpp"
#include "io/signal_guard.hpp"

namespace canopy::files {

namespace {

constexpr std::size_t pool_jobs_max = 32;  // each holds up to 1 MiB

Locality with_machine(Locality here) {
  utsname machine{};
  if (::uname(&machine) == 0) here.machine = machine.nodename;
  return here;
}

// With two threads, one can wait for the disk even on a single core.
std::size_t pool_threads() { return std::clamp<std::size_t>(net::usable_cores(), 2, 8); }

}  // namespace

LoopEnv::LoopEnv(boost::asio::io_context& loop, Locality locality)
    : Env(with_machine(std::move(locality))), loop_(loop), threads_(pool_threads()) {
  const node::SignalGuard guard;
  worker_.emplace(1);
  pool_.emplace(threads_);
}

LoopEnv::~LoopEnv() {
  pool_->stop();
  pool_->join();
  worker_->join();
}

MonoTime LoopEnv::now() const { return net::mono_now(); }

WallTime LoopEnv::wall_time() const { return net::wall_now(); }

std::string LoopEnv::random_bytes(std::size_t count) {
  std::string bytes(count, '\0');
  const int filled =
      RAND_bytes(reinterpret_cast<unsigned char*>(bytes.data()), static_cast<int>(count));
  CANOPY_ASSERT(filled == 1);
  return bytes;
}

void LoopEnv::post(Task task) { boost::asio::post(loop_, std::move(task)); }

// The work lets go of what it holds before the loop hears of its end.
void LoopEnv::run_job(const char* thread_name, Task work, Done done) {
  thread_local const int named = ::pthread_setname_np(::pthread_self(), thread_name);
  static_cast<void>(named);
  Problem problem = attempt(std::exchange(work, nullptr));
  boost::asio::post(loop_,
                    [done = std::move(done), problem = std::move(problem)] { done(problem); });
}

void LoopEnv::offload(Task work, Done done) {
  boost::asio::post(*worker_, [this, work = std::move(work), done = std::move(done)]() mutable {
    run_job("canopy-disk", std::move(work), std::move(done));
  });
}

void LoopEnv::parallel(Task work, Done done) {
  {
    std::unique_lock lock(mutex_);
    has_room_.wait(lock, [this] { return pool_jobs_ < pool_jobs_max; });
    ++pool_jobs_;
  }
  boost::asio::post(*pool_, [this, work = std::move(work), done = std::move(done)]() mutable {
    run_job("canopy-pool", std::move(work), std::move(done));
    const std::lock_guard lock(mutex_);
    --pool_jobs_;
    has_room_.notify_one();
  });
}

}  // namespace canopy::files
