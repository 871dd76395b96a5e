#include "storage/postgres/partition_log.hpp"

#include <utility>

#include <fmt/format.h>
#include <libdeflate.h>

#include "base/codec/bytes.hpp"
#include "storage/store/damage.hpp"

namespace canopy::postgres {

namespace {

std::string checksum_of(std::string_view bytes) {
  queue::ByteWriter out;
  out.u64(libdeflate_crc32(0, bytes.data(), bytes.size()));
  return out.take();
}

}  // namespace

void append_log_row(const std::vector<Buffer>& records, std::string& out) {
  const std::size_t start = out.size();
  for (const Buffer& record : records) {
    queue::ByteWriter length;
    length.varint(record.size());
    out.append(length.view()).append(record.view());
  }
  out += checksum_of(std::string_view(out).substr(start));
}

PartitionLog::PartitionLog(PartitionOwnership& ownership, store::LogEvents& events,
                           store::Post post)
    : ownership_(ownership) {
  const auto persisted = [&events, post](std::uint64_t index) {
    post([&events, index] { events.persisted(index); });
  };
  const auto dropped = [&events, &ownership, post = std::move(post)](std::uint64_t first) {
    post([&events, &ownership, first] {
      events.failed(first, make_error_code(boost::system::errc::no_space_on_device));
      ownership.resume();
    });
  };
  ownership_.listen({persisted, dropped});
}

PartitionLog::~PartitionLog() { ownership_.listen({}); }

void PartitionLog::replay(std::uint64_t from,
                          const std::function<void(std::uint64_t, std::string_view)>& use) {
  const auto damage = [&](std::string_view problem) {
    return store::Damage("canopy.log", fmt::format("record {} {}", from, problem));
  };
  while (from <= last()) {
    const auto rows = ownership_.read(R"(
      SELECT first, data FROM canopy.log
      WHERE canopy.verify($1, $2, $3) AND part = $1 AND last >= $4 ORDER BY last LIMIT 2000)",
                                      {from});
    if (!rows) throw damage("cannot be read: the partition has another owner");
    const std::uint64_t before = from;
    for (int row = 0; row < rows->size(); ++row) {
      const std::string_view data = rows->view(row, 1);
      const std::string_view records = data.substr(0, data.size() - sizeof(std::uint64_t));
      if (data.substr(records.size()) != checksum_of(records)) throw damage("has a wrong checksum");
      queue::ByteReader in(records);
      for (std::uint64_t index = rows->number(row, 0); in.ok() && !in.finished(); ++index)
        if (const std::string_view record = in.text(); index == from) use(from++, record);
    }
    if (from == before) throw damage("is missing");
  }
}

// The host asks only once, and on a full disk there may be no later cut to include this one.
void PartitionLog::cut_before(std::uint64_t index) {
  const std::lock_guard lock(mutex_);
  first_ = index;
  if (!std::exchange(is_cutting_, true))
    cutting_ = std::async(std::launch::async, [this] { cut(); });
}

void PartitionLog::cut() {
  std::unique_lock lock(mutex_);
  for (bool done = true; done && cut_ < first_;) {
    const std::uint64_t index = first_;
    lock.unlock();
    done = ownership_.write(R"(
      SELECT canopy.cut_log($1, $2, $3, $5, $6) FROM canopy.part WHERE id = $1 AND beat >= $4)",
                            {cut_, index});
    lock.lock();
    if (done) cut_ = index;
  }
  is_cutting_ = false;
}

}  // namespace canopy::postgres
