// The jobs that `canopy join` has taken from the library and not finished: a queue member's
// messages, and --to-one messages. A job is finished when its command has ended, or its line has
// been read from the output. The library confirms those, and passes on the rest. Not thread-safe.
#pragma once

#include <deque>

#include "base/number.hpp"
#include "base/text/own_headers.hpp"
#include "canopy/daemon/subscriber.hpp"
#include "overlay/wire/content.hpp"

namespace canopy::tools {

// The jobs of one subscription.
struct JobSource {
  std::optional<Subscriber> subscriber;
  std::uint64_t taken = 0;
  bool has_ended = false;  // so the library takes no job back
  const std::shared_ptr<client::JobReport> report = std::make_shared<client::JobReport>();
};

class TakenJobs {
 public:
  static constexpr std::uint64_t no_line = UINT64_MAX;
  // Without a limit, a job that makes its command fail would end one worker after another.
  static constexpr unsigned attempts_max = 3;

  // Its line ends at this offset of the output.
  void add(JobSource& source, Message job, std::uint64_t end) {
    jobs_.push_back({&source, ++source.taken, end, std::move(job)});
  }
  bool empty() const noexcept { return jobs_.empty(); }
  std::size_t count() const noexcept { return jobs_.size(); }
  bool has_line_beyond(std::uint64_t offset) const { return !empty() && jobs_.back().end > offset; }

  // Finishes the jobs whose lines end within this offset, and makes room for further ones.
  void finish_up_to(std::uint64_t offset) {
    while (!empty() && jobs_.front().end <= offset) {
      JobSource& source = *jobs_.front().source;
      const std::uint64_t number = jobs_.front().number;
      jobs_.pop_front();
      const bool next_covers_it =
          !empty() && jobs_.front().source == &source && jobs_.front().end <= offset;
      if (!next_covers_it) source.subscriber->queue().confirm(number);
    }
  }

  // These jobs count as finished when the subscriptions end, but no others take their place.
  void forget_up_to(std::uint64_t offset) {
    for (; !empty() && jobs_.front().end <= offset; jobs_.pop_front())
      if (const Job& job = jobs_.front(); job.source->has_ended)
        job.source->subscriber->queue().confirm(job.number);
  }

  // The latest job's command has failed. abandon_all() passes the job on with a count of its
  // failures, unless that was its last attempt, for which this returns false.
  bool fail_latest() {
    Job& job = jobs_.back();
    Headers& headers = job.message.headers;
    auto count = std::ranges::find(headers, failures_header, &Headers::value_type::first);
    if (count == headers.end()) count = headers.emplace(headers.end(), failures_header, "0");
    const unsigned earlier = read_decimal<unsigned>(count->second).value_or(0);
    if (earlier >= attempts_max - 1 || headers.size() > wire::max_content_headers) {
      forget_up_to(no_line);
      return false;
    }
    count->second = std::to_string(earlier + 1);
    if (!job.source->has_ended) job.number = client::FeedQueue::changed_job;
    return true;
  }

  // Call it before the subscriptions end.
  void abandon_all() {
    for (Job& job : std::exchange(jobs_, {})) {
      if (job.source->has_ended)
        ++job.source->report->lost;
      else
        job.source->subscriber->queue().abandon({{job.number, std::move(job.message)}});
    }
  }

 private:
  struct Job {
    JobSource* source;
    std::uint64_t number;
    std::uint64_t end;
    Message message;
  };

  std::deque<Job> jobs_;
};

}  // namespace canopy::tools
