#include "overlay/files/host/loop_env.hpp"

#include <boost/asio/post.hpp>
#include <openssl/rand.h>

#include "io/clock.hpp"

namespace canopy::files {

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

void LoopEnv::offload(Task work, Done done) {
  boost::asio::post(worker_, [&loop = loop_, work = std::move(work), done = std::move(done)] {
    Problem problem;
    try {
      work();
    } catch (const std::exception& error) {
      problem = {errc::unavailable, error.what()};
    }
    boost::asio::post(loop, [done, problem] { done(problem); });
  });
}

}  // namespace canopy::files
