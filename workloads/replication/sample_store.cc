#include "workloads/replication/sample_store.h"

#include <rocksdb/env.h>  // lint: allow(home) the composer owns the Env that it gives to the store

#include <memory>
#include <utility>

#include "framework/base/status_macros.h"
#include "framework/store/block_cache.h"
#include "sim/rocks_env.h"
#include "workloads/replication/view_checks.h"

namespace lockstep::replication {
namespace {

using machine::Column;

constexpr int kSampleFlushes = 3;
// So that a table has more than one block.
constexpr int kSamplePutsPerFlush = 16;
constexpr size_t kSampleValueBytes = 400;

}  // namespace

SampleStore::SampleStore(Trial& trial) : trial_(trial), host_(trial) {
  options_.path = "/db";
  options_.profile = store::RocksProfile::kLight;
  options_.embedded = trial.OneIn(4);
  options_.scattered = trial.OneIn(3);
  if (trial.OneIn(2)) options_.seal.cipher = &cipher_;
  if (trial.OneIn(2)) options_.cache_bytes = 1;
  if (trial.OneIn(3))
    options_.shared_cache =
        std::make_shared<store::BlockCache>(size_t{1} << (20 + trial.Below(20)));
  InProcess([&](Fiber& fiber) { trial.ExpectOk(Fill(fiber), "filling a store"); });
  first_files_ = ReadFiles();
}

void SampleStore::InProcess(const std::function<void(Fiber&)>& work) {
  host_.RunProcess([&](Fiber& fiber, runtime::Environment& environment) {
    const auto env = sim::MakeRocksEnv(host_.node(), environment.shard, "");
    FailingFiles files(*env);
    files_ = &files;
    work(fiber);
    files_ = nullptr;
  });
}

store::RocksStoreOptions SampleStore::Options() {
  store::RocksStoreOptions options = options_;
  options.env = &files_->env();
  options.offload = offloads_ ? &offload() : nullptr;
  options.seal.high = trial_.Number();
  options.seal.low = trial_.Number();
  return options;
}

absl::Status SampleStore::Fill(Fiber& fiber) {
  ASSIGN_OR_RETURN(const auto store, store::RocksStore::Open(fiber, Options()));
  const auto group = store->Group(kSampleGroup);
  for (int flush = 0; flush < kSampleFlushes; ++flush) {
    auto transaction = group->Begin();
    for (uint8_t column = 0; column < machine::kColumnCount; ++column) {
      if (flush == 1) {
        for (const auto& [key, value] : std::exchange(rows_[column], {}))
          transaction->Delete(Column{column}, key);
      }
      for (int count = 0; count < kSamplePutsPerFlush; ++count) {
        const std::string key = DrawStoreKey(trial_);
        std::string& value = rows_[column][key];
        value = flush == 0 ? std::string(kOldValueTag) : absl::StrCat(trial_.Number());
        value.resize(kSampleValueBytes, '.');
        transaction->Put(Column{column}, key, value);
      }
    }
    RETURN_IF_ERROR(group->Commit(fiber, std::move(transaction)));
    RETURN_IF_ERROR(store->Flush(fiber));
  }
  fiber.SleepFor(Seconds(1));  // for compactions
  return store->health();
}

std::map<std::string, std::string> SampleStore::ReadFiles() {
  std::map<std::string, std::string> files;
  for (const std::string& name : disk().List(kSampleDirectory).value_or(std::vector<std::string>()))
    files[name] = disk().SyncedImage(kSampleDirectory + name).value_or("");
  return files;
}

void SampleStore::Restore() {
  CHECK_OK(disk().RemoveDirectory(kSampleDirectory));
  CHECK_OK(disk().CreateDirectory(kSampleDirectory));
  SyncNames("");
  for (const auto& [name, bytes] : first_files_) WriteFile(name, bytes);
}

void SampleStore::WriteFile(const std::string& name, std::string_view bytes) {
  const std::string path = kSampleDirectory + name;
  sim::InodeRef file = disk().Find(path);
  if (file == nullptr)
    file = disk().Open(path, runtime::OpenMode::kCreate, sim::NameOrder::kOrdered).value();
  CHECK_OK(disk().Truncate(file, 0));
  CHECK_OK(disk().Write(file, 0, {bytes.data(), bytes.size()}));
  CHECK_OK(disk().FinishSync(file, disk().BeginSync(file)));
  SyncNames(kSampleDirectory);
}

void SampleStore::SyncNames(std::string_view directory) {
  CHECK_OK(disk().FinishSyncDirectory(directory, disk().BeginSyncDirectory(directory).value()));
}

absl::StatusOr<ColumnTables> ReadSampleRows(Fiber& fiber, machine::OrderedStore& store) {
  const auto group = store.Group(kSampleGroup);
  const auto view = group->Snapshot();
  ColumnTables rows;
  for (uint8_t column = 0; column < machine::kColumnCount; ++column) {
    ASSIGN_OR_RETURN(rows[column], ReadTable(fiber, *view, Column{column}));
  }
  return rows;
}

}  // namespace lockstep::replication
