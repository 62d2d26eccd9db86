// In each life of a store, one disk call of its log or its keys may fail. Only then may a call
// of the store fail, and the next life has all that was acknowledged.
#include <optional>
#include <string>

#include "docs-memory/crypto/keyring.h"
#include "sim/cluster/exemptions.h"
#include "sim/failing_disk.h"
#include "workloads/documents/parts/checks.h"
#include "workloads/documents/sealed_disk.h"
#include "workloads/documents/simulated_rows.h"

namespace lockstep::docs::queries {
namespace {

class DiskTrial final : public StateObserver {
 public:
  explicit DiskTrial(Rig& rig) : rig_(rig) {
    options_.directory = rig.directory;
    options_.log_segment_bytes = uint64_t{16} << 10;
    options_.maintenance_interval = Milliseconds(20);
  }

  void Check() {
    for (int life = 0; life < 4 && trial_.verdict().ok(); ++life) {
      disk_.FailAfter(rig_.Below(trial_.OneIn(2) ? 40 : 120));
      const absl::Status status = Live(4);
      trial_.Note(disk_.failed_call());
      if (!status.ok() && !sim::Exempts(disk_.has_failed(), {"exemption.store_disk_call_failed"}))
        rig_.Ok(status);
    }
    disk_.FailAfter(sim::FailingDisk::kNever);
    rig_.Ok(Live(1));
  }

 private:
  // A cache of rows relies on this.
  void OnState(const ReadStateRef& state, const std::vector<std::string>& touched) override {
    observed_ = state->state.sequence;
    touched_ += touched.size();
  }

  absl::Status Live(int turns) {
    Fiber& fiber = rig_.fiber;
    const std::string keys_path = rig_.directory + ".keys";
    const std::string rows_path = rig_.directory + ".rows";
    options_.cipher = nullptr;
    if (passphrase_ && is_created_ && trial_.OneIn(2)) {
      SimulatedRowsFiles files(devices_, rig_.node, rows_path);
      RETURN_IF_ERROR(RekeyStore(fiber, devices_, files, keys_path, *passphrase_, options_));
    }
    ASSIGN_OR_RETURN(const auto keys, Keyring::ForStore(fiber, devices_, keys_path, passphrase_,
                                                        is_created_, {16, 1, 1}));
    options_.cipher = keys.get();
    ASSIGN_OR_RETURN(const auto rows,
                     OpenRewritableRows(fiber, base_, rig_.node, rows_path, keys.get()));
    ASSIGN_OR_RETURN(const auto store, Store::Open(fiber, devices_, *rows, options_, this));
    is_created_ = true;
    stored_ = sent_ = Read(*store);
    absl::Status status;
    for (int turn = 0; turn < turns && status.ok(); ++turn) status = TakeTurn(*store);
    Read(*store);
    if (!store->status().health.ok()) CheckFailed(*store);
    status.Update(store->Close(fiber));
    return status;
  }

  Term Read(Store& store) {
    Term text = FindIn(rig_.fiber, store.state(), Document(), {})["0"]["text"];
    if (text != sent_) trial_.Same("document after a disk error", text, stored_);
    return text;
  }

  absl::Status TakeTurn(Store& store) {
    if (trial_.OneIn(6)) return store.RenewLog(rig_.fiber);
    const bool purges = stored_.exists() && trial_.OneIn(3);
    const bool waits = trial_.OneIn(2);
    sent_ = purges ? Term() : "classified" + std::to_string(trial_.Bits());
    Operation write = purges
                          ? PurgeOp("c", Value(1))
                          : ReplaceOp("c", {{"_id", 1}}, {{"text", sent_.ref()}}, {.upsert = true});
    write.options.durability = waits ? Durability::kSync : Durability::kAsync;
    touched_ = 0;
    ASSIGN_OR_RETURN(const WriteResult result, store.Write(rig_.fiber, write));
    trial_.Expect(observed_ >= result.sequence && touched_ > 0, "the observer misses a write");
    if (!waits) RETURN_IF_ERROR(store.DurableState(rig_.fiber).status());
    if (purges && waits)
      trial_.Same("remains of a purged document", SealedDisk({stored_.text()}).Check(rig_.node),
                  "");
    stored_ = sent_;
    return absl::OkStatus();
  }

  void CheckFailed(Store& store) {
    Fiber& fiber = rig_.fiber;
    Collection collection(store, "c");
    fiber.SleepFor(2 * options_.maintenance_interval);
    for (const absl::Status& status :
         {collection.DeleteMany(fiber, {}).status(), collection.WatchFromNow().Next(fiber).status(),
          store.RenewLog(fiber), store.Close(fiber)})
      trial_.Same("answer of a failed store", Term::Of(status), Term::Refusal("E_READ_ONLY"));
  }

  Rig& rig_;
  Trial& trial_ = rig_.trial;
  runtime::Environment& base_ = rig_.environment;
  sim::FailingDisk disk_{base_.disk};
  runtime::Environment devices_{base_.node,    base_.shard,        base_.scheduler, base_.clock,
                                base_.random,  base_.network,      disk_,           base_.offload,
                                base_.mailbox, base_.fault_points, base_.trace};
  const std::optional<std::string> passphrase_ =
      trial_.OneIn(3) ? std::optional<std::string>("horse") : std::nullopt;
  StoreOptions options_;
  bool is_created_ = false;
  Term stored_;  // the text of the only document, as acknowledged
  Term sent_;
  Sequence observed_ = 0;
  size_t touched_ = 0;
};

}  // namespace

void CheckDiskErrors(Rig& rig) { DiskTrial(rig).Check(); }

}  // namespace lockstep::docs::queries
