// Decides whether a partition's storage has gone back in time, as after a restore or the promotion
// of a lagging standby, and what a gateway must do about it. No I/O.
//
// A database always holds a prefix of its commits. An owner counts a change of a file as made only
// once a later commit has raised the row's beat, so the row alone tells what the database has.
#pragma once

#include <cstdint>
#include <optional>

namespace canopy::postgres {

// A partition's row at one moment.
struct Mark {
  std::uint64_t epoch = 0;   // raised by every claim, release and halt
  std::uint64_t tenure = 0;  // the owner's random token; 0 without an owner
  std::uint64_t beat = 0;    // raised by every commit of the owner
  std::uint64_t last = 0;    // index of the log's last record
};

// Whether the database lacks records that it had at `proven`. `epoch_end` is the row as it was when
// the epoch `proven.epoch` ended, if the database knows. It reveals a loss even after another
// gateway has claimed the partition and written past `proven.last`.
bool has_lost_records(const Mark& proven, const Mark& row, const std::optional<Mark>& epoch_end);

enum class Recovery : std::uint8_t {
  resume,   // the database has everything: send the unconfirmed records again
  reopen,   // the log is whole, but the database may lack something else that the owner knows
  give_up,  // another gateway has taken over, and nothing was lost
  halt,     // acknowledged records are gone: report it, and wait for the operator
};

// What an owner does after an error. `proven` is its last confirmed commit, and `files_beat` is the
// beat of the commit that confirmed its last change of a file.
//
// Another server than that of the claim may lack commits of other partitions. The owner's
// unconfirmed records and its work in progress may rest on those, as when it drops messages that
// another partition has taken over. It must then start again from what the database has.
Recovery choose_recovery(const Mark& proven, std::uint64_t files_beat, const Mark& row,
                         const std::optional<Mark>& epoch_end, bool on_another_server);

// What one gateway knows to have been replicated of one partition, whoever owned it. It outlasts
// ownerships and outages.
class Witness {
 public:
  const Mark& proven() const { return proven_; }

  // This gateway's own commit has been confirmed.
  void confirm(const Mark& row) { proven_ = row; }
  // Takes a row that has been read and lacks nothing. A visible commit may be unreplicated, so the
  // row counts only once its owner is seen to commit again, which it does only after a
  // confirmation.
  void observe(const Mark& row);

 private:
  Mark proven_;
  Mark visible_;
};

}  // namespace canopy::postgres
