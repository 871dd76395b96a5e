// A watcher of `scripts/bench values`, for the key-value store of the nats-server at the given URL.
#include <chrono>
#include <string>
#include <unordered_map>

#include <fmt/format.h>
#include <nats/nats.h>

int main(int argc, char** argv) {
  constexpr std::int64_t timeout_ms = 600'000;
  if (argc != 2) return 2;
  const auto start = std::chrono::steady_clock::now();
  natsConnection* connection = nullptr;
  jsCtx* jet_stream = nullptr;
  kvStore* store = nullptr;
  kvWatcher* watcher = nullptr;
  jsOptions options;
  jsOptions_Init(&options);
  options.Wait = timeout_ms;
  natsStatus status = natsConnection_ConnectTo(&connection, argv[1]);
  if (status == NATS_OK) status = natsConnection_JetStream(&jet_stream, connection, &options);
  if (status == NATS_OK) status = js_KeyValue(&store, jet_stream, "flags");
  if (status == NATS_OK) status = kvStore_WatchAll(&watcher, store, nullptr);
  std::unordered_map<std::string, std::string> values;
  while (status == NATS_OK && !values.contains("end")) {
    kvEntry* entry = nullptr;
    status = kvWatcher_Next(&entry, watcher, timeout_ms);
    if (entry != nullptr) {
      values[kvEntry_Key(entry)] = kvEntry_ValueString(entry);
      kvEntry_Destroy(entry);
    } else if (status == NATS_OK) {
      const std::chrono::duration<double> time = std::chrono::steady_clock::now() - start;
      fmt::print(stderr, "caught up {} {}\n", values.size(), time.count());
    }
  }
  if (status != NATS_OK) fmt::print(stderr, "{}\n", natsStatus_GetText(status));
  return status == NATS_OK ? 0 : 1;
}
