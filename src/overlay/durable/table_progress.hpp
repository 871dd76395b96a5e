// Tracks how far a subscriber has got towards the present contents of a log's table. No I/O.
//
// A *scan* reads the table page by page, in the order of the names. It takes only the messages up
// to the log's end at its first page, and leaves later ones to the replay that follows. So no name
// ever goes back to an earlier message. The subscriber has the table once that replay has reached
// the log's end at the last page.
#pragma once

#include <optional>

#include "overlay/wire/durable_messages.hpp"

namespace canopy::durable {

class TableProgress {
 public:
  // Begins a scan for the messages after `known`. Only a subscriber that may have names needs
  // their removals.
  void scan(std::uint64_t known, bool with_removals) {
    *this = {};
    stage_ = Stage::scanning;
    first_ = known + 1;
    with_removals_ = with_removals;
  }

  // While this holds, the subscriber must get neither multicasts nor pages of the log.
  bool is_in_scan() const { return stage_ == Stage::scanning || stage_ == Stage::scanned; }
  // While this holds, the subscriber has no position to resume at. It has messages beyond its place
  // in the log, or lacks names whose later messages a restore may take away.
  bool is_incomplete() const { return is_in_scan() || stage_ == Stage::completing; }
  bool needs_page() const { return stage_ == Stage::scanning; }
  // Fills in a READ_VALUES call for the next page.
  void describe_page(Call& call) const {
    call.set_position(first_);
    call.set_end(first_name_ ? scan_end_ + 1 : 0);
    call.set_first_name(first_name_.value_or(""));
    call.set_with_removals(with_removals_);
  }
  // The replay starts after this position. It is known from the first page on.
  std::uint64_t scan_end() const { return scan_end_; }
  // The log must not have gone back since the previous page.
  void on_page(const Answer& page) {
    if (!first_name_) scan_end_ = page.head().last();
    first_name_ = page.next_name();
    if (!page.more()) stage_ = Stage::scanned;
  }
  // The subscriber has got all pages.
  void end_scan() { stage_ = Stage::completing; }

  // The replay after the scan has reached its end.
  void complete() { stage_ = Stage::complete; }

 private:
  enum class Stage : std::uint8_t {
    scanning,
    scanned,     // The last page is being delivered.
    completing,  // The replay after a scan.
    complete,
  };

  Stage stage_ = Stage::complete;
  std::uint64_t first_ = 0;  // the first position that the scan takes
  std::uint64_t scan_end_ = 0;
  std::optional<std::string> first_name_;  // of the next page; unset before the first page
  bool with_removals_ = false;
};

}  // namespace canopy::durable
