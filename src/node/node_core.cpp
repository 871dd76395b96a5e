#include "node/node_core.hpp"

#include <filesystem>
#include <utility>

#include <boost/asio/post.hpp>

#include "base/options/option_value.hpp"
#include "io/clock.hpp"
#include "io/directories.hpp"
#include "io/listen_error.hpp"
#include "node/client/client.hpp"
#include "node/client/settings.hpp"
#include "node/disk/catalog_files.hpp"
#include "node/overlay_config.hpp"
#include "overlay/peer/common/values.hpp"

namespace canopy::detail {
namespace {

wire::Hello hello_of(const node::Identity& identity, const NodeOptions& options) {
  wire::Hello hello;
  hello.cluster = identity.cluster_uuid;
  hello.cluster_name = identity.cluster;
  hello.wants_settings = options.settings_from_seed;
  hello.peer.id = identity.id;
  hello.peer.incarnation = identity.incarnation;
  hello.peer.name = identity.name;
  hello.peer.zone = options.zone;
  if (options.transient.value_or(options.data_directory.empty()))
    hello.peer.roles = role::transient;
  hello.digit_bits = static_cast<std::uint8_t>(identity.digit_bits);
  hello.leaf_set_size = static_cast<std::uint16_t>(identity.leaf_set_size);
  return hello;
}

Beginning to_beginning(node::FoundingStep step) {
  switch (step) {
    case node::FoundingStep::found: return Beginning::founds;
    case node::FoundingStep::resume: return Beginning::resumes;
    case node::FoundingStep::ask_seeds: return Beginning::joins;
  }
  return Beginning::joins;
}

}  // namespace

NodeCore::NodeCore(boost::asio::any_io_executor executor, NodeOptions options)
    : is_client_(options.client.is_set()) {
  auto daemons = client::daemons_of(options);
  if (options.name.empty() && is_client_) options.name = client::default_name(options);
  if (options.name.empty()) options.name = node::certified_name(options);
  std::string problem = node::problem_with(options);
  if (!problem.empty()) throw StartError(problem);
  TlsOptions& tls = options.tls;
  for (std::string* path : {&options.data_directory, &options.secret_file, &tls.ca_file,
                            &tls.certificate_file, &tls.key_file, &tls.crl_file})
    files::make_absolute(*path);
  node::Identity identity = node::wanted_identity(options);
  if (!is_client_) node::refuse_open_port(options);
  options_ = options;
  payload_bytes_max_ = options.payload_bytes_max;
  secret_watch_ = node::FileWatch({options.secret_file});
  const auto credentials = node::load_credentials(options);
  std::vector<wire::GroupState> groups;
  std::vector<durable::CatalogCopy> catalogs;
  node::KnownPeers known;
  if (options.data_directory.empty()) {
    identity.incarnation = static_cast<std::uint64_t>(net::wall_now().time_since_epoch().count());
  } else {
    directory_.emplace(
        node::DataDirectory::open(options.data_directory, identity, net::wall_now()));
    identity = directory_->identity();
    group_files_.emplace(options.data_directory);
    groups = group_files_->read(net::wall_now());
    // The deletions of a cluster that this node has left must not reach its next one.
    if (identity.cluster_uuid.is_nil()) node::NameFile(options.data_directory).remove();
    catalogs = node::read_catalogs(options.data_directory);
    known = node::read_known_peers(options.data_directory, identity.cluster_uuid);
  }
  if (!is_client_ && (directory_ || !options.secret_file.empty()))
    disk_loop_.emplace("canopy-disk");
  data_directory_ = options.data_directory;
  identity_ = identity;
  mailbox_ = std::make_shared<node::Mailbox>(
      overlay_loop_.context(),
      node::Mailbox::Limits{options.mailbox_calls_max, options.mailbox_bytes_max});
  if (is_client_) {
    start_client(executor, options, std::move(daemons));
    return;
  }
  try {
    overlay_ = std::make_unique<node::Overlay>(
        overlay_loop_.context(), options, hello_of(identity, options), mailbox_, executor, hooks());
  } catch (const net::ListenError& error) {
    throw StartError(error.what());
  }
  peer_ = overlay_.get();
  intake_ =
      std::make_shared<node::PublishIntake>(peer_, nullptr, mailbox_, std::move(executor), options);
  overlay_->tls().start(credentials);
  listen_address_ = format_endpoint(overlay_->bound());
  if (directory_) overlay_->restore_names(node::NameFile(data_directory_));
  overlay_->restore(groups, std::move(catalogs));
  if (!identity_.cluster_uuid.is_nil()) overlay_->returned(known);
  self_ = node::to_peer_info(overlay_->self());
  beginning_ = to_beginning(overlay_->first_step());
  if (!options.secret_file.empty()) watch_secret_file();
  if (disk_loop_) disk_loop_->start();
  overlay_loop_.start();
}

NodeCore::NodeCore(boost::asio::io_context& loop, node::LocalPeer& peer, PeerInfo self,
                   NodeOptions options)
    : mailbox_(std::make_shared<node::Mailbox>(
          loop, node::Mailbox::Limits{options.mailbox_calls_max, options.mailbox_bytes_max})),
      peer_(&peer),
      is_client_(false),
      intake_(std::make_shared<node::PublishIntake>(peer_, nullptr, mailbox_, loop.get_executor(),
                                                    options)),
      self_(std::move(self)),
      payload_bytes_max_(options.payload_bytes_max),
      options_(std::move(options)) {}

void NodeCore::start_client(const boost::asio::any_io_executor& executor,
                            const NodeOptions& options,
                            std::vector<client::DaemonAddress> daemons) {
  const auto limit_payload = [this](std::size_t bytes) {
    payload_bytes_max_ = bytes;
    intake_->limit_payload(bytes);
  };
  const peer::HostHandle host{std::bind_front(&node::Mailbox::post_always, mailbox_), {}};
  client_ = std::make_unique<client::Client>(
      overlay_loop_.context(), std::make_unique<node::BootTimer>(overlay_loop_.context()), options,
      std::move(daemons), std::make_shared<peer::HostHandle>(host), executor,
      client::Client::Hooks{std::bind_front(&NodeCore::failed, this), limit_payload});
  intake_ =
      std::make_shared<node::PublishIntake>(nullptr, client_.get(), mailbox_, executor, options);
  self_ = {node::to_key(identity_.id), identity_.name, {}, identity_.incarnation, {}};
  beginning_ = Beginning::joins;
  overlay_loop_.start();
}

NodeCore::~NodeCore() { close(); }

void NodeCore::close() {
  overlay_loop_.stop();
  // Otherwise a publisher that ends without async_stop would be reported to its subscribers as a
  // loss. A client settles the jobs of the subscriptions that have just been left.
  if (client_ || (overlay_ && overlay_->abandon_direct_paths())) {
    constexpr int handlers_max = 1024;
    overlay_loop_.context().restart();
    for (int count = 0; count < handlers_max && overlay_loop_.context().poll_one() != 0;) ++count;
  }
  if (disk_loop_) disk_loop_->drain();  // what was to be kept is kept
  mailbox_->close();
  intake_->close();
  overlay_.reset();
  client_.reset();
}

void NodeCore::reload_certificates() {
  if (home.is_parent()) throw StartError(forked_error().message());
  try {
    if (const auto credentials = node::load_valid_credentials(options_))
      mailbox_->post_always([this, credentials] { overlay_->tls().reloaded(credentials); });
  } catch (const StartError&) {
    mailbox_->post_always([this] { overlay_->tls().reload_failed(); });
    throw;
  }
}

// The overlay's thread keeps the time, because nothing may keep the disk's loop alive.
void NodeCore::watch_secret_file() {
  overlay_->timers().after(std::chrono::seconds(1), [this] {
    boost::asio::post(disk_loop_->context(), [this] {
      reload_changed_secrets();
      boost::asio::post(overlay_loop_.context(), [this] { watch_secret_file(); });
    });
  });
}

// The file must stay the same for one interval, so that a copy in progress is not loaded.
void NodeCore::reload_changed_secrets() {
  if (secret_watch_.poll() || secret_watch_.changed().empty()) return;
  secret_watch_.mark_loaded();
  try {
    reload_certificates();
  } catch (const StartError& error) {
    log::error("{}: {}: keeping the previous secrets", self_.name, error.what());
  }
}

node::FileFacts NodeCore::inspect_files(node::Effort effort) {
  if (const std::lock_guard lock(mutex_);
      effort != node::Effort::fresh && net::mono_now() < files_expire_)
    return files_;
  node::FileFacts facts{.data_directory = data_directory_};
  if (!data_directory_.empty())
    facts.space = std::filesystem::space(data_directory_, facts.space_error);
  try {
    node::load_valid_credentials(options_);
  } catch (const StartError& error) {
    facts.tls_problem = error.what();
  }
  const std::lock_guard lock(mutex_);
  files_expire_ = net::mono_now() + std::chrono::seconds(5);
  return files_ = facts;
}

node::OverlayHooks NodeCore::hooks() {
  node::OverlayHooks hooks;
  hooks.keep_cluster = [this](const Uuid& cluster, Kept kept) {
    keep([this, cluster] { return directory_->set_cluster(cluster); }, std::move(kept));
  };
  hooks.keep_groups = [this](auto changes, Kept kept) {
    keep([this,
          changes = std::move(changes)] { return group_files_->write(changes, net::wall_now()); },
         std::move(kept));
  };
  hooks.keep_names = [this](auto write, Kept kept) {
    keep([this, write = std::move(write)] { return write(node::NameFile(data_directory_)); },
         std::move(kept));
  };
  hooks.keep_peers = [this](const node::KnownPeers& peers, Kept kept) {
    keep(
        [this, peers] {
          return node::write_known_peers(data_directory_, directory_->identity().cluster_uuid,
                                         peers);
        },
        std::move(kept));
  };
  hooks.keep_catalog = [this](const Id& group, std::string encoded, Kept kept) {
    keep(
        [this, group, encoded = std::move(encoded)] {
          return node::write_catalog(data_directory_, group, encoded);
        },
        std::move(kept));
  };
  hooks.failed = [this](const std::string& text) { failed(text); };
  hooks.reconfigured = [this](const NodeOptions& options) {
    payload_bytes_max_ = options.payload_bytes_max;
    intake_->limit_payload(options.payload_bytes_max);
  };
  hooks.dialled = [this](bool succeeded) { intake_->dialability->set(succeeded); };
  return hooks;
}

// At once without a data directory.
void NodeCore::keep(std::function<boost::system::error_code()> write, Kept kept) {
  auto& overlay = overlay_loop_.context();
  if (!directory_) return boost::asio::post(overlay, [kept = std::move(kept)] { kept({}); });
  boost::asio::post(disk_loop_->context(),
                    [write = std::move(write), &overlay, kept = std::move(kept)] {
                      const boost::system::error_code error = write();
                      boost::asio::post(overlay, [kept, error] { kept(error); });
                    });
}

void NodeCore::failed(const std::string& text) {
  std::lock_guard lock(mutex_);
  failure_ = text;
}

std::string NodeCore::failure() const {
  if (home.is_parent()) return forked_error().message();
  std::lock_guard lock(mutex_);
  return failure_;
}

}  // namespace canopy::detail
