#include "gateway/cluster/model_pool.hpp"

#include "storage/store/damage.hpp"

namespace canopy::routing {

using namespace std::chrono_literals;

namespace {
constexpr Duration model_lease = 1500ms;
constexpr Duration model_poll_interval = 250ms;
}  // namespace

ModelPool::ModelPool(ModelWorld& world, Loop& loop, placement::GatewayAddress self,
                     Safeguards safeguards, Events events)
    : connection(world, loop),
      world_(world),
      loop_(loop),
      self_(std::move(self)),
      safeguards_(safeguards),
      events_(std::move(events)) {
  loop_.every(60ms, [this] { next(); });
}

void ModelPool::run(Loop::Task statement, Loop::Task done) {
  busy_ = true;
  connection.run(std::move(statement), [this, done = std::move(done)](bool succeeded) {
    if (succeeded) {
      done();
      busy_ = false;
      return next();
    }
    in_doubt_ = true;
    audited_ = false;
    to_halt_.clear();
    to_claim_.clear();
    view_.problem = "the connection failed";
    events_.updated(view_);
    loop_.after(model_poll_interval, [this] {
      ownership_.restart_timers();
      busy_ = false;
    });
  });
}

void ModelPool::wake() {
  loop_.defer([this] { next(); });
}

void ModelPool::next() {
  if (busy_) return;
  if (!to_halt_.empty()) return halt(*to_halt_.begin());
  if (in_doubt_) return std::exchange(audited_, false) ? claim_again() : resolve_doubts();
  if (!to_release_.empty()) return release(to_release_.begin()->first);
  if (!to_claim_.empty()) return claim(std::exchange(to_claim_, {}));
  if (loop_.now() >= next_poll_) return poll();
  if (world_.random.chance(0.5) && change_file()) return;
  if (!append()) change_file();
}

bool ModelPool::audit(const Rows& rows) {
  for (std::uint32_t index = 0; index < rows.size(); ++index) {
    const ModelRow& row = rows[index];
    postgres::Witness& witness = witnesses_[index];
    const postgres::Mark proven = witness.proven();
    if (row.halted || (proven.last > 0 && row.last_halt > proven.epoch)) {
      witness = {};
    } else if (safeguards_.checks_for_loss &&
               postgres::has_lost_records(proven, row.mark, row.end_of(proven.epoch))) {
      to_halt_.insert(index);
      continue;
    }
    witness.observe(row.mark);
  }
  return to_halt_.empty();
}

void ModelPool::poll() {
  next_poll_ = loop_.now() + model_poll_interval;
  const auto rows = std::make_shared<Rows>();
  const auto live = std::make_shared<std::map<placement::GatewayId, ModelDatabase::Presence>>();
  run(
      [=, this] {
        const MonoTime now = world_.time.now();
        world_.database.gateways[self_.id] = {self_, now + model_lease};
        for (const auto& [id, presence] : world_.database.gateways)
          if (presence.expires > now) live->emplace(id, presence);
        *rows = world_.database.tables().rows;
      },
      [=, this] { polled(*rows, *live); });
}

void ModelPool::polled(const Rows& rows,
                       const std::map<placement::GatewayId, ModelDatabase::Presence>& live) {
  if (!audit(rows)) return;
  view_ = {};
  for (const auto& [id, presence] : live) {
    view_.gateways.push_back(presence.address);
    view_.renewals[id] = static_cast<std::uint64_t>(presence.expires.time_since_epoch().count());
  }
  for (std::uint32_t index = 0; index < rows.size(); ++index) {
    const ModelRow& row = rows[index];
    view_.partitions.push_back(
        {index, row.mark.epoch, row.mark.beat, model_lease, row.owner, row.halted ? "halted" : ""});
  }
  const auto plan = ownership_.plan(view_.partitions, view_.gateways, "", loop_.now());
  for (const auto& [index, successor] : plan.hand_over)
    if (ownerships_.contains(index) && events_.reachable().contains(successor)) {
      to_release_[index] = {ownerships_.at(index).partition->proven, {}};
      end_ownership(index);
    }
  for (const auto& claimable : {plan.claim, plan.own})
    for (const placement::PartitionState& free : claimable)
      if (!ownerships_.contains(free.index) && !to_release_.contains(free.index))
        to_claim_.push_back(free);
  events_.updated(view_);
}

void ModelPool::claim(const std::vector<placement::PartitionState>& seen) {
  const auto claimed = std::make_shared<std::map<std::uint32_t, ModelRow>>();
  const auto server = std::make_shared<std::uint64_t>();
  const std::uint64_t token = world_.random.next() >> 1 | 1;
  run(
      [=, this] {
        *server = world_.database.server();
        world_.database.commit([&](ModelTables& tables) {
          for (const placement::PartitionState& state : seen) {
            ModelRow& row = tables.rows[state.index];
            if (row.mark.epoch != state.epoch || row.mark.beat != state.beat) continue;
            row.start_epoch(token + state.index, self_);
            claimed->emplace(state.index, row);
          }
        });
      },
      [=, this, sent = loop_.now()] {
        for (const auto& [index, row] : *claimed) {
          const auto partition = std::make_shared<ModelPartition>(loop_, row, [this] { wake(); });
          try {
            partition->open(row);
          } catch (const store::Damage& error) {
            damage.emplace_back(error.what());
            continue;
          }
          ownerships_[index] = {partition, *server};
          confirm(index, row.mark, sent);
          events_.opened(index, partition);
        }
        next_poll_ = {};
      });
}

void ModelPool::resolve_doubts() {
  const auto rows = std::make_shared<Rows>();
  const auto server = std::make_shared<std::uint64_t>();
  run(
      [=, this] {
        *server = world_.database.server();
        *rows = world_.database.tables().rows;
      },
      [=, this] {
        audited_ = audit(*rows);
        for (std::uint32_t index = 0; audited_ && index < rows->size(); ++index)
          if (ownerships_.contains(index)) recover(index, (*rows)[index], *server);
      });
}

void ModelPool::recover(std::uint32_t index, const ModelRow& row, std::uint64_t server) {
  using postgres::Recovery;
  const PartitionOwnership& ownership = ownerships_.at(index);
  const postgres::Mark proven = ownership.partition->proven;
  const Recovery recovery = postgres::choose_recovery(
      proven, safeguards_.checks_files ? ownership.partition->files_beat : 0, row.mark, {},
      safeguards_.checks_server && server != ownership.server);
  if (recovery == Recovery::resume) return;
  to_release_[index] = {proven, self_};
  end_ownership(index);
}

// This fences the statements that are still under way.
void ModelPool::claim_again() {
  std::map<std::uint32_t, postgres::Mark> own;
  for (const auto& [index, ownership] : ownerships_) own[index] = ownership.partition->proven;
  const auto claimed = std::make_shared<std::map<std::uint32_t, postgres::Mark>>();
  run(
      [=, this] {
        world_.database.commit([&](ModelTables& tables) {
          for (const auto& [index, proven] : own) {
            ModelRow& row = tables.rows[index];
            if (row.mark.tenure != proven.tenure) continue;
            row.start_epoch(proven.tenure, self_, proven.epoch);
            row.mark.beat = std::max(row.mark.beat, proven.beat + 1);
            claimed->emplace(index, row.mark);
          }
        });
      },
      [=, this, sent = loop_.now()] {
        in_doubt_ = claimed->size() != own.size();
        next_poll_ = {};
        for (const auto& [index, row] : *claimed) {
          ownerships_.at(index).file_change_made = false;
          confirm(index, row, sent);
        }
      });
}

void ModelPool::halt(std::uint32_t index) {
  reported_losses.insert(index);
  run(
      [this, index, known = witnesses_[index].proven().epoch] {
        world_.database.commit([&](ModelTables& tables) {
          ModelRow& row = tables.rows[index];
          if (std::exchange(row.halted, true)) return;
          row.start_epoch(0, {}, known);
          row.last_halt = row.mark.epoch;
        });
      },
      [this, index] {
        to_halt_.erase(index);
        witnesses_.erase(index);
      });
}

void ModelPool::release(std::uint32_t index) {
  run(
      [this, index, next = to_release_.at(index)] {
        world_.database.commit([&](ModelTables& tables) {
          ModelRow& row = tables.rows[index];
          if (row.mark.tenure == next.proven.tenure)
            row.start_epoch(0, next.next_owner, next.proven.epoch);
        });
      },
      [this, index] { to_release_.erase(index); });
}

void ModelPool::end_ownership(std::uint32_t index) {
  events_.closed(index);
  ownerships_.extract(index).mapped().partition->close();
}

// A change of a file counts as made once the next append has been confirmed.
bool ModelPool::change_file() {
  const auto found = std::ranges::find_if(ownerships_, [](const auto& entry) {
    return !entry.second.file_change_made && !entry.second.partition->file_changes.empty();
  });
  if (found == ownerships_.end()) return false;
  const ModelPartition& partition = *found->second.partition;
  const auto made = std::make_shared<bool>(false);
  run(
      [this, made, index = found->first, fence = partition.proven,
       apply = partition.file_changes.front().apply] {
        const postgres::Mark& row = world_.database.tables().rows[index].mark;
        *made = row.epoch == fence.epoch && row.tenure == fence.tenure;
        if (*made) world_.database.commit([&](ModelTables& tables) { apply(tables.rows[index]); });
      },
      [this, made, &ownership = found->second] {
        ownership.file_change_made = *made;
        in_doubt_ = !*made;
      });
  return true;
}

bool ModelPool::append() {
  struct Append {
    postgres::Mark previous;
    std::deque<Buffer> records;
  };
  const bool renew_all = loop_.now() >= next_renewal_;
  std::map<std::uint32_t, Append> appends;
  for (const auto& [index, ownership] : ownerships_)
    if (renew_all || ownership.file_change_made || !ownership.partition->unwritten.empty())
      appends[index] = {ownership.partition->proven, ownership.partition->unwritten};
  if (appends.empty()) return false;
  if (renew_all) next_renewal_ = loop_.now() + model_lease / 8;
  const auto renewed = std::make_shared<std::map<std::uint32_t, postgres::Mark>>();
  run(
      [this, appends, renewed] {
        world_.database.commit([&](ModelTables& tables) {
          for (const auto& [index, append] : appends) {
            ModelRow& row = tables.rows[index];
            if (row.mark.epoch != append.previous.epoch || row.mark.last != append.previous.last ||
                row.mark.beat != append.previous.beat)
              continue;
            for (const Buffer& record : append.records) row.log[++row.mark.last] = record;
            ++row.mark.beat;
            renewed->emplace(index, row.mark);
          }
        });
      },
      [this, renewed, count = appends.size(), sent = loop_.now()] {
        in_doubt_ = renewed->size() != count;
        if (in_doubt_) return;
        for (const auto& [index, row] : *renewed) confirm(index, row, sent);
      });
  return true;
}

void ModelPool::confirm(std::uint32_t index, const postgres::Mark& row, MonoTime sent) {
  PartitionOwnership& ownership = ownerships_.at(index);
  ModelPartition& partition = *ownership.partition;
  witnesses_[index].confirm(row);
  partition.lease_end = sent + model_lease * 14 / 15;
  partition.confirm(row);
  if (!std::exchange(ownership.file_change_made, false)) return;
  partition.files_beat = row.beat;
  partition.file_changes.front().done();
  partition.file_changes.pop_front();
}

}  // namespace canopy::routing
