// What a Node owns: its event loops, its mailbox, its data directory, and the
// overlay or the client on its loop. Thread-safe but for constructor and close().
#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include <boost/asio/any_io_executor.hpp>

#include <canopy/inspect.hpp>
#include <canopy/node.hpp>
#include <canopy/options.hpp>

#include "base/assert.hpp"
#include "base/error_cause.hpp"
#include "base/process.hpp"
#include "io/event_loop.hpp"
#include "io/mailbox.hpp"
#include "node/disk/data_directory.hpp"
#include "node/disk/group_files.hpp"
#include "node/disk/known_peers.hpp"
#include "node/file_watch.hpp"
#include "node/overlay.hpp"
#include "node/publish_intake.hpp"

namespace canopy::client {
class Client;
struct DaemonAddress;
}  // namespace canopy::client

namespace canopy::detail {

class NodeCore {
 public:
  // Throws StartError.
  NodeCore(boost::asio::any_io_executor executor, NodeOptions options);
  // For a peer that its owner runs on `loop`. It starts no thread, and lacks the operations that
  // need an Overlay. The peer and the loop must outlive it.
  NodeCore(boost::asio::io_context& loop, node::LocalPeer& peer, PeerInfo self,
           NodeOptions options);
  ~NodeCore();

  // Stops the threads and ends every operation. Not from one of its threads.
  void close();

  node::Mailbox& mailbox() noexcept { return *mailbox_; }
  node::PublishIntake& intake() noexcept { return *intake_; }
  bool is_client() const noexcept { return is_client_; }
  bool has_overlay() const noexcept { return overlay_ != nullptr; }
  // A node has a client or a peer, which is usually its overlay. On the overlay's thread only.
  client::Client& client() noexcept { return *client_; }
  node::LocalPeer& peer() noexcept { return *peer_; }
  node::Overlay& overlay() noexcept {
    CANOPY_ASSERT(overlay_);
    return *overlay_;
  }

  const PeerInfo& self() const noexcept { return self_; }
  Beginning beginning() const noexcept { return beginning_; }
  // As of the start; the cluster may come later.
  const node::Identity& identity() const noexcept { return identity_; }
  const std::string& data_directory() const noexcept { return data_directory_; }
  std::string failure() const;
  const NodeOptions& options() const noexcept { return options_; }  // as given, with absolute paths
  const std::string& listen_address() const noexcept { return listen_address_; }
  std::size_t payload_bytes_max() const noexcept { return payload_bytes_max_; }

  // Both block on the disk.
  void reload_certificates();
  // Unless the effort is `fresh`, the result may be 5 s old.
  node::FileFacts inspect_files(node::Effort effort);

  const HomeProcess home;

 private:
  using Kept = std::function<void(boost::system::error_code)>;

  void start_client(const boost::asio::any_io_executor& executor, const NodeOptions& options,
                    std::vector<client::DaemonAddress> daemons);
  void watch_secret_file();
  void reload_changed_secrets();
  node::OverlayHooks hooks();
  void keep(std::function<boost::system::error_code()> write, Kept kept);
  void failed(const std::string& text);

  std::optional<node::DataDirectory> directory_;  // of the disk's thread, once that runs
  std::optional<node::GroupFiles> group_files_;   // likewise

  // The overlay's thread never waits for the disk.
  node::EventLoop overlay_loop_{"canopy-overlay"};
  std::optional<node::EventLoop> disk_loop_;
  std::shared_ptr<node::Mailbox> mailbox_;
  std::unique_ptr<node::Overlay> overlay_;
  node::LocalPeer* peer_ = nullptr;
  std::unique_ptr<client::Client> client_;
  const bool is_client_;
  std::shared_ptr<node::PublishIntake> intake_;

  std::string data_directory_;  // empty: nothing is kept
  node::Identity identity_;
  PeerInfo self_;
  std::string listen_address_;
  std::atomic<std::size_t> payload_bytes_max_ = 0;
  NodeOptions options_;
  node::FileWatch secret_watch_{{}};  // of the disk's thread, once that runs
  Beginning beginning_ = Beginning::founds;
  mutable std::mutex mutex_;
  std::string failure_;
  node::FileFacts files_;
  MonoTime files_expire_{};
};

// The node, unless it is gone or belongs to the parent process. `error` then says which.
inline std::shared_ptr<NodeCore> usable(const std::weak_ptr<NodeCore>& node,
                                        boost::system::error_code& error) {
  std::shared_ptr<NodeCore> core = node.lock();
  if (core && !core->home.is_parent()) return core;
  error = core ? forked_error() : make_error_code(errc::shutting_down);
  return nullptr;
}

}  // namespace canopy::detail
