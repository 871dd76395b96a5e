#include "node/disk/name_file.hpp"

#include <cerrno>
#include <cstdio>

#include <unistd.h>

#include <canopy/options.hpp>

#include "base/codec/big_endian.hpp"
#include "io/durable_file.hpp"
#include "io/log.hpp"
#include "overlay/interest/index.hpp"

namespace canopy::node {
namespace {

constexpr const char* names_file_name = "names.log";
constexpr std::string_view names_magic = "canopy names 1\n";
constexpr std::size_t chunk_bytes_max = std::size_t{16} << 20;

template <class Number>
void append_number(std::string& bytes, Number number) {
  bytes.resize(bytes.size() + sizeof(number));
  wire::store_big_endian(&bytes[bytes.size() - sizeof(number)], number);
}

// Returns false if the file ends first.
bool read_exactly(std::FILE* file, std::size_t size, std::string& bytes) {
  bytes.resize(size);
  return std::fread(bytes.data(), 1, size, file) == size;
}

// Returns whether the whole file is intact. It can be larger than the records, so it is streamed.
bool read_chunks(std::FILE* file, const std::function<void(std::string_view)>& visit) {
  std::string bytes;
  if (!read_exactly(file, names_magic.size(), bytes) || bytes != names_magic) return false;
  for (int next = std::getc(file); next != EOF; next = std::getc(file)) {
    std::ungetc(next, file);
    if (!read_exactly(file, sizeof(std::uint32_t), bytes)) return false;
    const std::size_t size = wire::load_big_endian<std::uint32_t>(bytes.data());
    if (size > chunk_bytes_max || !read_exactly(file, size + sizeof(std::uint64_t), bytes))
      return false;
    const std::string_view chunk(bytes.data(), size);
    if (wire::load_big_endian<std::uint64_t>(&bytes[size]) != interest::hash_text(chunk, 1))
      return false;
    visit(chunk);
  }
  return std::ferror(file) == 0;
}

// Appends to a file that exists, and then syncs it if there was nothing to append.
boost::system::error_code append_or_sync(const std::string& path, const std::string& bytes) {
  std::FILE* file = std::fopen(path.c_str(), "r+e");
  if (!file) return last_error();
  const bool is_written = std::fseek(file, 0, SEEK_END) == 0 &&
                          std::fwrite(bytes.data(), 1, bytes.size(), file) == bytes.size() &&
                          std::fflush(file) == 0 &&
                          (!bytes.empty() || ::fdatasync(::fileno(file)) == 0);
  const boost::system::error_code error = is_written ? boost::system::error_code() : last_error();
  std::fclose(file);
  return error;
}

}  // namespace

std::string NameFile::path() const { return directory_ + "/" + names_file_name; }

bool NameFile::read(const std::function<void(std::string_view)>& visit) const {
  std::FILE* file = std::fopen(path().c_str(), "re");
  if (!file && errno == ENOENT) return true;
  const bool is_intact = file && read_chunks(file, visit);
  const boost::system::error_code error = last_error();
  const bool is_unreadable = !file || std::ferror(file) != 0;
  if (file) std::fclose(file);
  // Unlike a torn end, this may pass, so the file must not be replaced.
  if (is_unreadable) throw StartError(fmt::format("cannot read {}: {}", path(), error.message()));
  if (!is_intact)
    log::warn("cannot read all of {}, whose end is damaged. Other peers will supply the rest",
              path());
  return is_intact;
}

boost::system::error_code NameFile::write(const std::vector<std::string>& chunks,
                                          bool replaces) const {
  const bool is_new = replaces || ::access(path().c_str(), F_OK) != 0;
  std::string bytes(is_new ? names_magic : "");
  for (const std::string& chunk : chunks) {
    append_number(bytes, static_cast<std::uint32_t>(chunk.size()));
    bytes += chunk;
    append_number(bytes, interest::hash_text(chunk, 1));
  }
  return is_new ? replace_file(directory_, names_file_name, bytes) : append_or_sync(path(), bytes);
}

void NameFile::remove() const { ::unlink(path().c_str()); }

boost::system::error_code NameFile::sync() const { return append_or_sync(path(), {}); }

}  // namespace canopy::node
