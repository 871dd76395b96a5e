// Checks a node's connectivity on separate, short connections, and answers other peers' checks.
// Answers also name the failed peers that the operator has declared dead, which spreads that news.
// Runs on the overlay's thread. The constructor's arguments must outlive it.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <utility>

#include <canopy/options.hpp>

#include "node/bootstrap/gone_peers.hpp"
#include "node/diagnostics/assessment.hpp"
#include "node/links/links.hpp"

namespace canopy::node {

TlsFacts tls_facts(const NodeOptions& options, const net::Links& links);

class Doctor {
 public:
  // `suspect` is called if another peer cannot use this node's address, and `dialled` with the
  // result of every check of that address.
  Doctor(const NodeOptions& options, SharedSettings settings, net::Links& links, GonePeers& gone,
         std::function<void()> suspect, std::function<void(bool)> dialled,
         std::function<bool()> is_disk_full)
      : options_(options),
        settings_(std::move(settings)),
        links_(links),
        gone_(gone),
        suspect_(std::move(suspect)),
        dialled_(std::move(dialled)),
        is_disk_full_(std::move(is_disk_full)) {}

  SharedSettings settings() const;
  // Adds a file of the daemon to the settings. `digest` is a list_digest() of its entries.
  void share_file(const std::string& flag, std::string digest) { files_[flag] = std::move(digest); }
  void set_settings(SharedSettings settings) { settings_ = std::move(settings); }

  // Reports the facts and the name of the peer that answered. An unnamed `peer` matches any.
  using Checked = std::function<void(PeerFacts, const std::string& name)>;
  void check(const PeerDescriptor& peer, wire::Check kind, Checked done);

  void answer(const wire::Hello& request, const net::LinkEvents::CheckReply& reply);

  // Warns, once, if other peers cannot use the addresses that this node advertises.
  void verify_advertised(const wire::Hello& linked_peer);

 private:
  static constexpr std::size_t answers_max = 16;

  wire::HelloReject report(std::string error) const;

  const NodeOptions& options_;
  SharedSettings settings_;
  SharedSettings files_;
  net::Links& links_;
  GonePeers& gone_;
  const std::function<void()> suspect_;
  const std::function<void(bool)> dialled_;
  const std::function<bool()> is_disk_full_;
  std::size_t answering_ = 0;
  bool advertised_verified_ = false;
};

}  // namespace canopy::node
