// A worker that writes or reads lines of a fixed length. Its endpoints are inherited descriptors:
// TCP connections for the bare TCP limit, or pipes to `canopy publish` and from `canopy join`.
#include <cstring>
#include <functional>
#include <thread>

#include <unistd.h>

#include "bench/fanout/line_pipe.hpp"
#include "bench/fanout/worker.hpp"

namespace canopy::fanout {
namespace {

constexpr std::size_t write_bytes = 64U << 10;
constexpr std::size_t read_bytes = 256U << 10;

void read_lines(int descriptor, std::size_t message_bytes, Tally& tally) {
  std::string buffer(read_bytes + message_bytes, '\0');
  std::size_t kept = 0;
  for (;;) {
    const ssize_t count = read(descriptor, &buffer[kept], buffer.size() - kept);
    if (count <= 0) return;
    std::string_view rest(buffer.data(), kept + count);
    for (; rest.size() > message_bytes; rest.remove_prefix(message_bytes + 1)) {
      // An empty message counts as malformed.
      tally.record(rest.substr(0, rest[message_bytes] == '\n' ? message_bytes : 0));
    }
    kept = rest.size();
    std::memmove(buffer.data(), rest.data(), kept);
  }
}

class StreamTransport : public Transport {
 public:
  explicit StreamTransport(const Settings& settings) : message_bytes_(settings.message_bytes) {
    for (const std::string& endpoint : settings.endpoints)
      descriptors_.push_back(std::stoi(endpoint));
  }

  void subscribe(Tally& tally) override {
    for (const int descriptor : descriptors_)
      std::thread(read_lines, descriptor, message_bytes_, std::ref(tally)).detach();
  }

  std::uint64_t publish(MessageSource& source) override {
    std::string lines;
    while (!source.done()) {
      lines.append(source.next()).push_back('\n');
      if (lines.size() < write_bytes && !source.paced() && !source.done()) continue;
      for (const int descriptor : descriptors_) write_all(descriptor, lines);
      lines.clear();
    }
    return 0;
  }

 private:
  const std::size_t message_bytes_;
  std::vector<int> descriptors_;
};

}  // namespace
}  // namespace canopy::fanout

int main(int argc, char** argv) {
  using namespace canopy::fanout;
  run_worker(argc, argv, make_transport<StreamTransport>);
}
