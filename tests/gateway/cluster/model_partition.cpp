#include "gateway/cluster/model_partition.hpp"

#include "storage/dispatch/request.hpp"
#include "storage/store/damage.hpp"

namespace canopy::routing {

namespace {

constexpr std::uint64_t model_flush_bytes = 600;
constexpr std::size_t model_tables_max = 2;

node::QueueHostOptions host_options(const ModelRow& row) {
  node::QueueHostOptions options;
  options.flush_bytes = model_flush_bytes;
  options.machine.origin = {row.owner.id, row.mark.epoch << 16};
  options.machine.seed = row.mark.tenure;
  options.machine.fresh_key.fill(static_cast<char>(row.mark.tenure));
  std::ranges::copy(queue::pack(row.mark.tenure), options.machine.fresh_key.begin());
  options.machine.clustered = options.machine.sharding = true;
  return options;
}

}  // namespace

class ModelPartition::Log final : public store::Log {
 public:
  Log(ModelPartition& partition, const ModelRow& row) : partition_(partition), found_(row.log) {}

  boost::system::result<std::uint64_t> submit(Buffer record) override {
    partition_.unwritten.push_back(std::move(record));
    partition_.wake_writer_();
    return last() + partition_.unwritten.size();
  }
  boost::system::error_code fault() const override { return {}; }
  std::uint64_t first() const override { return first_; }
  std::uint64_t last() const override { return partition_.proven.last; }
  void replay(std::uint64_t from,
              const std::function<void(std::uint64_t, std::string_view)>& use) override {
    for (; from <= last(); ++from) {
      if (!found_.contains(from)) throw store::Damage("the log", "lacks a record");
      use(from, found_.at(from).view());
    }
  }
  void cut_before(std::uint64_t index) override {
    first_ = index;
    partition_.file_changes.push_back(
        {[index](ModelRow& row) { row.log.erase(row.log.begin(), row.log.lower_bound(index)); }});
    partition_.wake_writer_();
  }

 private:
  ModelPartition& partition_;
  const std::map<std::uint64_t, Buffer> found_;
  std::uint64_t first_ = 1;
};

class ModelPartition::Store final : public store::KeyValueStore {
 public:
  Store(ModelPartition& partition, const ModelRow& row)
      : partition_(partition), next_table_(row.mark.tenure), manifest_size_(row.manifest.size()) {
    if (row.manifest.empty()) return;
    if (row.manifest.rbegin()->first + 1 != manifest_size_)
      throw store::Damage("the manifest", "has a hole");
    live_ = row.manifest.rbegin()->second;
    for (const std::uint64_t table : live_)
      if (!row.tables.contains(table)) throw store::Damage("a table file", "is missing");
    memory_ = row.tables.at(live_.back())->copy();
    persisted_ = memory_->applied();
  }

  boost::system::result<std::optional<std::string>> get(std::string_view key) const override {
    return memory_->get(key);
  }
  std::unique_ptr<store::Cursor> range(std::string_view first,
                                       std::string_view last) const override {
    return memory_->range(first, last);
  }
  boost::system::error_code apply(const store::Batch& batch, std::uint64_t index) override {
    return memory_->apply(batch, index);
  }
  std::uint64_t applied() const override { return memory_->applied(); }
  std::uint64_t persisted() const override { return persisted_; }

  void flush() override {
    const std::shared_ptr<const store::MemoryStore> content = memory_->copy();
    add_table(content);
    if (live_.size() <= model_tables_max) return;
    const std::vector<std::uint64_t> compacted = std::exchange(live_, {});
    add_table(content);
    for (const std::uint64_t table : compacted)
      partition_.file_changes.push_back({[table](ModelRow& row) { row.tables.erase(table); }});
  }

 private:
  void add_table(const std::shared_ptr<const store::MemoryStore>& content) {
    live_.push_back(++next_table_);
    partition_.file_changes.push_back(
        {[table = live_.back(), content](ModelRow& row) { row.tables[table] = content; }});
    partition_.file_changes.push_back({[offset = manifest_size_++, live = live_](ModelRow& row) {
                                         row.manifest.emplace(offset, live);
                                       },
                                       [this, index = content->applied()] { persisted_ = index; }});
    partition_.wake_writer_();
  }

  ModelPartition& partition_;
  std::unique_ptr<store::MemoryStore> memory_ = std::make_unique<store::MemoryStore>();
  std::vector<std::uint64_t> live_;
  std::uint64_t next_table_;
  std::size_t manifest_size_;
  std::uint64_t persisted_ = 0;
};

ModelPartition::ModelPartition(Loop& loop, const ModelRow& row, Loop::Task wake_writer)
    : proven(row.mark),
      loop_(loop),
      wake_writer_(std::move(wake_writer)),
      host_(host_options(row)) {}

WallTime ModelPartition::wall_now() const {
  using std::chrono::milliseconds;
  return WallTime(milliseconds(1'700'000'000'000) +
                  std::chrono::duration_cast<milliseconds>(loop_.now().time_since_epoch()));
}

void ModelPartition::open(const ModelRow& row) {
  host_.start({std::make_unique<Store>(*this, row), std::make_unique<Log>(*this, row)});
  host_.begin(wall_now());
  turn_soon();
}

void ModelPartition::call(queue::Caller caller, queue::Action action,
                          std::shared_ptr<gateway::Call> call) {
  if (const auto* send = get_if<queue::SendMessage>(&action))
    call = make_call([this, entry = send->entry, client = call](Outcome outcome) {
      if (outcome) acknowledged(entry);
      client->done(std::move(outcome));
    });
  asks_.push_back({std::move(caller), std::move(action), std::move(call)});
  turn_soon();
}

void ModelPartition::cancelled(const std::shared_ptr<gateway::Call>& call) {
  turn();
  host_.cancel(call.get());
}

void ModelPartition::give_back(queue::QueueName queue, std::vector<std::string> handles) {
  turn();
  host_.give_back(queue, handles);
  turn_soon();
}

void ModelPartition::confirm(const postgres::Mark& row) {
  unwritten.erase(unwritten.begin(),
                  unwritten.begin() + static_cast<std::ptrdiff_t>(row.last - proven.last));
  if (std::exchange(proven, row).last == row.last) return;
  host_.persisted(row.last);
  turn_soon();
}

void ModelPartition::close() {
  turn();
  closed_ = true;
  lease_end = {};
  host_.failed(proven.last + 1, {});
  host_.close();
}

void ModelPartition::turn_soon() {
  loop_.defer([self = shared_from_this()] { self->turn(); });
}

void ModelPartition::turn() {
  if (closed_) return;
  host_.apply(wall_now());
  for (gateway::Ask& ask : std::exchange(asks_, {})) host_.take(std::move(ask));
  host_.finish_turn();
  const auto next = host_.next_turn();
  if (!next) return;
  using std::chrono::milliseconds;
  const Duration wait =
      std::clamp<milliseconds>(*next - wall_now(), milliseconds(1), std::chrono::minutes(1));
  if (next_turn_ > loop_.now() && next_turn_ <= loop_.now() + wait) return;
  next_turn_ = loop_.now() + wait;
  loop_.after(wait, [self = shared_from_this()] { self->turn(); });
}

}  // namespace canopy::routing
