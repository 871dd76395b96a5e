#include "storage/queue/api/md5_batch.hpp"

#include <algorithm>
#include <array>
#include <cstdint>
#include <cstring>

#include <boost/endian/conversion.hpp>

namespace canopy::queue {
namespace {

// Three vectors of the width that SSE2 and NEON share hold an SQS batch of ten.
using Md5Vector [[gnu::vector_size(16)]] = std::uint32_t;
constexpr std::size_t md5_vector_lanes = 4;
constexpr std::size_t md5_vectors = 3;
constexpr std::size_t md5_lanes = md5_vectors * md5_vector_lanes;
constexpr std::size_t md5_busy_lanes_min = 4;
constexpr std::size_t md5_block_bytes = 64;
constexpr std::size_t md5_length_bytes = 8;

using Md5State = std::array<std::array<Md5Vector, 4>, md5_vectors>;
using Md5Blocks = std::array<std::array<Md5Vector, 16>, md5_vectors>;

// Entry i is the integer part of 2^32 * |sin(i + 1)|.
constexpr std::array<std::uint32_t, 64> md5_sines{
    0xd76aa478, 0xe8c7b756, 0x242070db, 0xc1bdceee, 0xf57c0faf, 0x4787c62a, 0xa8304613, 0xfd469501,
    0x698098d8, 0x8b44f7af, 0xffff5bb1, 0x895cd7be, 0x6b901122, 0xfd987193, 0xa679438e, 0x49b40821,
    0xf61e2562, 0xc040b340, 0x265e5a51, 0xe9b6c7aa, 0xd62f105d, 0x02441453, 0xd8a1e681, 0xe7d3fbc8,
    0x21e1cde6, 0xc33707d6, 0xf4d50d87, 0x455a14ed, 0xa9e3e905, 0xfcefa3f8, 0x676f02d9, 0x8d2a4c8a,
    0xfffa3942, 0x8771f681, 0x6d9d6122, 0xfde5380c, 0xa4beea44, 0x4bdecfa9, 0xf6bb4b60, 0xbebfbc70,
    0x289b7ec6, 0xeaa127fa, 0xd4ef3085, 0x04881d05, 0xd9d4d039, 0xe6db99e5, 0x1fa27cf8, 0xc4ac5665,
    0xf4292244, 0x432aff97, 0xab9423a7, 0xfc93a039, 0x655b59c3, 0x8f0ccc92, 0xffeff47d, 0x85845dd1,
    0x6fa87e4f, 0xfe2ce6e0, 0xa3014314, 0x4e0811a1, 0xf7537e82, 0xbd3af235, 0x2ad7d2bb, 0xeb86d391};

struct Md5Round {
  unsigned first_word;
  unsigned word_stride;
  std::array<unsigned, 4> rotations;
};
constexpr std::array<Md5Round, 4> md5_rounds{{{0, 1, {7, 12, 17, 22}},
                                              {1, 5, {5, 9, 14, 20}},
                                              {5, 3, {4, 11, 16, 23}},
                                              {0, 7, {6, 10, 15, 21}}}};

Md5Vector md5_mix(unsigned round, Md5Vector b, Md5Vector c, Md5Vector d) {
  switch (round) {
    case 0: return d ^ (b & (c ^ d));
    case 1: return c ^ (d & (b ^ c));
    case 2: return b ^ c ^ d;
    default: return c ^ (b | ~d);
  }
}

// The loops are unrolled so that table entries become constants and the state stays in registers.
void md5_compress(Md5State& state, const Md5Blocks& blocks) {
  Md5State work = state;
#pragma GCC unroll 64
  for (unsigned step = 0; step < 64; ++step) {
    const Md5Round& round = md5_rounds[step / 16];
    const unsigned word = (round.first_word + round.word_stride * step) % 16;
    const unsigned rotation = round.rotations[step % 4];
#pragma GCC unroll 3
    for (std::size_t v = 0; v < md5_vectors; ++v) {
      auto& [a, b, c, d] = work[v];
      const Md5Vector sum = a + md5_sines[step] + blocks[v][word] + md5_mix(step / 16, b, c, d);
      a = d;
      d = c;
      c = b;
      b += sum << rotation | sum >> (32 - rotation);
    }
  }
  for (std::size_t v = 0; v < md5_vectors; ++v)
    for (std::size_t i = 0; i < 4; ++i) state[v][i] += work[v][i];
}

std::size_t md5_block_count(std::string_view text) {
  return (text.size() + md5_length_bytes) / md5_block_bytes + 1;
}

// Loads one block of the padded text into a lane.
void md5_load(std::string_view text, std::size_t block, std::size_t lane, Md5Blocks& blocks) {
  const std::size_t offset = block * md5_block_bytes;
  std::array<unsigned char, md5_block_bytes> padded{};
  const unsigned char* bytes = padded.data();
  if (offset + md5_block_bytes <= text.size()) {
    bytes = reinterpret_cast<const unsigned char*>(text.data()) + offset;
  } else if (offset <= text.size()) {
    padded[text.copy(reinterpret_cast<char*>(padded.data()), padded.size(), offset)] = 0x80;
  }
  if (block + 1 == md5_block_count(text))
    boost::endian::store_little_u64(&padded[md5_block_bytes - md5_length_bytes], 8 * text.size());
  // Assigning to an element at a variable index would rewrite its whole vector.
  auto* column =
      reinterpret_cast<char*>(&blocks[lane / md5_vector_lanes]) + 4 * (lane % md5_vector_lanes);
#pragma GCC unroll 16
  for (std::size_t word = 0; word < 16; ++word) {
    const std::uint32_t value = boost::endian::load_little_u32(bytes + 4 * word);
    std::memcpy(column + word * sizeof(Md5Vector), &value, sizeof value);
  }
}

Md5Digest md5_digest(const Md5State& state, std::size_t lane) {
  Md5Digest digest{};
  for (std::size_t i = 0; i < 4; ++i)
    boost::endian::store_little_u32(reinterpret_cast<unsigned char*>(&digest[4 * i]),
                                    state[lane / md5_vector_lanes][i][lane % md5_vector_lanes]);
  return digest;
}

void md5_of_group(std::span<const std::string_view> texts, Md5& single, Md5Digest* digests) {
  std::size_t longest = 0;
  std::size_t total = 0;
  for (const std::string_view text : texts) {
    longest = std::max(longest, md5_block_count(text));
    total += md5_block_count(text);
  }
  if (total < md5_busy_lanes_min * longest) {
    std::ranges::transform(texts, digests, [&](std::string_view text) { return single.of(text); });
    return;
  }
  const Md5Vector zero{};
  Md5State state{};
  state.fill({zero + 0x67452301U, zero + 0xefcdab89U, zero + 0x98badcfeU, zero + 0x10325476U});
  Md5Blocks blocks{};
  for (std::size_t block = 0; block < longest; ++block) {
    for (std::size_t lane = 0; lane < texts.size(); ++lane)
      md5_load(texts[lane], block, lane, blocks);
    md5_compress(state, blocks);
    for (std::size_t lane = 0; lane < texts.size(); ++lane)
      if (block + 1 == md5_block_count(texts[lane])) digests[lane] = md5_digest(state, lane);
  }
}

}  // namespace

std::vector<Md5Digest> md5_of_each(std::span<const std::string_view> texts, Md5& single) {
  std::vector<Md5Digest> digests(texts.size());
  for (std::size_t first = 0; first < texts.size(); first += md5_lanes)
    md5_of_group(texts.subspan(first, std::min(md5_lanes, texts.size() - first)), single,
                 &digests[first]);
  return digests;
}

}  // namespace canopy::queue
