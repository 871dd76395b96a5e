#include "canopy/daemon/client.hpp"

#include <utility>

#include <fmt/format.h>

namespace canopy::tools {

Buffer content_body(const wire::Headers& headers, std::string_view payload) {
  auto body = wire::encode_content(headers, payload, payload.size());
  if (!body) throw Failure(body.error().message());
  return std::move(*body);
}

void throw_if_failure(const control::AnswerEnvelope& answer) {
  if (const auto* failure = control::get_if<control::Failure>(answer))
    throw Failure(failure->text(), failure->error(), failure->cause());
}

Client::Client(std::vector<DaemonAddress> daemons)
    : Connection(loop, daemons.front()), others_(daemons.begin() + 1, daemons.end()) {
  std::optional<Failure> problem = open_present();
  for (std::size_t left = others_.size(); problem && left > 0; --left) {
    const Failure earlier = *problem;
    problem = connect();
    if (problem)
      problem = Failure(fmt::format("{}; {}", earlier.what(), problem->what()), *problem);
  }
  if (problem) throw Failure(*problem);
}

std::vector<DaemonAddress> Client::addresses() const {
  std::vector all{address()};
  all.insert(all.end(), others_.begin(), others_.end());
  return all;
}

std::optional<Failure> Client::connect() {
  others_.push_back(address());
  set_address(others_.front());
  others_.pop_front();
  return open_present();
}

std::optional<Failure> Client::open_present() {
  version_.reset();
  std::optional<Failure> problem;
  bool done = false;
  open([&](const std::optional<Failure>& outcome, bool is_usage) {
    if (outcome && is_usage) throw UsageError(outcome->what());
    problem = outcome;
    done = true;
  });
  loop.restart();
  try {
    while (!done) loop.run_one();
  } catch (...) {
    disconnect();
    throw;
  }
  if (problem) return problem;
  // Sending this along with the command's first request saves version() a round trip.
  if (address().server) {
    start(control::request(&control::Request::mutable_version),
          [this](const control::AnswerEnvelope& answer, bool) {
            if (const auto* version = control::get_if<control::Version>(answer))
              version_ = *version;
          });
  }
  return std::nullopt;
}

void Client::require_log_labels(std::string_view option, Deadline deadline) {
  if (!version(deadline).log_labels())
    throw Failure("this daemon does not support " + std::string(option) + ": upgrade canopyd");
}

const control::Version& Client::version(Deadline deadline) {
  if (!version_)
    version_ =
        ask<control::Version>(control::request(&control::Request::mutable_version), deadline);
  return *version_;
}

bool Client::run(const std::function<bool()>& done, Deadline deadline) {
  while (!done()) {
    if (hung_up()) {
      if (hangup_expected_ && !was_refused()) return false;
      throw hangup();
    }
    loop.restart();
    if (!deadline) {
      loop.run_one();
    } else if (loop.run_one_until(*deadline) == 0 &&
               std::chrono::steady_clock::now() >= *deadline) {
      return done();
    }
  }
  return true;
}

}  // namespace canopy::tools
