// What only a real machine brings about, with made-up clocks and sizes: the store's production
// options, when it yields or reads inline, rate limits and histograms.
#include <rocksdb/db.h>     // lint: allow(home) this tests the layers below RocksDB
#include <rocksdb/table.h>  // lint: allow(home) this tests the layers below RocksDB

#include <algorithm>
#include <array>

#include "framework/base/histogram.h"
#include "framework/log/pace.h"
#include "framework/store/background_yield.h"
#include "framework/store/block_cache.h"
#include "framework/store/inline_reads.h"
#include "framework/store/rocks_database.h"
#include "framework/store/rocks_options.h"
#include "sim/rocks_env.h"
#include "workloads/replication/trials.h"
#include "workloads/replication/view_checks.h"

namespace lockstep::replication {
namespace {

constexpr uint64_t kPolicySteps = 12;
constexpr int kPolicyRounds = 40;

// All other runs have the light profile. They say something about production only if both agree on
// what decides durability, stalls and the format.
void CheckProfiles(Trial& trial, rocksdb::Env& env) {
  store::RocksStoreOptions given;
  given.env = &env;
  given.embedded = trial.OneIn(2);
  given.open_files = trial.Below(1024);
  if (trial.OneIn(2)) given.write_buffer_bytes = size_t{65'536} << trial.Below(8);
  if (trial.OneIn(2)) given.cache_bytes = size_t{65'536} << trial.Below(8);
  if (trial.OneIn(2))
    given.shared_cache = std::make_shared<store::BlockCache>(size_t{1} << (29 + trial.Below(2)));
  const rocksdb::Options real = store::ToRocksOptions(given);
  trial.Expect(
      real.arena_block_size > 0 && real.arena_block_size * 8 <= store::WriteBufferBytes(given),
      "empty memtables fill the write buffer");
  given.profile = store::RocksProfile::kLight;
  const rocksdb::Options light = store::ToRocksOptions(given);
  const auto& table = *real.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
  const auto& light_table = *light.table_factory->GetOptions<rocksdb::BlockBasedTableOptions>();
  trial.Expect(real.atomic_flush && real.write_buffer_size == light.write_buffer_size &&
                   real.max_write_buffer_number == light.max_write_buffer_number,
               "RocksDB flushes on its own in production");
  trial.Expect(table.format_version == light_table.format_version &&
                   table.checksum == light_table.checksum && table.filter_policy != nullptr,
               "production has another table format");
  trial.Expect(real.level0_slowdown_writes_trigger == real.level0_stop_writes_trigger &&
                   real.avoid_unnecessary_blocking_io,
               "RocksDB may block a shard in production");
  trial.Expect(!table.cache_index_and_filter_blocks, "the scrubber would check a cached index");
  trial.Expect(static_cast<size_t>(real.max_open_files) == std::max<size_t>(given.open_files, 512),
               "open_files is ignored");
  trial.Expect(given.shared_cache == nullptr || table.block_cache == given.shared_cache->rocks(),
               "the shared cache is ignored");
}

// RocksDB itself seeks backwards in memtables when an iterator turns round.
void CheckBackwardSeeks(Trial& trial, rocksdb::Env& env) {
  store::RocksStoreOptions options;
  options.env = &env;
  options.path = absl::StrCat("/db", trial.step());
  options.profile = store::RocksProfile::kLight;
  store::Database database;
  if (!trial.ExpectOk(store::OpenDatabase(options, database), "opening a database")) return;
  rocksdb::WriteOptions unlogged;
  unlogged.disableWAL = true;
  Table model;
  for (int round = 0; round < kPolicyRounds; ++round) {
    const std::string key = DrawStoreKey(trial);
    model[key] = absl::StrCat(round);
    CHECK(database.db->Put(unlogged, key, model[key]).ok());
    const std::unique_ptr<rocksdb::Iterator> row(database.db->NewIterator({}));
    const std::string target = DrawStoreKey(trial);
    row->SeekForPrev(target);
    const auto after = model.upper_bound(target);
    trial.Expect(after == model.begin() ? !row->Valid()
                                        : row->Valid() && row->value() == std::prev(after)->second,
                 "a backward seek ends at a wrong row");
  }
}

void CheckBackgroundYield(Trial& trial) {
  constexpr uint64_t kUnit = store::kYieldAfterNanos / 2;
  const uint64_t start = trial.Below(1000) * kUnit;
  uint64_t worked = 0;
  uint64_t lost = 0;
  uint64_t since_yield = 0;
  rocksdb::ColumnFamilyOptions column;
  const auto yield = [&] {
    lost += trial.Below(12) * kUnit;
    since_yield = 0;
  };
  store::AddBackgroundYield(column, {[&] { return start + worked + lost; }, yield});
  const std::unique_ptr<rocksdb::TablePropertiesCollector> job(
      column.table_properties_collector_factories.at(0)->CreateTablePropertiesCollector({}));
  for (int round = 0; round < kPolicyRounds; ++round) {
    worked += kUnit;
    since_yield += kUnit;
    const bool is_due =
        since_yield >= store::kYieldAfterNanos && lost <= store::kYieldedTimesMax * worked;
    job->BlockAdd(0, 0, 0);
    trial.Expect(is_due == (since_yield == 0), "a compaction yields at the wrong time");
  }
}

void CheckInlineReads(Trial& trial) {
  constexpr std::array<Duration, 3> kReadTimes = {Microseconds(5), Microseconds(50),
                                                  Milliseconds(50)};
  Duration now(0);
  int64_t device_reads = 0;
  store::InlineReads reads({[&] { return now; }, [&] { return device_reads; }});
  for (int round = 0; round < kPolicyRounds; ++round) {
    const Duration began = now;
    const Duration takes = trial.OneOf(kReadTimes);
    const bool uses_device = takes > kReadTimes.front() && trial.OneIn(2);
    const auto read = [&] {
      now += takes;
      device_reads += uses_device ? 1 : 0;
    };
    trial.Expect(reads.TryRun(read) && now == began + takes, "inline reads pause without cause");
    if (!uses_device && takes < kReadTimes.back()) continue;
    now = began + store::InlineReads::kPauseFactor * takes - Duration(1);
    trial.Expect(!reads.TryRun(read), "inline reads go on after one has blocked the shard");
    now += Duration(1);
  }
}

void CheckPace(Trial& trial, Fiber& fiber) {
  const bool is_limited = !trial.OneIn(4);
  replica::Pace pace(is_limited ? 1000 : 0);
  Duration owed(0);
  for (int round = 0; round < kPolicyRounds / 4; ++round) {
    const MonoTime before = fiber.now();
    const Duration idle = Milliseconds(static_cast<int64_t>(trial.Below(20)));
    fiber.SleepFor(idle);
    const uint64_t bytes = trial.Below(20);
    pace.Spend(fiber, bytes);
    trial.Expect(std::chrono::abs(fiber.now() - before - std::max(idle, owed)) < Microseconds(500),
                 "a rate limit waits for the wrong time");
    if (is_limited) owed = Milliseconds(static_cast<int64_t>(bytes));
  }
}

void CheckHistogram(Trial& trial) {
  const auto first = static_cast<int64_t>(1 + trial.Below(3));
  const auto bounds = base::DoublingBounds<3>(first);
  base::Histogram all({bounds});
  base::Histogram part({bounds});
  std::vector<uint64_t> counts(bounds.size() + 1);
  int64_t sum = 0;
  for (int round = 0; round < kPolicyRounds; ++round) {
    const int64_t value = static_cast<int64_t>(trial.Below(18)) - 2;
    (trial.OneIn(2) ? all : part).NoteTime(Microseconds(value));
    ++counts[value <= first ? 0 : value <= 2 * first ? 1 : value <= 4 * first ? 2 : 3];
    sum += std::max<int64_t>(value, 0);
  }
  all.Add(part);
  trial.Expect(all.counts() == counts && all.sum() == sum, "a histogram miscounts");
}

}  // namespace

void TryPolicies(Trial& trial) {
  Host host(trial);
  host.RunProcess([&](Fiber& fiber, runtime::Environment& environment) {
    const auto env = sim::MakeRocksEnv(host.node(), environment.shard, "");
    while (trial.NextStep(kPolicySteps)) {
      CheckProfiles(trial, *env);
      if (trial.OneIn(4)) CheckBackwardSeeks(trial, *env);
      CheckBackgroundYield(trial);
      CheckInlineReads(trial);
      CheckPace(trial, fiber);
      CheckHistogram(trial);
    }
  });
}

}  // namespace lockstep::replication
