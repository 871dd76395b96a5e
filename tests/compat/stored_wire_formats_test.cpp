// Some formats of the wire are also written to disks and databases. They must keep their bytes,
// whatever the protocol version is. recorded_bytes.hpp has those that 89312439 wrote.
#include <gtest/gtest.h>

#include "compat/recorded_bytes.hpp"
#include "overlay/interest/index.hpp"
#include "overlay/scribe/common/group_name.hpp"
#include "overlay/wire/batch.hpp"
#include "overlay/wire/cursor.hpp"
#include "overlay/wire/durable_messages.hpp"
#include "overlay/wire/file_messages.hpp"
#include "overlay/wire/interest_messages.hpp"
#include "overlay/wire/log_labels.hpp"
#include "overlay/wire/state_codec.hpp"

namespace canopy::compat {
namespace {

// Checks that a sample is written as it was, and returns the released bytes.
std::string pin(const std::string& name, std::string_view encoded) {
  if (record_bytes(name, encoded)) return std::string(encoded);
  std::string released = released_bytes(name);
  EXPECT_EQ(hex_of(encoded), hex_of(released)) << name;
  return released;
}

// Protobuf reads what it writes, so equal bytes show that the numbers and types of fields are kept.
void pin(const std::string& name, const google::protobuf::MessageLite& sample) {
  pin(name, sample.SerializeAsString());
}

wire::AccessRef sample_access_list() {
  PublicKey key{};
  key.fill(7);
  return std::make_shared<const wire::AccessList>(
      wire::AccessList{.publish = {.everybody = false, .peers = {Id::hash_of("publisher")}},
                       .join = {.everybody = false, .keys = {key}},
                       .manage = {.everybody = false},
                       .mark = 101,
                       .ancestors = {102, 103}});
}

// In the files groups/*.group, and in the logs of durable groups.
TEST(StoredWireFormats, GroupDefinition) {
  durable::Subjects subjects;
  subjects.add_patterns("orders.>");
  wire::GroupState state;
  state.name = {"orders", "shop"};
  state.group = scribe::group_id(state.name, Id::bits);
  state.mode = wire::GroupMode::durable;
  state.epoch = 1;
  state.version = 2;
  state.created = true;
  state.access = sample_access_list();
  state.life = 4;
  state.ignore_subscribers = true;
  state.first_store = 5;
  state.log_removed = {.life = 3, .store = 6};
  state.first_gateway = "gateway";
  state.subjects = Buffer::copy_of(subjects.SerializeAsString());
  state.created_by = "creator";
  state.log_created_ms = 7;
  state.requests = {8, 9};
  state.generation = 11;
  state.deleted_generation = 10;
  wire::GroupState deleted = state;
  deleted.life = 5;
  deleted.deleted_for_ms = 12;

  for (const auto& [name, sample] : {std::pair("group", state), {"deleted_group", deleted}}) {
    const std::string released = pin(name, wire::encode_state(sample));
    const auto decoded = wire::decode_state(released);
    ASSERT_TRUE(decoded) << name;
    EXPECT_EQ(hex_of(wire::encode_state(*decoded)), hex_of(released)) << name;
  }
}

// In the chunks of logs, and in the files groups/*.catalog.
TEST(StoredWireFormats, Batches) {
  const std::vector<std::pair<wire::Headers, std::string>> messages{
      {{{"key", "value"}, {"key", ""}}, "first"}, {{}, "second"}, {{}, ""}};
  for (const std::uint32_t count : {1U, 3U}) {
    wire::BatchWriter writer;
    for (std::uint32_t i = 0; i < count; ++i)
      writer.append_encoded(wire::encode_content(messages[i].first, messages[i].second)->view());
    const std::string released = pin("batch." + std::to_string(count), writer.finish().body.view());

    ASSERT_TRUE(wire::is_batch(released, count));
    wire::BatchReader reader(released, count);
    for (std::uint32_t i = 0; i < count; ++i) {
      wire::Headers headers;
      EXPECT_EQ(reader.next_payload(headers), messages[i].second);
      EXPECT_EQ(headers, messages[i].first);
    }
  }
}

TEST(StoredWireFormats, PublishIdsAndSubjectsOfLogs) {
  wire::LogLabels labels;
  labels.set_id(1, wire::hash_publish_id("order-17"));
  labels.add_name("orders.eu");
  labels.add_name("orders.us");

  const std::string ids = pin("labels.ids", labels.ids);
  EXPECT_EQ(wire::id_at(ids, 0), wire::IdHash{});
  EXPECT_EQ(wire::id_at(ids, 1), wire::hash_publish_id("order-17"));
  const std::string names = pin("labels.names", labels.names);
  ASSERT_TRUE(wire::has_names(names, 2));
  std::string_view rest = names;
  EXPECT_EQ(wire::take_name(rest), "orders.eu");
  EXPECT_EQ(wire::take_name(rest), "orders.us");
}

// A bridge from a best-effort group stores its cursor.
TEST(StoredWireFormats, Cursor) {
  const WallTime start(std::chrono::seconds(1'700'000'000));
  const WallTime later = start + std::chrono::seconds(5);
  wire::Cursor cursor;
  cursor.note({wire::CursorMark::begins, 0, start, true});
  cursor.note({1000, 17, start + std::chrono::seconds(2), true});
  cursor.note({2000, 300, later, true});

  const auto decoded = wire::Cursor::decode(pin("cursor", cursor.encode()));
  ASSERT_TRUE(decoded);
  EXPECT_EQ(decoded->since(), start);
  EXPECT_EQ(decoded->current_at(), later);
  EXPECT_EQ(decoded->index_in(1000), 17U);
  EXPECT_EQ(decoded->index_in(2000), 300U);
}

// The chunks of names.log. The hash is both the key of a record and the checksum of a chunk.
TEST(StoredWireFormats, RecordsOfNames) {
  interest::pb::Names names;
  interest::pb::NameRecord& record = *names.add_records();
  record.set_hash(interest::hash_name("shop", "orders.of.a.longer.name"));
  record.set_id(1);
  record.set_generation(3);
  record.set_deleted_generation(2);
  record.set_list_mark(4);
  record.set_revision(5);
  record.set_mode(static_cast<std::uint32_t>(wire::GroupMode::ordered));
  record.set_restricted(true);
  record.set_name("name");
  record.set_creator("creator");
  record.set_subjects("subjects");
  record.set_sealed_ms(6);
  pin("names", names);
  pin("names.checksum", std::to_string(interest::hash_text(names.SerializeAsString(), 1)));
}

durable::Chunk sample_chunk() {
  durable::Chunk chunk;
  chunk.set_publisher("publisher");
  chunk.set_incarnation(1);
  chunk.set_sequence(2);
  chunk.set_position(3);
  chunk.set_count(4);
  chunk.set_batch("batch");
  chunk.set_time(5);
  chunk.set_names("names");
  chunk.set_in_routes(true);
  return chunk;
}

TEST(StoredWireFormats, HeadOfALog) {
  durable::Head head;
  head.set_epoch(1);
  head.set_first(2);
  head.set_last(3);
  head.set_bytes(4);
  head.set_age_ms_max(5);
  head.set_bytes_max(6);
  head.set_first_time(7);
  head.set_last_time(8);
  head.set_life(9);
  head.set_receipt_table(1);
  head.set_receipt_table_time(10);
  durable::Epoch& epoch = *head.add_epochs();
  epoch.set_epoch(11);
  epoch.set_first(12);
  head.set_writer(13);
  head.mutable_ids()->set_generation(14);
  head.mutable_ids()->set_time(15);
  head.mutable_ids()->set_last_position(16);
  head.set_identity(17);
  head.set_last_rival(18);
  head.set_last_id("id");
  head.set_last_id_position(19);
  pin("log.head", head);
}

TEST(StoredWireFormats, OtherRecordsOfALog) {
  pin("log.chunk", sample_chunk());

  durable::Consumer consumer;
  consumer.set_name("billing");
  consumer.set_position(1);
  consumer.set_filter("orders.eu");
  pin("log.consumer", consumer);

  durable::Subjects subjects;
  subjects.add_patterns("orders.>");
  subjects.set_token_key("key");
  subjects.set_former_name("former");
  subjects.set_had_patterns(true);
  pin("log.subjects", subjects);

  durable::Receipt receipt;
  receipt.set_sequence(1);
  receipt.set_position(2);
  receipt.add_earlier()->set_sequence(3);
  durable::Repeat& repeat = *receipt.add_repeats();
  repeat.set_index(4);
  repeat.set_count(5);
  repeat.set_position(6);
  receipt.set_refusal(7);
  pin("log.receipt", receipt);
}

// The files groups/*.catalog. stored_data_test.py reads the announcements in released ones.
TEST(StoredWireFormats, CopyOfACatalog) {
  durable::CatalogCopy copy;
  copy.set_name("releases");
  copy.set_creator("shop");
  *copy.mutable_message() = sample_chunk();
  copy.set_life(6);
  copy.set_access_mark(7);
  pin("catalog", copy);
}

// In catalogs, and in the directories of file receivers.
TEST(StoredWireFormats, OfferOfATransfer) {
  files::Offer offer;
  offer.set_public_key("key");
  offer.set_secret("secret");
  offer.set_order(1);
  offer.set_names_hash("names");
  offer.set_label("label");
  offer.set_sender("sender");
  offer.set_bytes(2);
  offer.set_files(3);
  offer.set_blocks(4);
  offer.set_block_bytes(5);
  offer.set_listing_bytes(6);
  offer.set_stream_suffix(7);
  offer.set_reports_suffix(8);
  offer.set_stage(files::Offer::WITHDRAWN);
  offer.set_problem("problem");
  offer.set_content_hash("content");
  offer.set_name_tags("name tags");
  offer.set_tree_tags("tree tags");
  offer.set_withdrawn_tags("withdrawn tags");
  offer.set_whole(true);
  offer.set_paths_tag("paths tag");
  offer.set_partial(true);
  offer.set_inherited_files(9);
  offer.set_inherited_bytes(10);
  offer.set_back_to(11);
  offer.set_succeeded(true);
  pin("offer", offer);
}

}  // namespace
}  // namespace canopy::compat
