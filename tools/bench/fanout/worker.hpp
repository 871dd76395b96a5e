// The command loop that all benchmark workers share. A worker is one publisher or one subscriber.
//
// It prints its address, then answers each line of standard input with one line of JSON:
//   prepare    declares or joins the groups; sent when all workers are running
//   probe      publishes one probe message
//   connected  tells whether a probe has arrived from every publisher
//   publish    publishes for the configured time, or to the end of the lines
//   wait N     waits for N messages
//   received   tells how many distinct messages have arrived
//   sequences  tells which messages of the first publisher have arrived
//   report     prints what has arrived
//   lines      tells whether messages pass through a descriptor
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "bench/fanout/message_source.hpp"
#include "bench/fanout/settings.hpp"
#include "bench/fanout/tally.hpp"

namespace canopy::fanout {

// A messaging system under test. Errors are exceptions and end the process. A transport is never
// destroyed, so its threads and library handles need no cleanup.
class Transport {
 public:
  virtual ~Transport() = default;

  // The address at which other workers can reach this one, if the transport chooses it.
  virtual std::string address() const { return {}; }

  virtual void prepare_publisher() {}

  // Starts recording messages on background threads.
  virtual void subscribe(Tally& tally) = 0;

  // Publishes until the source is done. Returns the number of publishes that failed.
  virtual std::uint64_t publish(MessageSource& source) = 0;
};

using TransportFactory = std::unique_ptr<Transport> (*)(const Settings&);

template <class Implementation>
std::unique_ptr<Transport> make_transport(const Settings& settings) {
  return std::make_unique<Implementation>(settings);
}

// Exits the process at the end of standard input.
[[noreturn]] void run_worker(int argc, char** argv, TransportFactory factory);

}  // namespace canopy::fanout
