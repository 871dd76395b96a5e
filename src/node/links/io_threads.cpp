#include "node/links/io_threads.hpp"

#include <algorithm>
#include <exception>

#include "io/log.hpp"

namespace canopy::net {

std::shared_ptr<node::EventLoop> IoThreads::choose(const IoThreadOptions& options) {
  const auto links_of = [](const auto& loop) { return loop.use_count() - 1; };
  const bool all_in_use = std::ranges::all_of(loops_, links_of);
  if (all_in_use && loops_.size() < options.threads_max) {
    try {
      auto loop = std::make_shared<node::EventLoop>("canopy-link");
      loop->start();
      loops_.push_back(std::move(loop));
    } catch (const std::exception& error) {
      if (!std::exchange(has_warned_, true))
        log::warn("cannot start a thread for busy links: {}", error.what());
    }
  }
  return loops_.empty() ? nullptr : *std::ranges::min_element(loops_, {}, links_of);
}

// A link stays busy down to a quarter of the rate, so that it does not move back and forth.
void LinkLoad::update(const IoThreadOptions& options, std::uint64_t bytes, MonoTime now) noexcept {
  const double seconds = std::chrono::duration<double>(now - since_).count();
  const double rate = static_cast<double>(bytes - bytes_before_) / seconds;
  const double threshold = options.busy_bytes_per_second / (level_ == Level::busy ? 4 : 1);
  level_ = rate >= threshold ? Level::busy : Level::quiet;
  bytes_before_ = bytes;
  since_ = now;
}

}  // namespace canopy::net
