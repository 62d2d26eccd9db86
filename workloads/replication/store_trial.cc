// A store against maps. Every read is right or fails for an injected fault, a restart finds all
// groups as one commit since the last flush left them, and a purge leaves no old value in a file.
#include <rocksdb/env.h>  // lint: allow(home) the composer owns the Env that it gives to the store

#include <algorithm>
#include <array>
#include <deque>
#include <set>

#include "framework/base/checksum.h"
#include "framework/base/status_macros.h"
#include "framework/machine/history.h"
#include "framework/machine/purgeable_store.h"
#include "framework/machine/unlisted_files.h"
#include "framework/store/block_cache.h"
#include "framework/store/memory_store.h"
#include "framework/store/rewritable_rocks.h"
#include "framework/store/rocks_store.h"
#include "framework/store/spill_files.h"
#include "sim/cluster/exemptions.h"
#include "sim/rocks_env.h"
#include "workloads/replication/checksum_cipher.h"
#include "workloads/replication/trials.h"
#include "workloads/replication/view_checks.h"

namespace lockstep::replication {
namespace {

using machine::Column;
using store::RocksStore;

constexpr uint64_t kStoreSteps = 250;
constexpr size_t kSmallBufferBytes = 65'536;
// Neighbours, with a carry between their prefixes.
constexpr std::array kStoreGroups = {GroupId(0xff), GroupId(0x100)};
constexpr char kStoreDirectory[] = "data/db/";
// Each value starts with this and with a number of its own.
constexpr std::string_view kValueTag = "<value ";
constexpr size_t kValueTagBytes = kValueTag.size() + 6;

using GroupTables = std::array<Table, machine::kColumnCount>;
using StoreTables = std::array<GroupTables, kStoreGroups.size()>;

uint64_t HashTables(const StoreTables& tables) {
  uint64_t hash = 0;
  for (const GroupTables& group : tables) {
    for (const Table& table : group) {
      hash = base::Mix64(hash + 1);
      for (const auto& [key, value] : table)
        hash = base::Checksum64(value, base::Checksum64(key, hash));
    }
  }
  return hash;
}

absl::StatusOr<StoreTables> ReadTables(Fiber& fiber, machine::OrderedStore& store) {
  StoreTables tables;
  for (size_t group = 0; group < tables.size(); ++group) {
    const auto rows = store.Group(kStoreGroups[group]);
    for (uint8_t column = 0; column < machine::kColumnCount; ++column) {
      ASSIGN_OR_RETURN(tables[group][column], ReadTable(fiber, *rows->Snapshot(), Column{column}));
    }
  }
  return tables;
}

absl::Status Scrub(Fiber& fiber, machine::OrderedStore& store) {
  std::string after;
  do {
    RETURN_IF_ERROR(store.VerifyNextFile(fiber, &after).status());
  } while (!after.empty());
  return absl::OkStatus();
}

void ExpectNoOldValues(Trial& trial, const sim::SimDiskCore& disk, const StoreTables& tables) {
  std::set<std::string> live;
  for (const GroupTables& group : tables) {
    for (const Table& table : group) {
      for (const auto& [key, value] : table) live.insert(value.substr(0, kValueTagBytes));
    }
  }
  for (const auto& [name, file] : disk.Find(kStoreDirectory)->entries) {
    const std::string bytes = disk.SyncedImage(kStoreDirectory + name).value_or("");
    for (size_t at = 0; (at = bytes.find(kValueTag, at)) != std::string::npos; ++at) {
      const std::string tag = bytes.substr(at, kValueTagBytes);
      // Compression or the end of a sealed page may cut a tag.
      const bool is_whole =
          bytes.compare(at + tag.size(), 4, "....") == 0 &&
          tag.find_first_not_of("0123456789", kValueTag.size()) == std::string::npos;
      trial.Expect(!is_whole || live.contains(tag), "a purge leaves an old value in ", name);
    }
  }
}

// What outlives a process.
struct StoreModel final {
  StoreTables tables;
  std::set<uint64_t> may_survive{HashTables({})};  // the states since the last flush
  uint64_t values = 0;
  bool has_small_buffer = false;  // in this process, and it spills nothing
};

// The steps on one open store.
class StoreUser final {
 public:
  StoreUser(Trial& trial, Host& host, Fiber& fiber, machine::OrderedStore& store, StoreModel& model)
      : trial_(trial), host_(host), fiber_(fiber), store_(store), model_(model) {
    for (const GroupId id : kStoreGroups) groups_.push_back(store.Group(id));
  }

  absl::Status Step() {
    group_ = trial_.OneIn(4) ? 1 : 0;
    const uint64_t dice = trial_.Below(100);
    if (dice < 2) return TransactOnFaultyDisk();
    if (dice < 45) return Transact();
    if (dice < 75) return ReadPinned();
    if (dice < 81) return Flush();
    if (dice < 85) return store_.StartFlush();
    if (dice < 87) return store_.StartCompaction();
    if (dice < 88) return Clear();
    if (dice < 89) return Purge();
    if (dice < 90) return Scrub(fiber_, store_);
    if (dice < 92) return FlushOnFullDisk();
    if (dice < 95) return ReadFromFailingDisk();
    if (dice < 96 && trial_.OneIn(3)) return FillMemory();
    fiber_.SleepFor(Milliseconds(20));
    return store_.health();
  }

 private:
  struct Pinned final {
    std::unique_ptr<machine::StoreView> view;
    GroupTables tables;
  };

  uint8_t DrawColumn() { return static_cast<uint8_t>(trial_.Below(machine::kColumnCount)); }

  void Change(machine::StoreTransaction& transaction, uint8_t column, Table& table) {
    const std::string key = DrawStoreKey(trial_);
    if (trial_.OneIn(range_rarity_)) {
      const std::string end = trial_.OneIn(2) ? key + "b" : DrawStoreKey(trial_);
      transaction.DeleteRange(Column{column}, key, end);
      if (key < end) table.erase(table.lower_bound(key), table.lower_bound(end));
    } else if (trial_.OneIn(delete_rarity_)) {
      transaction.Delete(Column{column}, key);
      table.erase(key);
    } else {
      std::string& value = table[key];
      value = absl::StrCat(std::string(kValueTag), 100'000 + ++model_.values);
      value.append(trial_.Below(trial_.OneIn(10) ? value_bytes_max_ : 20), '.');
      if (trial_.OneIn(20)) value.clear();
      transaction.Put(Column{column}, key, value);
    }
  }

  absl::Status Transact() {
    auto transaction = groups_[group_]->Begin();
    GroupTables tables = model_.tables[group_];
    for (uint64_t count = trial_.Below(trial_.OneIn(8) ? 60 : 8); count > 0; --count) {
      const uint8_t column = DrawColumn();
      const auto change = [&] { Change(*transaction, column, tables[column]); };
      change();
      const ViewCheck check{trial_, fiber_, *transaction, Column{column}, tables[column]};
      if (trial_.OneIn(4)) RETURN_IF_ERROR(trial_.OneIn(4) ? check.Walk(change) : check.AnyRead());
    }
    if (trial_.OneIn(10)) return absl::OkStatus();
    model_.tables[group_] = std::move(tables);
    // If a spilled commit fails in its last fsync, it may be durable all the same.
    model_.may_survive.insert(HashTables(model_.tables));
    for (int refusals = 0;; fiber_.SleepFor(Milliseconds(5))) {
      if (++refusals == 20) FreeSpace();
      // NOLINTNEXTLINE(bugprone-use-after-move) a refused commit leaves the transaction
      absl::Status status = groups_[group_]->Commit(fiber_, std::move(transaction));
      if (!absl::IsResourceExhausted(status)) return status;
    }
  }

  absl::Status ReadPinned() {
    if (pinned_.empty() || trial_.OneIn(2))
      pinned_.push_back({groups_[group_]->Snapshot(), model_.tables[group_]});
    if (pinned_.size() > 3) pinned_.pop_front();
    const Pinned& pinned = trial_.OneOf(pinned_);
    for (uint8_t column = 0; column < machine::kColumnCount; ++column) {
      const ViewCheck check{trial_, fiber_, *pinned.view, Column{column}, pinned.tables[column]};
      RETURN_IF_ERROR(check.AnyRead());
    }
    return absl::OkStatus();
  }

  void ExpectNoSpillFiles() {
    for (const std::string& name :
         host_.node().disk().List(kStoreDirectory).value_or(std::vector<std::string>()))
      trial_.Expect(!name.starts_with(store::kSpillPrefix), "a transaction leaves ", name);
  }

  absl::Status Flush() {
    RETURN_IF_ERROR(store_.Flush(fiber_));
    model_.may_survive = {HashTables(model_.tables)};
    for (const auto& [key, value] : model_.tables[group_][0]) {
      ASSIGN_OR_RETURN(const auto flushed, groups_[group_]->GetFlushed(fiber_, key));
      trial_.Expect(flushed == value, "GetFlushed misses a flushed row");
    }
    trial_.Expect(store_.LiveBytes() <= store_.DiskBytes(), "more bytes are live than stored");
    // A quota counts these, so a flushed row must not count twice.
    uint64_t of_groups = 0;
    for (const auto& group : groups_) of_groups += group->DiskBytes().value_or(0);
    trial_.Expect(of_groups <= store_.DiskBytes(), "the groups take ", of_groups, " bytes of ",
                  store_.DiskBytes());
    ExpectNoSpillFiles();
    return absl::OkStatus();
  }

  absl::Status Clear() {
    // It is not atomic, so the model could not tell what a failure leaves.
    if (sim::Exempts(host_.world().rates().write_error_ppm > 0 || !store_.health().ok(),
                     {"exemption.store_not_cleared"}))
      return absl::OkStatus();
    RETURN_IF_ERROR(groups_[group_]->Clear(fiber_));
    model_.tables[group_] = {};
    return Flush();
  }

  absl::Status Purge() {
    if (!trial_.OneIn(3)) pinned_.clear();
    const absl::Status purged = machine::PurgeStoreFiles(fiber_, store_, fiber_.now() + Seconds(5));
    if (sim::Exempts(absl::IsUnimplemented(purged), {"exemption.store_cannot_purge"}) ||
        sim::Exempts(absl::IsDeadlineExceeded(purged) && !pinned_.empty(),
                     {"exemption.purge_waits_for_view"}))
      return absl::OkStatus();
    RETURN_IF_ERROR(purged);
    ExpectNoOldValues(trial_, host_.node().disk(), model_.tables);
    return absl::OkStatus();
  }

  void FreeSpace() { host_.node().disk().set_capacity(host_.world().rates().capacity_bytes); }

  absl::Status TransactOnFaultyDisk() {
    if (trial_.OneIn(2)) {
      host_.node().disk().set_capacity(host_.node().disk().used_bytes());
    } else {
      host_.world().rates().read_error_ppm = 20'000;
    }
    absl::Status status = store_.StartFlush();
    for (uint64_t count = trial_.Below(16); count > 0 && status.ok(); --count) status = Transact();
    host_.world().rates().read_error_ppm = 0;
    FreeSpace();
    RETURN_IF_ERROR(status);
    RETURN_IF_ERROR(Flush());
    return store_.health();
  }

  // On a full disk, a store must refuse writes before they fill the memory. It must recover by
  // itself.
  absl::Status FillMemory() {
    // This ends with Clear, whose failure the model could not follow.
    if (!model_.has_small_buffer ||
        sim::Exempts(host_.world().rates().write_error_ppm > 0, {"exemption.store_not_cleared"}))
      return absl::OkStatus();
    host_.node().disk().set_capacity(host_.node().disk().used_bytes());
    absl::Status status;
    for (size_t count = 0; count < 4 * (store::kWriteBuffersMax + 1) && status.ok(); ++count) {
      const std::string value(kSmallBufferBytes / 4 + count, '.');
      auto transaction = groups_[group_]->Begin();
      transaction->Put(Column::kPrimary, "a", value);
      status = groups_[group_]->Commit(fiber_, std::move(transaction));
      if (status.ok()) model_.tables[group_][static_cast<size_t>(Column::kPrimary)]["a"] = value;
      model_.may_survive.insert(HashTables(model_.tables));
      fiber_.SleepFor(Milliseconds(1));
    }
    FreeSpace();
    trial_.Expect(!status.ok(), "a store takes more than its write buffers hold");
    if (!absl::IsResourceExhausted(status)) return status;
    RETURN_IF_ERROR(groups_[group_]->Clear(fiber_));
    model_.tables[group_] = {};
    return Flush();
  }

  absl::Status FlushOnFullDisk() {
    sim::SimDiskCore& disk = host_.node().disk();
    disk.set_capacity(disk.used_bytes() + trial_.Below(16'384));
    absl::Status flushed = Flush();
    FreeSpace();
    return absl::IsResourceExhausted(flushed) ? Flush() : flushed;
  }

  absl::Status ReadFromFailingDisk() {
    host_.world().rates().read_error_ppm = sim::kMillion / (1 + trial_.Below(3));
    const absl::Status read = ReadPinned();
    trial_.Expect(read.ok() || !store_.health().ok(), "health() hides a failed read");
    if (trial_.OneIn(2))
      trial_.Expect(!absl::IsDataLoss(store_.ReadAgain(fiber_)),
                    "a failing device counts as corruption");
    host_.world().rates().read_error_ppm = 0;
    trial_.ExpectOk(store_.ReadAgain(fiber_), "reading intact files again");
    return store_.health();
  }

  Trial& trial_;
  Host& host_;
  Fiber& fiber_;
  machine::OrderedStore& store_;
  StoreModel& model_;
  const uint64_t range_rarity_ = uint64_t{4} << trial_.Below(6);
  const uint64_t delete_rarity_ = uint64_t{2} << trial_.Below(4);
  const uint64_t value_bytes_max_ = uint64_t{64} << trial_.Below(9);
  std::vector<std::unique_ptr<machine::GroupStore>> groups_;
  size_t group_ = 0;  // of this step
  std::deque<Pinned> pinned_;
};

class RocksTrial final {
 public:
  explicit RocksTrial(Trial& trial) : trial_(trial), host_(trial) {}

  void Run() {
    host_.world().rates().full_by_quota = trial_.Below(2);
    InProcess(&RocksTrial::MissStore);
    while (trial_.NextStep(kStoreSteps)) {
      InProcess(is_embedded_ && trial_.OneIn(2) ? &RocksTrial::UseAndRewrite : &RocksTrial::Use);
      if (trial_.OneIn(2)) host_.node().PowerLoss();
    }
    if (trial_.has_failed() || host_.node().disk().Find(kStoreDirectory) == nullptr) return;
    host_.node().PowerLoss();
    InProcess(trial_.OneIn(2) ? &RocksTrial::ReadCorruptFiles : &RocksTrial::ScrubCorruptFile);
  }

 private:
  using Options = store::RocksStoreOptions;

  void InProcess(absl::Status (RocksTrial::*work)(Fiber&, const Options&)) {
    host_.RunProcess([&](Fiber& fiber, runtime::Environment& environment) {
      CHECK_OK(environment.disk.CreateDirectory(fiber, "data"));
      CHECK_OK(environment.disk.SyncDirectory(fiber, ""));
      const auto env = sim::MakeRocksEnv(host_.node(), environment.shard, "data");
      const uint64_t errors = sim::CountDiskErrors(host_.world());
      const absl::Status status = (this->*work)(fiber, DrawOptions(*env, environment));
      host_.world().rates().write_error_ppm = 0;
      if (!status.ok() && !sim::Exempts(sim::CountDiskErrors(host_.world()) > errors,
                                        {"exemption.injected_failure"}))
        trial_.ExpectOk(status, "a call of the store");
    });
  }

  Options DrawOptions(rocksdb::Env& env, runtime::Environment& environment) {
    Options options;
    options.env = &env;
    options.path = "/db";
    options.profile = store::RocksProfile::kLight;
    options.embedded = is_embedded_;
    if (is_sealed_) options.seal = {&cipher_, trial_.Number(), trial_.Number()};
    if (trial_.OneIn(2)) options.offload = &environment.offload;
    if (trial_.OneIn(2)) options.trace = &environment.trace;
    if (trial_.OneIn(2)) options.cache_bytes = 1;
    if (trial_.OneIn(3)) options.write_buffer_bytes = kSmallBufferBytes;
    if (trial_.OneIn(4)) options.spill_bytes = size_t{400} << trial_.Below(4);
    if (trial_.OneIn(2)) options.shared_cache = std::make_shared<store::BlockCache>(1 << 20);
    options.scattered = trial_.OneIn(4);
    model_.has_small_buffer =
        options.write_buffer_bytes > 0 && options.spill_bytes > kSmallBufferBytes;
    return options;
  }

  absl::Status CheckSurvivors(Fiber& fiber, machine::OrderedStore& store) {
    ASSIGN_OR_RETURN(model_.tables, ReadTables(fiber, store));
    trial_.Expect(model_.may_survive.contains(HashTables(model_.tables)),
                  "a restart finds rows that no commit since the last flush has left");
    return absl::OkStatus();
  }

  absl::Status MissStore(Fiber&, const Options& options) {
    for (const auto read : {RocksStore::Examine, RocksStore::VerifyFiles})
      trial_.ExpectCode(read(options), absl::StatusCode::kNotFound, "reading a missing store");
    return absl::OkStatus();
  }

  absl::Status Use(Fiber& fiber, const Options& options) {
    ASSIGN_OR_RETURN(const auto store, RocksStore::Open(fiber, options));
    return TakeSteps(fiber, *store);
  }

  absl::Status UseAndRewrite(Fiber& fiber, const Options& options) {
    runtime::Environment& environment = host_.node().environment(ShardId(0));
    const auto draw = [&] { return DrawOptions(*options.env, environment); };
    ASSIGN_OR_RETURN(const auto store,
                     store::OpenRewritableRocks(fiber, environment.offload, draw));
    RETURN_IF_ERROR(TakeSteps(fiber, *store));
    const auto hold = store->Hold();
    const auto group = store->Group(kStoreGroups[0]);
    const auto view = group->Snapshot();
    RETURN_IF_ERROR(store->Rewrite(fiber));
    model_.may_survive = {HashTables(model_.tables)};
    ExpectNoOldValues(trial_, host_.node().disk(), model_.tables);
    RETURN_IF_ERROR(CheckSurvivors(fiber, *store));
    return ViewCheck{trial_, fiber, *view, Column::kSystem, model_.tables[0][0]}.AnyRead();
  }

  absl::Status TakeSteps(Fiber& fiber, machine::OrderedStore& store) {
    RETURN_IF_ERROR(CheckSurvivors(fiber, store));
    if (trial_.OneIn(4)) host_.world().rates().write_error_ppm = 20'000;
    StoreUser user(trial_, host_, fiber, store, model_);
    while (trial_.NextStep(kStoreSteps) && !trial_.OneIn(80)) RETURN_IF_ERROR(user.Step());
    return absl::OkStatus();
  }

  absl::Status ScrubCorruptFile(Fiber& fiber, const Options& options) {
    using Damage = sim::SimDiskCore::Damage;
    host_.world().rates().read_error_ppm = sim::kMillion;
    trial_.ExpectCode(RocksStore::Examine(options), absl::StatusCode::kUnavailable,
                      "examining a dead device");
    host_.world().rates().read_error_ppm = 0;
    const auto store = RocksStore::Open(fiber, options);
    if (!trial_.ExpectOk(store.status(), "opening an intact store")) return absl::OkStatus();
    fiber.SleepFor(Seconds(5));  // for compactions
    const bool hits_manifest = !is_embedded_ && trial_.OneIn(3);
    std::vector<sim::SimDiskCore::DamageSite> sites = host_.node().disk().DamageSites();
    std::erase_if(sites, [&](const auto& site) {
      return site.path.find(hits_manifest ? "MANIFEST" : ".sst") == std::string::npos;
    });
    if (sites.empty()) return absl::OkStatus();
    const Damage damage =
        !hits_manifest && trial_.OneIn(2) ? Damage::kUnreadable : Damage::kFlipBit;
    const std::string& path = trial_.OneOf(sites).path;
    host_.node().disk().Spoil(path, trial_.Below(4), damage, 0);
    const bool is_noticed = trial_.OneIn(2) && !CheckSurvivors(fiber, **store).ok();
    absl::Status found;
    for (int pass = 0; pass < 20 && !absl::IsDataLoss(found); ++pass)
      found = is_noticed ? (*store)->ReadAgain(fiber) : Scrub(fiber, **store);
    if (sim::Exempts(host_.node().disk().Find(path) == nullptr,
                     {"exemption.corrupt_file_replaced"}))
      return absl::OkStatus();
    trial_.Expect(absl::IsDataLoss(found), "the scrubber misses corruption in ", path);
    trial_.ExpectCode((*store)->health(), absl::StatusCode::kDataLoss,
                      "health() of a corrupt store");
    return absl::OkStatus();
  }

  absl::Status ReadStopped(Fiber& fiber, Options options) {
    options.checks_table_sizes = true;
    ASSIGN_OR_RETURN(const auto store, RocksStore::OpenReadOnly(options));
    return CheckSurvivors(fiber, *store);
  }

  absl::Status ReadCorruptFiles(Fiber& fiber, const Options& options) {
    using Damage = sim::SimDiskCore::Damage;
    RETURN_IF_ERROR(RocksStore::VerifyFiles(options));
    RETURN_IF_ERROR(ReadStopped(fiber, options));
    sim::SimDiskCore& disk = host_.node().disk();
    std::vector<sim::SimDiskCore::DamageSite> sites = disk.DamageSites();
    // A corrupt end of the manifest looks like a torn write. Only the Raft log can tell.
    std::erase_if(sites,
                  [](const auto& site) { return site.path.find("MANIFEST") != std::string::npos; });
    while (trial_.NextStep(kStoreSteps + 3)) {
      const auto& [path, end] = trial_.OneOf(sites);
      const uint64_t distance = trial_.Below(trial_.OneIn(2) ? end : std::min<uint64_t>(end, 64));
      const uint64_t offset = trial_.OneIn(2) ? distance : end - 1 - distance;
      const Damage damage = trial_.OneIn(4) ? Damage::kUnreadable : Damage::kFlipBit;
      disk.Spoil(path, offset, damage, static_cast<uint32_t>(trial_.Below(8)));
      if (!ReadStopped(fiber, options).ok())
        trial_.ExpectCode(RocksStore::Examine(options), absl::StatusCode::kDataLoss,
                          "examining a corrupt store");
      disk.Find(path)->damage.Clear(0, end);
    }
    RETURN_IF_ERROR(RocksStore::Examine(options));
    RETURN_IF_ERROR(disk.Remove(absl::StrCat(kStoreDirectory, "CURRENT")));
    if (model_.tables != StoreTables()) {
      trial_.ExpectCode(RocksStore::Examine(options), absl::StatusCode::kDataLoss,
                        "examining a store without CURRENT");
      trial_.ExpectCode(RocksStore::Open(fiber, options).status(), absl::StatusCode::kDataLoss,
                        "opening a store without CURRENT");
    }
    return absl::OkStatus();
  }

  Trial& trial_;
  const bool is_embedded_ = trial_.OneIn(5);
  const bool is_sealed_ = trial_.OneIn(3);
  const ChecksumCipher cipher_{};
  StoreModel model_;
  Host host_;
};

}  // namespace

void TryStore(Trial& trial) {
  if (!trial.OneIn(8)) return RocksTrial(trial).Run();
  Host host(trial);
  host.RunProcess([&](Fiber& fiber, runtime::Environment&) {
    store::MemoryStore store;
    StoreModel model;
    StoreUser user(trial, host, fiber, store, model);
    while (trial.NextStep(kStoreSteps)) trial.ExpectOk(user.Step(), "a call of the memory store");
    trial.Expect(!machine::StoreHasUnlistedFiles(store).value_or(true), "a memory store has files");
    store::MemoryStore other;
    const auto group = other.Group(GroupId(1));
    const auto rows = group->Begin();
    rows->Put(machine::Column::kSystem, machine::kHistoryRowKey, "cut short");
    trial.ExpectCode(machine::ReadHistory(fiber, *rows).status(), absl::StatusCode::kDataLoss,
                     "reading a malformed history");
  });
}

}  // namespace lockstep::replication
