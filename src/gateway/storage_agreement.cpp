#include "gateway/storage_agreement.hpp"

#include <utility>

#include "base/codec/archive.hpp"
#include "base/text/daemon_groups.hpp"
#include "base/text/excerpt.hpp"
#include "io/clock.hpp"
#include "io/log.hpp"
#include "node/diagnostics/gateway_assessment.hpp"

namespace canopy::node {
namespace {

GroupName places_group() {
  return {std::string(storage_places_group), std::string(daemon_creator)};
}

}  // namespace

template <class Step>
auto StorageAgreement::locked(Step step) {
  // NOLINTNEXTLINE(performance-unnecessary-value-param): some steps take it over
  return [weak = weak_from_this(), step](boost::system::error_code error, auto result) {
    const auto self = weak.lock();
    if (!self) return;
    const std::lock_guard lock(self->mutex_);
    if (!self->stopped_) step(error, std::move(result));
  };
}

void StorageAgreement::tick(const StoragePlace& own, MonoTime now) {
  const std::lock_guard lock(mutex_);
  if (own.identity != own_.identity) next_call_ = now;
  own_ = own;
  std::erase_if(heard_, [now](const auto& entry) { return entry.second.expires < now; });
  const std::vector<StoragePlace> elsewhere = disagreeing(now);
  if (!std::exchange(warned_, !elsewhere.empty()) && warned_) {
    const Finding finding = assess_places(own_, elsewhere);
    log::warn("{}. {}", finding.message, finding.remedy);
  }
  if (stopped_ || calling_ || now < next_call_) return;
  next_call_ = now + interval;
  if (joined_) return announce();
  calling_ = true;
  if (own_.kind != StoragePlace::Kind::local) {
    join();
  } else {
    node_.member_count(places_group(), {}, locked([this](auto error, const MemberCount& count) {
                         calling_ = !error && count.members != 0;
                         if (calling_) join();
                       }));
  }
}

void StorageAgreement::announce() {
  if (std::exchange(calling_, true)) return;
  node_.publish(places_group(), Payload(queue::pack(own_)), {},
                locked([this](auto /*error*/, const PublishResult&) { calling_ = false; }));
}

void StorageAgreement::join() {
  JoinOptions options;
  options.flow = FlowPolicy::drop;
  options.accept_anycast = false;
  options.name = "gateway";
  node_.join(places_group(), options, locked([this](auto error, Subscription subscription) {
               calling_ = false;
               if (error) return;
               joined_ = true;
               subscription_ = std::move(subscription);
               receive();
               announce();
             }));
}

void StorageAgreement::receive() {
  subscription_.async_receive(gateways_max,
                              locked([this](auto error, const std::vector<Event>& events) {
                                joined_ = !error;
                                for (const Event& event : events) {
                                  if (const auto* message = std::get_if<Message>(&event))
                                    hear(message->payload.view());
                                  if (std::holds_alternative<Detached>(event)) joined_ = false;
                                }
                                if (joined_) receive();
                              }));
}

void StorageAgreement::hear(std::string_view announcement) {
  constexpr std::size_t announcement_bytes_max = 4'096;
  if (announcement.size() > announcement_bytes_max) return;
  auto place = queue::unpack<StoragePlace>(Buffer::copy_of(announcement));
  if (!place || place->gateway == own_.gateway) return;
  place->gateway = printable_excerpt(place->gateway, announcement_bytes_max);
  const bool is_new = !heard_.contains(place->gateway);
  if (is_new && heard_.size() == gateways_max) return;
  heard_[place->gateway] = {*place, net::mono_now() + memory};
  if (is_new && (place->identity != own_.identity || place->settings != own_.settings)) announce();
}

void StorageAgreement::stop() {
  const std::lock_guard lock(mutex_);
  stopped_ = true;
  subscription_ = {};
}

std::vector<StoragePlace> StorageAgreement::others(MonoTime now) const {
  const std::lock_guard lock(mutex_);
  return disagreeing(now);
}

std::map<std::string, SharedSettings> StorageAgreement::partners() const {
  const std::lock_guard lock(mutex_);
  std::map<std::string, SharedSettings> all;
  for (const auto& [name, heard] : heard_)
    if (heard.place.identity == own_.identity && heard.place.settings)
      all["gateway '" + name + "'"] = *heard.place.settings;
  return all;
}

std::vector<StoragePlace> StorageAgreement::disagreeing(MonoTime now) const {
  std::vector<StoragePlace> places;
  for (const auto& [name, heard] : heard_)
    if (heard.expires >= now && heard.place.identity != own_.identity)
      places.push_back(heard.place);
  return places;
}

}  // namespace canopy::node
