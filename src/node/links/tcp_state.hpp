// Reads and limits the kernel's queues of a connected TCP socket. Errors count as empty queues.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "base/time.hpp"

namespace canopy::net {

// Whether both ends of the connection are on this machine.
bool is_within_machine(int socket);

void set_unsent_limit(int socket, std::size_t bytes);
std::size_t unsent_bytes(int socket);
// Unsent, or sent and not acknowledged.
std::size_t undelivered_bytes(int socket);
// 0 lets the kernel choose again. Linux before 5.14 cannot do that, so there this has no effect.
void set_undelivered_limit(int socket, std::size_t bytes);

// Closing the socket then discards its data and resets the connection.
void reset_on_close(int socket);

std::string congestion_control(int socket);
// Returns false if the kernel lacks the algorithm, or does not let this process or route use it.
bool set_congestion_control(int socket, const std::string& name);

struct PathState {
  Duration round_trip{};  // smoothed
  std::uint32_t retransmissions = 0;
  Duration data_silence{};  // since data last arrived; zero while data waits to be read
  Duration acknowledgement_silence{};
  Duration shortest_round_trip{};
  bool slow_start = false;
  unsigned timeouts = 0;  // retransmissions or window probes in a row that had no answer
  Duration timeout{};     // the current wait between retransmissions
  Duration waited{};      // since data was last sent; zero if all of it is acknowledged
};
// gVisor always reports that data has just arrived. Unless data waits to be read, `data_silence` is
// therefore at least `since_read`, the time since the caller last read any.
std::optional<PathState> path_state(int socket, Duration since_read = {});

}  // namespace canopy::net
