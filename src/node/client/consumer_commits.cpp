#include "node/client/consumer_commits.hpp"

#include "node/client/connection/reconnecting.hpp"
#include "node/client/posted_promise.hpp"
#include "node/client/queries.hpp"

namespace canopy::client {

void ConsumerCommits::store() {
  error_ = {};
  is_wanted_ = tracker_.is_in_flight();
  send();
}

bool ConsumerCommits::will_retry() const {
  return is_temporary(Failure({}, static_cast<unsigned>(error_.value())));
}

void ConsumerCommits::send() {
  if (!tracker_.is_due()) return;
  client_.uplink().timers().cancel(retry_);
  query_.position = tracker_.begin();
  perform(client_, query_, posted<>(io_, [weak = weak_from_this()](error_code error) {
            if (const auto self = weak.lock()) self->on_answer(error);
          }));
}

void ConsumerCommits::on_answer(error_code error) {
  error ? tracker_.failed() : tracker_.succeeded();
  if (!error) token_.on_accepted();
  const auto renewed = error == errc::denied
                           ? token_.on_refused(query_.secret, client_.uplink().now())
                           : std::nullopt;
  if (renewed) query_.secret = *renewed;
  error_ = renewed ? error_code() : error;
  if (is_wanted_) return store();
  if (!renewed && !will_retry()) return;
  retry_ = client_.uplink().timers().after(retry_pause, [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->send();
  });
}

}  // namespace canopy::client
