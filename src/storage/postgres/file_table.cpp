#include "storage/postgres/file_table.hpp"

#include "storage/store/damage.hpp"

namespace canopy::postgres {

namespace {

// The lock keeps files from taking the space of a reserve that is lent to another statement.
constexpr std::string_view write_chunk_statement = R"(
  SELECT canopy.write_chunk($1, $2, $3, $5, $6, $7, $8)
  FROM pg_advisory_xact_lock_shared(hashtext('canopy reserves')), canopy.part
  WHERE id = $1 AND beat >= $4)";
constexpr std::string_view delete_file_statement =
    "SELECT canopy.delete_file($1, $2, $3, $5, $6) FROM canopy.part WHERE id = $1 AND beat >= $4";
constexpr std::string_view rename_file_statement = R"(
  SELECT canopy.rename_file($1, $2, $3, $5, $6, $7) FROM canopy.part WHERE id = $1 AND beat >= $4)";

}  // namespace

FileTable::FileTable(PartitionOwnership& ownership)
    : ownership_(ownership), last_id_(ownership.claim().epoch << 32) {
  const auto rows = ownership_.read(
      "SELECT name, id, size FROM canopy.file WHERE canopy.verify($1, $2, $3) AND part = $1", {});
  if (!rows) throw store::Damage("canopy.file", "cannot be read: the partition has another owner");
  for (int row = 0; row < rows->size(); ++row)
    files_[rows->text(row, 0)] = {rows->number(row, 1), rows->number(row, 2), nullptr};
}

std::optional<FileTable::File> FileTable::find(const std::string& name) const {
  const std::lock_guard lock(mutex_);
  const auto found = files_.find(name);
  return found == files_.end() ? std::nullopt : std::optional(found->second);
}

std::vector<std::string> FileTable::names() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> names;
  names.reserve(files_.size());
  for (const auto& [name, file] : files_) names.push_back(name);
  return names;
}

bool FileTable::create(const std::string& name) {
  if (!remove(name)) return false;
  const std::lock_guard lock(mutex_);
  files_[name] = {++last_id_, 0,
                  name.starts_with("OPTIONS") ? std::make_shared<std::string>() : nullptr};
  return true;
}

bool FileTable::append(const std::string& name, std::string_view chunk) {
  const auto file = find(name);
  if (!file) return false;
  if (file->transient)
    file->transient->append(chunk);
  else if (!ownership_.write(write_chunk_statement, {name, file->id, file->size, Bytes{chunk}}))
    return false;
  const std::lock_guard lock(mutex_);
  files_[name].size += chunk.size();
  return true;
}

bool FileTable::remove(const std::string& name) {
  const auto file = find(name);
  if (file && file->size > 0 && !file->transient &&
      !ownership_.write(delete_file_statement, {name, file->id}))
    return false;
  const std::lock_guard lock(mutex_);
  files_.erase(name);
  return true;
}

bool FileTable::rename(const std::string& from, const std::string& to) {
  const auto file = find(from);
  if (!file) return false;
  if (!file->transient &&
      !ownership_.write(rename_file_statement, {from, to, find(to).value_or(File()).id}))
    return false;
  const std::lock_guard lock(mutex_);
  files_.erase(from);
  files_[to] = *file;
  return true;
}

bool FileTable::read(const File& file, std::uint64_t offset, std::size_t size, char* out) const {
  if (size == 0) return true;
  if (file.transient) return file.transient->copy(out, size, offset) == size;
  // Chunks are stored uncompressed, so the server reads only the pages of the range.
  const auto rows = ownership_.read(R"(
    SELECT substr(data, (greatest($5::bigint, start) - start + 1)::int,
                  ($6::bigint - greatest($5::bigint, start))::int)
    FROM canopy.chunk WHERE canopy.verify($1, $2, $3) AND part = $1 AND file = $4
      AND start > $5 - $7::bigint AND start < $6 ORDER BY start)",
                                    {file.id, offset, offset + size, chunk_bytes_max});
  std::size_t copied = 0;
  for (int row = 0; rows && row < rows->size(); ++row)
    copied += rows->view(row, 0).copy(out + copied, size - copied);
  return copied == size;
}

}  // namespace canopy::postgres
