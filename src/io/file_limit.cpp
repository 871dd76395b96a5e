#include "io/file_limit.hpp"

#include <algorithm>
#include <sys/resource.h>

#include "io/log.hpp"

namespace canopy::node {
namespace {

// For the links, handshakes, dials and clients that a daemon may have by its own limits.
constexpr rlim_t enough = 1024;

// 256 for the store's tables, 256 for peers, 72 for control clients, and 56 for everything else.
constexpr rlim_t usual_reserved_files = 640;
constexpr rlim_t usual_links_max = 512;
constexpr rlim_t large_ring_links_max = 8192;
constexpr rlim_t files_per_event_loop = 3;

}  // namespace

void raise_file_limit() {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return;
  if (files.rlim_cur < files.rlim_max) {
    rlimit raised{files.rlim_max, files.rlim_max};
    if (::setrlimit(RLIMIT_NOFILE, &raised) == 0) files = raised;
  }
  if (files.rlim_cur < enough)
    log::warn(
        "only {} files may be open: with many peers and clients, connections will fail: raise the "
        "limit (ulimit -Hn, or LimitNOFILE) to {} or more",
        files.rlim_cur, enough);
}

std::size_t peer_links_max() {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return usual_links_max;
  return std::clamp(files.rlim_cur / 16, usual_links_max, large_ring_links_max);
}

std::size_t reserved_files() { return usual_reserved_files + peer_links_max() - usual_links_max; }

std::size_t client_descriptors_max() {
  rlimit files{RLIM_INFINITY, RLIM_INFINITY};
  ::getrlimit(RLIMIT_NOFILE, &files);
  return files.rlim_cur - std::min<rlim_t>(reserved_files(), files.rlim_cur / 2);
}

std::size_t fit_connection_limit(std::size_t wanted, unsigned gateway_threads) {
  rlimit files{};
  if (::getrlimit(RLIMIT_NOFILE, &files) != 0) return wanted;
  const rlim_t reserve = reserved_files() + files_per_event_loop * gateway_threads;
  // Under a very low limit the gateway still gets a quarter.
  const rlim_t available = files.rlim_cur - std::min(reserve, files.rlim_cur / 4 * 3);
  if (available >= wanted) return wanted;
  log::warn(
      "the limit of {} open files lowers the gateway's limit from {} to {} connections: raise it "
      "(ulimit -n, or LimitNOFILE) to {}, or lower --limit-connections",
      files.rlim_cur, wanted, available, wanted + reserve);
  return available;
}

}  // namespace canopy::node
