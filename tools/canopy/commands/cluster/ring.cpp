// ring: lists the peers, and forgets those that are dead for good.
#include "canopy/command.hpp"
#include "canopy/output/output.hpp"
#include "canopy/output/reports.hpp"
#include "canopy/output/values.hpp"

namespace canopy::tools {
namespace {

namespace json = boost::json;

struct RingCommand {
  std::vector<std::string> forget;
};

// Before the ring is walked again.
constexpr auto walk_pause = std::chrono::milliseconds(250);

// A walk finds no way on past peers that are dead, but which those before them do not
// know to be so. They will soon: so it is begun again while there is time.
Ring walk(Context& context) {
  const Client::Deadline deadline = context.deadline();
  for (;;) {
    try {
      const auto left = std::chrono::ceil<Duration>(*deadline - Client::Clock::now());
      return Context{context.client, context.json, left}.ask<Ring>(client::ring);
    } catch (const Failure& failure) {
      if (!failure.is(errc::timed_out)) throw;
      if (std::chrono::steady_clock::now() + walk_pause >= *deadline) {
        throw Failure(
            "timed out listing the ring because some peers do not answer: try again in a moment, "
            "or use a longer --timeout",
            failure);
      }
    }
    context.client.run([] { return false; }, std::chrono::steady_clock::now() + walk_pause);
  }
}

// A name that fails does not keep the others from being forgotten.
int forget_peers(Context& context, const std::vector<std::string>& names) {
  int status = 0;
  for (const std::string& name : names) {
    try {
      const json::object result =
          call_verb(context, "forget-peer", {}, {}, {{"name", escaped(name)}});
      context.report(result, fmt::format("forgot {}; the other peers follow within a minute\n",
                                         escaped(name)));
    } catch (const Failure& failure) {
      if (&name == &names.back()) throw;
      complain(failure, context.json);
      status = 1;
    }
  }
  return status;
}

int run_ring(Context& context, const RingCommand& command) {
  if (!command.forget.empty()) return forget_peers(context, command.forget);
  const Key self = client::value_of(context.client.daemon().self()).id;
  const Ring ring = walk(context);
  if (context.json) {
    json::array peers;
    for (const PeerInfo& peer : ring.peers) {
      json::object object = to_json(peer);
      object["self"] = peer.id == self;
      peers.push_back(std::move(object));
    }
    print_json({{"complete", ring.complete}, {"peers", std::move(peers)}});
  } else {
    std::vector<std::vector<std::string>> rows{{"", "ID", "NAME", "ADDRESS", "ZONE"}};
    for (const PeerInfo& peer : ring.peers) {
      rows.push_back({peer.id == self ? "*" : "", short_id(peer.id), peer.name, first_address(peer),
                      or_dash(peer.zone)});
    }
    print(table(rows));
  }
  if (!ring.complete)
    complain("not every peer answered, so some may be missing: try again in a moment");
  return 0;
}

void declare_ring(Command& command) {
  auto& given = command.runs(run_ring);
  command
      .option("--forget", given.forget,
              "Stop reporting these failed peers, which are dead for good")
      .value_name("NAME");
}

const Registration ring_entry(Section::cluster, 40, "ring", declare_ring,
                              "List every peer of the cluster, in id order");

}  // namespace
}  // namespace canopy::tools
