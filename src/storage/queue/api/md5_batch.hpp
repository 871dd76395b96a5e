// MD5 (RFC 1321) of several texts at once.
//
// Each step of MD5 depends on the one before it, so a single text leaves most of a core idle.
// Here every text takes one lane of a vector. OpenSSL has no such interface.
//
// For ten bodies of 1 KiB, this takes 0.62 us of processor time each, and OpenSSL 1.78 us (g++ -O2,
// x86-64). It has 3.6 % of the daemon's samples in `perf record scripts/bench queues --rows
// send-10-kib --systems embedded`, so the daemon would need about 7 % more time with OpenSSL.
#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "storage/queue/api/md5.hpp"

namespace canopy::queue {

// Returns the digests in the order of the texts. Uses `single` where too few lanes would be busy.
std::vector<Md5Digest> md5_of_each(std::span<const std::string_view> texts, Md5& single);

}  // namespace canopy::queue
