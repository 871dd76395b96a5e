// A publisher's copies of its messages for the logs whose subjects match their names.
//
// A message of a created group is copied only once the group's root has accepted it and its access
// list is known. Later messages for the same log wait behind it, which keeps the publisher's order.
#pragma once

#include <deque>
#include <map>

#include "overlay/pattern/host.hpp"
#include "overlay/pattern/index.hpp"
#include "overlay/pattern/job.hpp"

namespace canopy::pattern {

class LogCopies {
 public:
  // Jobs with finished copies are added to `touched`.
  LogCopies(const Host& host, std::vector<Job*>& touched, std::function<void()> after_completion)
      : host_(host), touched_(touched), after_completion_(std::move(after_completion)) {}

  // Queues one copy for each log. Call flush() before the index changes.
  void add(Job& job, std::uint32_t item, const Matches& matches);
  // Sends the copies that need not wait.
  void flush();

 private:
  using Indices = std::vector<std::uint32_t>;
  struct Waiting {
    Job* job = nullptr;
    Indices items = {};
    std::size_t next = 0;
  };
  struct Line {
    std::string token_key;
    std::deque<Waiting> waiting;
  };

  Line& line_of(const Filter& filter);
  void send_next(const wire::GroupName& log, const std::string& token_key, Waiting& waiting);
  void completed(Job& job, const Indices& items, scribe::PublishOutcome outcome);

  const Host& host_;
  std::vector<Job*>& touched_;
  const std::function<void()> after_completion_;
  std::map<std::pair<std::string, std::string>, Line> lines_;  // by creator and name
  std::pair<const Filter*, Line*> latest_ = {};
};

}  // namespace canopy::pattern
