// SyncEdge: one device of a universe: its store, its syncer, and a client that writes.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_SYNC_EDGE_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_SYNC_EDGE_H_

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "docs-memory/store/collection.h"
#include "docs-memory/sync/syncer.h"
#include "framework/base/random.h"
#include "sim/disk_fault_watch.h"
#include "sim/sim_node.h"
#include "workloads/documents/hub_watch.h"
#include "workloads/documents/sync_indexer.h"
#include "workloads/documents/sync_oracle.h"

namespace lockstep::docs {

struct EdgePlan final {
  std::string name;
  std::string tenant;
  std::vector<runtime::Address> hub;
  bool speaks_json = false;
  int64_t pull_count = 5;
  size_t push_count = 5;
  int documents = 6;           // hot ones, shared by all
  bool goes_deep = false;      // writes documents that the hub refuses
  bool outgrows_json = false;  // ... or takes, but are read as BSON only
  bool expires = false;        // writes documents that end soon
  bool has_foreign = false;    // its documents have names that protocol 1 does not know
  bool ends = false;           // has an index by which documents end
  bool has_private = false;    // writes what is not synced, too, and waits for none of it
  bool only_reads = false;     // writes nothing
  int64_t n_max = 0;           // what it writes must have no greater "n"; 0: whatever it has
  Duration timeout = Seconds(3);
  Duration live_wait = Seconds(2);
  Document filter;                 // what it pulls
  SyncIndexer* indexer = nullptr;  // if set, indexes change and are synced
  bool makes_mistakes = false;     // SyncRunOptions::operator_mistakes
};

// Lives through its process's deaths; what must survive them is in the oracle.
class SyncEdge final {
 public:
  SyncEdge(sim::Stage& stage, EdgePlan plan, uint64_t seed, sim::SimNode& node, SyncOracle& oracle,
           HubWatch& watch)
      : stage_(stage),
        plan_(std::move(plan)),
        node_(node),
        oracle_(oracle),
        watch_(watch),
        random_(seed) {}
  SyncEdge(const SyncEdge&) = delete;
  SyncEdge& operator=(const SyncEdge&) = delete;

  // The process: until the power fails, or the universe says that it is over. `token` is filled in
  // some time.
  void Live(Fiber& fiber, runtime::Environment& environment, const std::string& token);

  // After healing: compare with the truth, once everything is pulled.
  void Compare(const HubTruth* truth) { truth_ = truth; }

  // Nothing is queued, and the last pull found nothing new.
  bool is_quiet() const { return is_quiet_; }
  // Why not, as far as it is known.
  const std::string& noise() const { return noise_; }
  bool is_compared() const { return is_compared_; }
  // It pulls everything once more, and has not come to the end.
  bool is_comparing() const { return is_comparing_; }
  const EdgePlan& plan() const { return plan_; }
  // Its disk has little or no room from now on: what this process cannot write is refused, and it
  // may have to open its store again.
  void NoteDiskFilled() { was_filled_ = true; }
  // Damages a place of its disk that nobody can take for something harmless, if there is one.
  bool Spoil(base::SequentialRandom& random);
  // The same for most of a table of rows; and from now on it is for the syncer to find such out.
  bool SpoilTable(base::SequentialRandom& random);
  // From now on its disk may take reads and writes for others.
  void Misdirect() {
    misdirects_ = true;
    media_ = Media::kSpoiled;
    node_.disk().set_misdirects(true);
  }
  // It has said that its disk is damaged: nothing but a new one helps.
  bool is_broken() const { return media_ == Media::kBroken; }
  // Its disk is empty. What the hub has not heard of is lost.
  void Replaced();
  // Its disk is a copy of another's.
  void BecameCopy();
  // Its disk is that of when it had written so much.
  void WentBack(uint64_t writes);
  uint64_t writes() const { return writes_; }
  uint64_t requests() const { return requests_; }
  sim::SimNode& node() { return node_; }

 private:
  class Beginnings;
  enum class Media { kWell, kSpoiled, kBroken };

  void Fail(const std::string& text);
  void FailUnlessInTrouble(const std::string& text);
  void Salvage(Fiber& fiber, runtime::Environment& environment, machine::OrderedStore& rows,
               const StoreOptions& options);
  absl::Status SetRules(Fiber& fiber, Store& store) const;
  bool RanOutOfSpace(const std::string& error) const;
  // Whether the write failed because of a full disk.
  bool Excuses(const absl::Status& status) const;
  // OK instead of a refusal by the schema, if one of the written documents breaks it.
  absl::Status ExcuseSchema(absl::Status status, const std::vector<Document>& written) const;
  void ChangeFlags(SyncOptions& sync);
  void SyncInWrongScope(Fiber& fiber, Store& store, SyncOptions sync);
  absl::Status DropCollection(Fiber& fiber, Store& store) const;
  void Act(Fiber& fiber, Store& store);
  void WritePrivately(Fiber& fiber, Store& store);
  void TakeTurn(Fiber& fiber, Store& store);
  Document Draw(const std::string& id, bool deep);
  // With the fields that its plan asks for.
  Document Besides(const Document& document) const;
  absl::Status Resolve(Fiber& fiber, Store& store, const std::string& id);
  void Watch(Fiber& fiber, Store& store, const Syncer& syncer, Beginnings& beginnings);

  sim::Stage& stage_;
  const EdgePlan plan_;
  sim::SimNode& node_;
  SyncOracle& oracle_;
  HubWatch& watch_;
  base::SequentialRandom random_;
  uint64_t writes_ = 0;
  uint64_t requests_ = 0;
  // Both concern the current process only.
  bool was_filled_ = false;
  bool has_failed_write_ = false;
  const sim::DiskFaultWatch disk_watch_{
      node_.disk(), [this](sim::DiskFault fault, const sim::Inode& /*file*/) {
        if (fault == sim::DiskFault::kFailedWrite || fault == sim::DiskFault::kFailedSync)
          has_failed_write_ = true;
      }};
  Media media_ = Media::kWell;
  bool misdirects_ = false;
  bool is_copy_ = false;          // what is on its disk was, or is, somewhere else
  bool trusts_its_disk_ = false;  // a store is not verified when it is opened
  bool is_quiet_ = false;
  bool is_compared_ = false;
  bool is_comparing_ = false;
  const HubTruth* truth_ = nullptr;
  std::string noise_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_SYNC_EDGE_H_
