#include "io/http/output_buffer.hpp"

#include <algorithm>
#include <memory>
#include <utility>

namespace canopy::net {
namespace {

constexpr std::size_t large_piece_bytes = 4096;
constexpr std::size_t output_block_bytes = std::size_t{64} << 10;

}  // namespace

void OutputBuffer::append(std::string_view bytes) {
  if (open_.size() + bytes.size() > open_.capacity() && open_.size() >= large_piece_bytes) {
    seal();
    open_.reserve(output_block_bytes);
  }
  open_.append(bytes);
  size_ += bytes.size();
}

void OutputBuffer::append(const Payload& shared) {
  if (shared.size() < large_piece_bytes) return append(shared.view());
  seal();
  sealed_.push_back(shared);
  size_ += shared.size();
}

void OutputBuffer::seal() {
  if (open_.empty()) return;
  const auto block = std::make_shared<const std::string>(std::exchange(open_, {}));
  sealed_.emplace_back(block, *block);
}

std::vector<std::string_view> OutputBuffer::front(std::size_t pieces_max) {
  seal();
  std::vector<std::string_view> pieces(std::min(pieces_max, sealed_.size()));
  for (std::size_t i = 0; i < pieces.size(); ++i) pieces[i] = sealed_[i].view();
  return pieces;
}

void OutputBuffer::consume(std::size_t bytes) {
  size_ -= bytes;
  auto piece = sealed_.begin();
  for (; piece != sealed_.end() && piece->size() <= bytes; ++piece) bytes -= piece->size();
  if (bytes != 0) *piece = Payload(piece->owner(), piece->view().substr(bytes));
  sealed_.erase(sealed_.begin(), piece);
}

}  // namespace canopy::net
