// The records of created names that a node keeps on disk: DIR/names.log.
//
// The file has the line "canopy names 1", and then chunks. A chunk is its size in four bytes, an
// encoded interest.pb.Names, and hash_text() of that with the seed 1, in eight; big endian. Chunks
// are only appended, or all replaced at once. The ring has the same records, so damage only cuts
// the file short. Blocks on the disk: not for the overlay's thread. One thread at a time.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include <boost/system/error_code.hpp>

namespace canopy::node {

class NameFile {
 public:
  explicit NameFile(std::string data_directory) : directory_(std::move(data_directory)) {}

  // Visits the intact chunks. Returns false if there is more, so that the file must be replaced.
  // Throws StartError if the file cannot be read.
  bool read(const std::function<void(std::string_view)>& visit) const;
  // Appended chunks outlast the process at once, and a power failure after sync().
  boost::system::error_code write(const std::vector<std::string>& chunks, bool replaces) const;
  boost::system::error_code sync() const;
  void remove() const;

 private:
  std::string path() const;

  std::string directory_;
};

}  // namespace canopy::node
