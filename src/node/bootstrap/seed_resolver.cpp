#include "node/bootstrap/seed_resolver.hpp"

#include <algorithm>
#include <utility>

#include "base/options/option_value.hpp"

namespace canopy::node {

SeedResolver::SeedResolver(boost::asio::io_context& loop, TimerQueue& timers,
                           const std::vector<std::string>& seeds, LifeCycle& life)
    : timers_(timers), life_(life), resolver_(loop) {
  for (const std::string& seed : seeds) {
    boost::system::error_code not_numeric;
    boost::asio::ip::make_address(parse_endpoint(seed)->host, not_numeric);
    if (not_numeric) names_.push_back(seed);
  }
}

void SeedResolver::start(std::function<void()> ready) {
  if (names_.empty()) return ready();
  ready_ = std::move(ready);
  refresh();
}

void SeedResolver::stop() {
  timers_.cancel(timer_);
  for (const auto& [name, lookup] : std::exchange(lookups_, {})) resolver_.cancel(lookup);
}

void SeedResolver::refresh() {
  if (life_.searching(net::mono_now()) || net::mono_now() >= refreshed_ + settled_interval) {
    refreshed_ = net::mono_now();
    for (const std::string& name : names_) look_up(name);
  }
  timer_ = timers_.after(searching_interval, [this] {
    refresh();
    report_ready();
  });
}

void SeedResolver::look_up(const std::string& name) {
  if (lookups_.contains(name)) return;
  lookups_[name] = resolver_.resolve(
      *parse_endpoint(name),
      [this, name](net::Resolver::Number, const net::Resolver::Addresses& result) {
        lookups_.erase(name);
        if (result && !result->empty()) {
          std::vector<std::string> addresses;
          for (const auto& address : *result)
            addresses.push_back(format_endpoint({address.address().to_string(), address.port()}));
          std::ranges::sort(addresses);  // so that all peers keep the same ones
          addresses.resize(std::min(addresses.size(), addresses_max));
          life_.seed_resolved(name, addresses, net::mono_now());
        }
        if (lookups_.empty()) report_ready();
      });
}

void SeedResolver::report_ready() {
  if (const auto ready = std::exchange(ready_, nullptr)) ready();
}

}  // namespace canopy::node
