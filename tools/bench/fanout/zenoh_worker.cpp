// A worker that is a zenoh peer. A publisher listens on its endpoint, and a subscriber connects
// directly to the publisher's endpoint.
#include <stdexcept>

#include <fmt/format.h>
#include <zenoh.h>

#include "bench/fanout/message_format.hpp"
#include "bench/fanout/worker.hpp"

namespace canopy::fanout {
namespace {

void check(z_result_t result, const char* operation) {
  if (result != Z_OK)
    throw std::runtime_error(fmt::format("{} failed with code {}", operation, result));
}

z_view_keyexpr_t key_of(const std::string& group) {
  z_view_keyexpr_t key;
  check(z_view_keyexpr_from_str(&key, group.c_str()), "parsing the key");
  return key;
}

// A large payload arrives in fragments. Only its header is copied, unless it is passed on.
void on_sample(z_loaned_sample_t* sample, void* context) {
  Tally& tally = *static_cast<Tally*>(context);
  const z_loaned_bytes_t* payload = z_sample_payload(sample);
  z_bytes_reader_t reader = z_bytes_get_reader(payload);
  if (tally.passes_lines()) {
    std::string message(z_bytes_len(payload), '\0');
    z_bytes_reader_read(&reader, reinterpret_cast<std::uint8_t*>(message.data()), message.size());
    tally.record(message);
    return tally.flush();
  }
  char header[header_bytes];
  const std::size_t size =
      z_bytes_reader_read(&reader, reinterpret_cast<std::uint8_t*>(header), sizeof header);
  tally.record({header, size}, z_bytes_len(payload));
}

class ZenohTransport : public Transport {
 public:
  explicit ZenohTransport(const Settings& settings) : settings_(settings) {
    z_owned_config_t config;
    check(z_config_default(&config), "configuration");
    const auto set = [&](const char* key, const std::string& value) {
      check(zc_config_insert_json5(z_loan_mut(config), key, value.c_str()), key);
    };
    const std::string endpoints = fmt::format("['{}']", fmt::join(settings.endpoints, "','"));
    set("listen/endpoints", settings.is_publisher ? endpoints : "[]");
    set("connect/endpoints", settings.is_publisher ? "[]" : endpoints);
    set("scouting/multicast/enabled", "false");
    set("scouting/gossip/enabled", "false");
    set("scouting/delay", "0");
    set("transport/shared_memory/enabled", "false");
    check(z_open(&session_, z_move(config), nullptr), "opening the session");
  }

  void prepare_publisher() override {
    z_publisher_options_t options;
    z_publisher_options_default(&options);
    options.congestion_control = Z_CONGESTION_CONTROL_BLOCK;
    options.is_express = settings_.rate != 0;
    const z_view_keyexpr_t key = key_of(settings_.groups.at(0));
    check(z_declare_publisher(z_loan(session_), &publisher_, z_loan(key), &options),
          "declaring the publisher");
  }

  void subscribe(Tally& tally) override {
    for (const std::string& group : settings_.groups) {
      z_owned_closure_sample_t callback;
      z_closure_sample(&callback, on_sample, nullptr, &tally);
      const z_view_keyexpr_t key = key_of(group);
      check(
          z_declare_background_subscriber(z_loan(session_), z_loan(key), z_move(callback), nullptr),
          "subscribing");
    }
  }

  std::uint64_t publish(MessageSource& source) override {
    while (!source.done()) {
      const std::string_view message = source.next();
      z_owned_bytes_t payload;
      check(z_bytes_copy_from_buf(&payload, reinterpret_cast<const std::uint8_t*>(message.data()),
                                  message.size()),
            "copying the payload");
      check(z_publisher_put(z_loan(publisher_), z_move(payload), nullptr), "publishing");
    }
    return 0;
  }

 private:
  const Settings& settings_;
  z_owned_session_t session_{};
  z_owned_publisher_t publisher_{};
};

}  // namespace
}  // namespace canopy::fanout

int main(int argc, char** argv) {
  using namespace canopy::fanout;
  run_worker(argc, argv, make_transport<ZenohTransport>);
}
