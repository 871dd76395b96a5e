#include "overlay/durable/calls.hpp"

#include <gtest/gtest.h>

#include "overlay/wire/content.hpp"

namespace canopy::durable {
namespace {

TEST(DurableCalls, AChunkKeepsItsIdAndMustMatchItsCount) {
  wire::Publish publish;
  publish.id = {Id::hash_of("a"), 3, 7};
  publish.body = wire::encode_content({}, "text").value();
  Chunk chunk = to_chunk(publish);
  ASSERT_TRUE(is_valid(chunk));
  EXPECT_TRUE(first_id(chunk) == publish.id);
  for (const std::uint32_t count : {0U, 2U, UINT32_MAX}) {
    chunk.set_count(count);
    EXPECT_FALSE(is_valid(chunk));
  }
}

TEST(DurableCalls, ATruncatedProofIsIgnored) {
  Call call = make_call(Call::READ, {"g", "c"}, std::make_shared<wire::Proof>());
  EXPECT_TRUE(proof_of(call));
  call.mutable_proof()->pop_back();
  EXPECT_FALSE(proof_of(call));
}

}  // namespace
}  // namespace canopy::durable
