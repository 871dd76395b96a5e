#include "c_api/operation.hpp"

#include <boost/asio/post.hpp>

namespace canopy::c_api {

bool Operation::wait(const Deadline& limit) {
  const bool may_expire = !limit.is_before(deadline_);
  if (may_expire || limit.left_ms() != 0) {
    std::unique_lock lock(mutex_);
    (may_expire ? deadline_ : limit).wait(changed_, lock, [this] { return has_ended_.load(); });
  }
  if (may_expire && !has_ended_) {
    cancel();
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return has_ended_.load(); });
  }
  return has_ended_;
}

void Operation::watch(std::function<void()> on_end) {
  const std::lock_guard lock(mutex_);
  on_end_ = std::move(on_end);
  if (has_ended_) std::exchange(on_end_, {})();
  if (has_ended_ || deadline_.left_ms() < 0) return;
  boost::asio::post(completions_, [this, self = shared_from_this()] {
    if (has_ended_) return;
    timer_.emplace(completions_, std::chrono::milliseconds(deadline_.left_ms()));
    timer_->async_wait([self](boost::system::error_code error) {
      if (!error) self->cancel();
    });
  });
}

void Operation::cancel() {
  if (on_cancel_ == OnCancel::withdraw) return withdraw();
  if (!end([] {})) return;
  boost::asio::post(completions_, [self = shared_from_this()] {
    self->timer_.reset();
    self->signal_.emit(boost::asio::cancellation_type::terminal);
  });
}

// If the node can withdraw the work, it posts the handler at once, and so ahead of the second step.
void Operation::withdraw() {
  if (has_ended_) return;
  boost::asio::post(completions_, [self = shared_from_this()] {
    self->signal_.emit(boost::asio::cancellation_type::total);
    boost::asio::post(self->completions_, [self] {
      self->timer_.reset();
      self->end([] {});
    });
  });
}

void Operation::release_timer() {
  if (deadline_.left_ms() >= 0)
    boost::asio::post(completions_, [self = shared_from_this()] { self->timer_.reset(); });
}

bool Operation::end(const std::function<void()>& store) {
  const std::lock_guard lock(mutex_);
  if (has_ended_) return false;
  store();
  has_ended_ = true;
  changed_.notify_all();
  if (on_end_) std::exchange(on_end_, {})();
  return true;
}

}  // namespace canopy::c_api
