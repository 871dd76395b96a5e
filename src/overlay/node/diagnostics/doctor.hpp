// Checks a node's connectivity on separate, short connections, and answers other peers' checks.
// Runs on the overlay's thread. The constructor's arguments must outlive it.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include <canopy/options.hpp>

#include "io/operation.hpp"
#include "overlay/links/links.hpp"
#include "overlay/node/diagnostics/assessment.hpp"

namespace canopy::node {

TlsFacts tls_facts(const NodeOptions& options, const net::Links& links);

class Doctor {
 public:
  using Done = std::shared_ptr<Operation<std::vector<Finding>>>;
  struct Subjects {
    bool active = false;
    std::vector<PeerDescriptor> neighbors;
    std::vector<PeerDescriptor> dead_neighbors;
    FileFacts files;
    std::vector<Finding> logs = {};  // of check_logs()
  };

  Doctor(const NodeOptions& options, net::Links& links) : options_(options), links_(links) {}

  // A call during a run shares the result of that run.
  void diagnose(const Subjects& subjects, Done done);

  // Each diagnosis ends with these.
  void set_storage_findings(std::vector<Finding> findings) { storage_ = std::move(findings); }

  void answer(const wire::Hello& request, const net::LinkEvents::CheckReply& reply);

  // Warns, once, if other peers cannot use the addresses that this node advertises.
  void verify_advertised(const wire::Hello& linked_peer);

 private:
  static constexpr std::size_t peers_max = 32;
  static constexpr std::size_t waiting_max = 16;
  static constexpr std::size_t answers_max = 16;

  // Reports the facts and the name of the peer that answered. An unnamed `peer` matches any.
  using Checked = std::function<void(PeerFacts, const std::string& name)>;
  void check(const PeerDescriptor& peer, wire::Check kind, Checked done);
  void add_to_run(const PeerDescriptor& peer, const std::string& label, bool is_neighbor);
  void finish_if_complete();
  wire::HelloReject report(std::string error) const;

  const NodeOptions& options_;
  net::Links& links_;
  NodeFacts facts_;
  std::vector<Finding> storage_;
  std::vector<Finding> logs_;
  std::set<std::string> addresses_;  // that the run checks
  std::set<std::string> answered_;   // names
  std::vector<Done> waiting_;
  std::size_t pending_ = 0;
  std::size_t answering_ = 0;
  bool advertised_verified_ = false;
};

}  // namespace canopy::node
