#include "files/hung_seeders.hpp"

#include "files/cipher.hpp"
#include "files/parcels.hpp"

namespace canopy::files {
namespace {

constexpr std::size_t probes_max = 3 * fetches_per_seeder;
constexpr Duration probing_time = std::chrono::seconds(4);
constexpr Duration late_answer = std::chrono::seconds(1);
constexpr Duration overload_pause = std::chrono::seconds(10);

}  // namespace

void HungSeeders::suspect() { probe_until_ = env_.now() + probing_time; }

void HungSeeders::occupy(const Offer& offer) {
  Fetch empty;
  empty.set_first_page(UINT64_MAX);
  const MonoTime sent_at = env_.now();
  const auto done = [this, sent_at](const Problem& problem, const std::vector<Buffer>&) {
    --probes_;
    const MonoTime now = env_.now();
    if (problem.code == errc::timed_out) suspect();
    if (!problem && now > sent_at + late_answer) probe_from_ = now + overload_pause;
  };
  for (; sent_at >= probe_from_ && sent_at < probe_until_ && probes_ < probes_max; ++probes_)
    env_.request(repair_group(env_.here, offer), encrypt(env_, offer.secret(), empty), false,
                 lifetime_.guard(done));
}

}  // namespace canopy::files
