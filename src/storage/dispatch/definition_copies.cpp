#include "storage/dispatch/definition_copies.hpp"

#include "io/clock.hpp"
#include "io/log.hpp"

namespace canopy::routing {

namespace {
constexpr std::size_t waiting_repairs_max = 1024;  // a log waits for each of its other writes
constexpr Duration known_copies_lifetime = std::chrono::seconds(20);
constexpr Duration copy_failure_pause = std::chrono::seconds(2);
}  // namespace

void DefinitionCopies::save(std::string group, std::string definition,
                            std::shared_ptr<gateway::Call> call) {
  if (!call && waiting_ >= waiting_repairs_max) return;
  ++waiting_;
  worker_.post(
      [this, group = std::move(group), definition = std::move(definition), call = std::move(call)] {
        const bool written = write(group, definition, call == nullptr);
        --waiting_;
        if (!call) return;
        if (!written)
          return call->done(queue::unavailable_because("the catalogue's database is away"));
        call->done(queue::ExtensionResult{});
      });
}

bool DefinitionCopies::write(const std::string& group, const std::string& definition,
                             bool only_repair) {
  if (net::mono_now() < away_until_) return false;
  try {
    if (net::mono_now() >= known_until_) {
      known_ = tables_.definitions();
      known_until_ = net::mono_now() + known_copies_lifetime;
    }
    if (only_repair && known_[group] == definition) return true;
    tables_.set_definition(group, definition);
    known_[group] = definition;
    return true;
  } catch (const postgres::Error& error) {
    if (!only_repair)
      log::warn("cannot update a durable group in the catalogue, and will retry: {}", error.what());
    known_until_ = {};
    away_until_ = net::mono_now() + copy_failure_pause;
    return false;
  }
}

}  // namespace canopy::routing
