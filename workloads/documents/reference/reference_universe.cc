// StoreModelRun of workloads/documents/runs.h.
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "docs-memory/crypto/keyring.h"
#include "docs-memory/store/offline.h"
#include "docs-memory/store/text_rows.h"
#include "docs-memory/vector/flat_cache.h"
#include "framework/base/status_macros.h"
#include "sim/profile_text.h"
#include "sim/scenario/stage.h"
#include "workloads/documents/reference/bad_input.h"
#include "workloads/documents/reference/client.h"
#include "workloads/documents/runs.h"
#include "workloads/documents/sealed_disk.h"
#include "workloads/documents/simulated_rows.h"

namespace lockstep::docs::reference {
namespace {

constexpr uint64_t kTurns = 200;
constexpr uint64_t kTurnsPerLife = 40;  // on average
constexpr uint64_t kFaultyLivesMax = 12;
constexpr int64_t kStartMs = 1'800'000'000'000;
constexpr char kKeysFile[] = "KEYS";
constexpr char kPassphrase[] = "correct horse";
constexpr char kRowsDirectory[] = "rows";
// Enough for a turn, and less than a rewrite of the files asks for.
constexpr uint64_t kTightRoomBytes = uint64_t{1} << 20;
constexpr uint64_t kAmpleRoomBytes = uint64_t{1} << 40;

sim::FaultProfile ReferenceFaults() {
  return sim::WithSmallLimits(sim::ParseProfile("reference", R"(base calm
sync_ns 100% 200us 3ms
unsynced_lost_percent 90% 20 100
torn_percent 50% 10 100
size_lost_percent 50% 10 100
name_lost_percent 50% 10 100
power_loss_in_operation_ppm 40% 500 5000
fiber_shuffle 50% 1 1
)")
                                  .value());
}

// Leaves the text indexes as a release with another analyzer would.
absl::Status OutdateTextIndexes(Fiber& fiber, machine::OrderedStore& rows) {
  const auto group = rows.Group(kStoreGroup);
  Applier applier;
  RETURN_IF_ERROR(applier.Load(fiber, *group->Snapshot()));
  auto transaction = group->Begin();
  for (const auto& [name, info] : applier.catalog()->collections) {
    for (const IndexDefinition& index : info->indexes) {
      // The row of the sums, without an analyzer version.
      if (index.is_text)
        transaction->Put(machine::Column::kIndex, IndexPrefix(index.id) + "s",
                         std::string(16, '\0'));
    }
  }
  return group->Commit(fiber, std::move(transaction));
}

// What the host and its guest need during one life. There are no graphs, so every vector search is
// exact.
class Machine final : public share::Directory, public VectorSearcher {
 public:
  Machine(sim::SimNode& node, const runtime::Cipher* keys, bool outdates_text)
      : node_(node), keys_(keys), outdates_text_(outdates_text) {}

  absl::StatusOr<bool> TryLock() override { return !std::exchange(is_locked_, true); }
  void Unlock() override { is_locked_ = false; }
  runtime::Address address() const override { return node_.name() + ":7000"; }
  absl::StatusOr<const runtime::Cipher*> OpenKeys(Fiber&) override { return keys_; }
  absl::StatusOr<std::unique_ptr<machine::OrderedStore>> OpenRows(
      Fiber& fiber, const runtime::Cipher* keys) override {
    ASSIGN_OR_RETURN(auto rows, OpenRewritableRows(fiber, node_.environment(ShardId(0)), node_,
                                                   kRowsDirectory, keys));
    if (outdates_text_) RETURN_IF_ERROR(OutdateTextIndexes(fiber, *rows));
    return rows;
  }

  absl::StatusOr<std::optional<VectorCandidates>> Search(Fiber&, const VectorQuery&) override {
    return std::nullopt;
  }
  absl::StatusOr<std::optional<VectorCandidates>> SearchExactly(Fiber& fiber,
                                                                const VectorQuery& query) override {
    return flat_.Search(fiber, query);
  }

 private:
  sim::SimNode& node_;
  const runtime::Cipher* const keys_;
  const bool outdates_text_;
  bool is_locked_ = false;
  FlatCache flat_;
};

class ReferenceUniverse final {
 public:
  explicit ReferenceUniverse(sim::Stage& stage) : stage_(stage) {}

  void Run() {
    SetWallClock(node_, kStartMs);
    Boot();
    stage_.set_after_step([this] {
      if (!is_over_ && !stage_.has_failed() && !node_.running()) Boot();
    });
    stage_.Await(
        Seconds(600), "the store hangs", [this] { return is_over_; }, Milliseconds(10));
  }

 private:
  bool OneIn(sim::Stream stream, uint64_t count) {
    return stage_.world().draws().Chance(stream, turn_, sim::kMillion / count);
  }
  int64_t now_ms() { return node_.clock().Wall().ns / 1'000'000; }
  void LeaveRoom(bool is_tight) {
    node_.disk().set_capacity(is_tight ? node_.disk().used_bytes() + kTightRoomBytes
                                       : kAmpleRoomBytes);
  }

  void Boot() {
    if (++lives_ > kFaultyLivesMax) stage_.Heal();
    if (is_sealed_) stage_.Fail(sealed_disk_.Check(node_));
    if (OneIn("docs.power_loss", 2)) node_.PowerLoss();
    LeaveRoom(false);
    stage_.Boot(node_, std::bind_front(&ReferenceUniverse::Live, this));
    if (OneIn("docs.crash_while_opening", 6)) PlanCrash(Milliseconds(80));
  }

  void PlanCrash(Duration within) {
    const Duration delay(stage_.world().draws().Entropy("docs.crash_delay", turn_) %
                         static_cast<uint64_t>(within.count()));
    stage_.After(node_, delay, [this] { node_.Kill(); });
  }

  StoreOptions DrawOptions() {
    StoreOptions options;
    options.maintenance_interval = Milliseconds(25);
    options.log_segment_bytes = uint64_t{32} << 10;
    options.synced_bytes_max = kSyncedBytesMax;
    if (OneIn("docs.short_log", 2)) options.log_bytes_retained = uint64_t{8} << 10;
    if (OneIn("docs.short_history", 2)) options.history_ms = kShortHistoryMs;
    if (limits_versions_) options.versions_max = 1;
    options.audit = OneIn("docs.audit", 2);
    return options;
  }

  absl::Status Live(Fiber& fiber, runtime::Environment& environment) {
    share::ShareOptions options;
    options.store = DrawOptions();
    ledger_.had_short_history |= options.store.history_ms == kShortHistoryMs;
    if (is_created_ && is_sealed_ && OneIn("docs.rekey", 3))
      RETURN_IF_ERROR(Rekey(fiber, environment, options.store));
    const auto passphrase = is_sealed_ ? std::optional<std::string>(kPassphrase) : std::nullopt;
    ASSIGN_OR_RETURN(const auto keys, Keyring::ForStore(fiber, environment, kKeysFile, passphrase,
                                                        is_created_, {16, 1, 1}));
    options.store.cipher = keys.get();
    if (is_created_ && OneIn("docs.offline", 5))
      RETURN_IF_ERROR(CheckOffline(fiber, environment, options.store));

    const ClientOptions client_options{
        options.store.audit, limits_versions_, OneIn("docs.tight_disk", 5),
        OneIn("docs.small_cache", 2) ? size_t{500} : size_t{1} << 20};
    LeaveRoom(client_options.lacks_room);
    Machine machine(node_, keys.get(), OneIn("docs.other_analyzer", 3));
    options.vectors = [&] { return &machine; };
    share::SharedStore host(environment, machine, options);
    share::SharedStore guest(environment, machine, options);
    RETURN_IF_ERROR(host.Join(fiber));
    is_created_ = true;
    Client client(node_, *host.hosted(), OneIn("docs.guest", 4) ? guest : host, machine, ledger_,
                  client_options);
    RETURN_IF_ERROR(client.Recover(fiber));
    is_over_ = turn_ == kTurns;
    RETURN_IF_ERROR(PrepareFixedCollection(fiber, *host.hosted(), is_synced_));
    RETURN_IF_ERROR(TakeTurns(fiber, client, client_options.lacks_room));
    if (!OneIn("docs.close", 2)) return absl::OkStatus();
    RETURN_IF_ERROR(host.Close(fiber));
    client.NoteDurable();
    return absl::OkStatus();
  }

  absl::Status TakeTurns(Fiber& fiber, Client& client, bool lacks_room) {
    while (turn_ < kTurns) {
      ++turn_;
      LeaveRoom(lacks_room);
      if (OneIn("docs.crash", 2 * kTurnsPerLife)) PlanCrash(Milliseconds(10));
      if (stage_.TakesTurn(0)) {
        Generator draw(sim::KeyOf(stage_.seed(), turn_), now_ms());
        RETURN_IF_ERROR(turn_ == 1 ? client.Populate(fiber, draw) : client.TakeTurn(fiber, draw));
      }
      if (OneIn("docs.exit", 2 * kTurnsPerLife)) break;
    }
    return absl::OkStatus();
  }

  absl::Status Rekey(Fiber& fiber, runtime::Environment& environment, const StoreOptions& options) {
    SimulatedRowsFiles files(environment, node_, kRowsDirectory);
    ASSIGN_OR_RETURN(const auto before, Keyring::Open(fiber, environment, kKeysFile, kPassphrase));
    RETURN_IF_ERROR(RekeyStore(fiber, environment, files, kKeysFile, kPassphrase, options));
    ASSIGN_OR_RETURN(auto in_use, files.Keys());
    ASSIGN_OR_RETURN(auto of_log, Store::KeysOfLog(fiber, environment, options));
    in_use.merge(of_log);
    marks::Reach({"docs.rekeyed"});
    return Expect(in_use.size() == 1 && !in_use.contains(before->current_key()),
                  "a file has an old key after a rotation");
  }

  // Reads the closed store, and tries to open it without its log.
  absl::Status CheckOffline(Fiber& fiber, runtime::Environment& environment,
                            const StoreOptions& options) {
    ASSIGN_OR_RETURN(const auto rows,
                     OpenSimulatedRows(fiber, environment, node_, kRowsDirectory, options.cipher));
    StoreOptions moved = options;
    moved.directory = "elsewhere";
    RETURN_IF_ERROR(
        Expect(absl::IsDataLoss(OfflineStore::Open(fiber, environment, *rows, moved).status()) &&
                   absl::IsDataLoss(Store::Open(fiber, environment, *rows, moved).status()),
               "the store opens without its log"));
    marks::Reach({"docs.missing_log_refused"});
    ASSIGN_OR_RETURN(const auto offline, OfflineStore::Open(fiber, environment, *rows, options));
    for (const StoreModel& model : ledger_.states) {
      if (CompareState(fiber, offline->state(), model, now_ms()).ok()) return absl::OkStatus();
    }
    return absl::InternalError("an offline read differs from the model");
  }

  sim::Stage& stage_;
  sim::SimNode& node_ = stage_.AddHost({NodeId(1), "device"});
  uint64_t turn_ = 0;
  uint64_t lives_ = 0;
  const bool is_sealed_ = OneIn("docs.sealed", 3);
  const bool is_synced_ = OneIn("docs.synced", 2);
  const bool limits_versions_ = OneIn("docs.few_versions", 3);
  SealedDisk sealed_disk_{{"secret-"}};
  Ledger ledger_;
  bool is_created_ = false;
  bool is_over_ = false;
};

}  // namespace

sim::RunOptions StoreModelRun() {
  return sim::DirectedBy<ReferenceUniverse>("document model", ReferenceFaults());
}

}  // namespace lockstep::docs::reference
