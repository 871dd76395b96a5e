// A router with delay and loss for the hosts of scripts/bench. It needs no sch_netem.
//
//     delay-router HOSTS
//
// It creates the TUN devices port-0, port-1, ..., prints "ready", and passes packets for
// 10.77.0.(N + 1) to device N. It reads these commands, and exits at the end of its input:
//
//     path FROM TO MICROSECONDS LOSS    one direction; LOSS is a probability, and 1 cuts the path
//     downlink HOST MBIT_PER_S          with a queue of 50 ms; 0 removes the limit
#include <algorithm>
#include <array>
#include <chrono>
#include <iostream>
#include <linux/if_tun.h>
#include <map>
#include <net/if.h>
#include <random>
#include <sstream>
#include <string>
#include <sys/ioctl.h>
#include <system_error>
#include <vector>

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;
using std::chrono::nanoseconds;

constexpr std::size_t hosts_max = 250;
constexpr std::size_t packets_max = 1U << 20;
constexpr std::size_t ip_header_bytes = 20;
constexpr int reads_per_turn = 64;
constexpr nanoseconds queue_time = 50ms;
constexpr nanoseconds wait_min = 150us;  // lets several packets share a wake-up
constexpr nanoseconds wait_max = 100ms;

int open_device(const std::string& name) {
  ifreq request{};
  request.ifr_flags = IFF_TUN | IFF_NO_PI;
  name.copy(request.ifr_name, IFNAMSIZ - 1);
  const int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
  if (device < 0 || ioctl(device, TUNSETIFF, &request) != 0)
    throw std::system_error(errno, std::generic_category(), "cannot create a TUN device");
  return device;
}

class DelayRouter {
 public:
  explicit DelayRouter(std::size_t hosts) : hosts_(hosts, Host{std::vector<Path>(hosts)}) {
    for (std::size_t host = 0; host < hosts; ++host)
      watched_.push_back({open_device("port-" + std::to_string(host)), POLLIN, 0});
    watched_.push_back({STDIN_FILENO, POLLIN, 0});
  }

  void run() {
    for (;;) {
      deliver_due();
      const nanoseconds wait = packets_.empty() ? wait_max : packets_.begin()->first - Clock::now();
      const timespec timeout{0, std::clamp(wait, wait_min, wait_max).count()};
      ppoll(watched_.data(), watched_.size(), &timeout, nullptr);
      if (watched_.back().revents != 0 && !read_commands()) return;
      for (std::size_t host = 0; host < hosts_.size(); ++host) {
        if (watched_[host].revents != 0) read_packets(host);
      }
    }
  }

 private:
  struct Path {
    std::int64_t microseconds = 0;
    double loss = 0;
  };
  struct Host {
    std::vector<Path> paths;  // by destination
    double mbit_per_s = 0;
    Clock::time_point busy_until = {};
  };
  struct Packet {
    std::size_t to = 0;
    std::string bytes;
    bool on_downlink = false;
  };

  bool read_commands() {
    const ssize_t size = read(STDIN_FILENO, buffer_.data(), buffer_.size());
    if (size <= 0) return false;
    input_.append(buffer_.data(), static_cast<std::size_t>(size));
    const std::size_t end = input_.rfind('\n') + 1;
    std::istringstream words(input_.substr(0, end));
    input_.erase(0, end);
    for (std::string command; words >> command;) {
      std::size_t host = 0;
      std::size_t to = 0;
      if (command == "path" && words >> host >> to) {
        Path& path = hosts_.at(host).paths.at(to);
        if (words >> path.microseconds >> path.loss) continue;
      } else if (command == "downlink" && words >> host && words >> hosts_.at(host).mbit_per_s) {
        continue;
      }
      throw std::runtime_error("cannot read the command '" + command + "'");
    }
    return true;
  }

  void read_packets(std::size_t from) {
    for (int turn = 0; turn < reads_per_turn; ++turn) {
      const ssize_t size = read(watched_[from].fd, buffer_.data(), buffer_.size());
      if (size < static_cast<ssize_t>(ip_header_bytes)) return;
      const std::size_t to = static_cast<unsigned char>(buffer_[ip_header_bytes - 1]) - 1U;
      const bool is_ipv4 = static_cast<unsigned char>(buffer_[0]) >> 4U == 4;
      if (!is_ipv4 || to >= hosts_.size() || packets_.size() == packets_max) continue;
      const Path& path = hosts_[from].paths[to];
      if (std::bernoulli_distribution(path.loss)(random_)) continue;
      packets_.emplace(Clock::now() + std::chrono::microseconds(path.microseconds),
                       Packet{to, std::string(buffer_.data(), static_cast<std::size_t>(size))});
    }
  }

  // A packet falls due twice: when it has crossed the distance, and when it leaves the downlink.
  void deliver_due() {
    for (const auto now = Clock::now(); !packets_.empty() && packets_.begin()->first <= now;) {
      auto entry = packets_.extract(packets_.begin());
      Packet& packet = entry.mapped();
      Host& host = hosts_[packet.to];
      if (packet.on_downlink || host.mbit_per_s == 0) {
        std::ignore = write(watched_[packet.to].fd, packet.bytes.data(), packet.bytes.size());
      } else if (host.busy_until < entry.key() + queue_time) {
        const nanoseconds sending(
            std::llround(static_cast<double>(packet.bytes.size()) * 8000 / host.mbit_per_s));
        entry.key() = host.busy_until = std::max(host.busy_until, entry.key()) + sending;
        packet.on_downlink = true;
        packets_.insert(std::move(entry));
      }
    }
  }

  std::vector<Host> hosts_;
  std::vector<pollfd> watched_;  // the devices, then the input
  std::multimap<Clock::time_point, Packet> packets_;
  std::string input_;
  std::array<char, 1U << 16> buffer_{};
  std::minstd_rand random_{std::random_device()()};
};

}  // namespace

int main(int argc, char** argv) {
  try {
    std::size_t hosts = 0;
    if (argc != 2 || !(std::istringstream(argv[1]) >> hosts) || hosts > hosts_max)
      throw std::runtime_error("give the number of hosts, at most 250");
    DelayRouter router(hosts);
    std::cout << "ready" << std::endl;
    router.run();
    return 0;
  } catch (const std::exception& error) {
    std::cerr << "delay-router: " << error.what() << '\n';
    return 1;
  }
}
