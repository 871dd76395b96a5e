// Opens libpq connections, and tells a server that is away from one that refuses these settings.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <string_view>

#include "storage/postgres/error.hpp"
#include "storage/postgres/url.hpp"

struct pg_conn;

namespace canopy::postgres {

using Handle = std::unique_ptr<pg_conn, void (*)(pg_conn*)>;

// Returns a non-blocking connection. Throws SetupError or NotConnected, the latter also after
// connect_timeout and soon after `closed` becomes true.
Handle log_in(const Settings& settings, const std::atomic<bool>& closed);

// Adds the hosts and ports that libpq takes from the environment or a service file.
Settings with_default_hosts(Settings settings);

// Joins the lines of one of libpq's messages.
std::string on_one_line(std::string_view message);

}  // namespace canopy::postgres
