// EdgeDisks: what befalls the disks of stores in a universe, and what their owners do about it.
#ifndef LOCKSTEP_WORKLOADS_DOCUMENTS_EDGE_DISKS_H_
#define LOCKSTEP_WORKLOADS_DOCUMENTS_EDGE_DISKS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "framework/base/random.h"
#include "sim/scenario/stage.h"
#include "workloads/documents/sync_edge.h"

namespace lockstep::docs {

inline constexpr uint64_t kRoomyDiskBytes = uint64_t{1} << 40;

inline Duration UpTo(base::SequentialRandom& random, int64_t ms_min, uint64_t ms_more) {
  return Milliseconds(ms_min + static_cast<int64_t>(random.Below(ms_more)));
}

// Borrows everything. Each disaster plans the next one of its kind, until the run heals.
class EdgeDisks final {
 public:
  // `boot_later`: a store whose power is gone.
  EdgeDisks(sim::Stage& stage, base::SequentialRandom& random,
            std::function<void(SyncEdge&)> boot_later)
      : stage_(stage), random_(random), boot_later_(std::move(boot_later)) {}
  EdgeDisks(const EdgeDisks&) = delete;
  EdgeDisks& operator=(const EdgeDisks&) = delete;

  // A sector goes, or most of a table; mostly, the store has to begin with what is there.
  enum class Extent { kSector, kTable };
  void Damage(SyncEdge& edge, Extent extent);
  // The disk hangs, and then the power fails.
  void Hang(SyncEdge& edge);
  // The disk hangs for a moment, again and again, and goes on.
  void Stall(SyncEdge& edge);
  // From now on it reads and writes elsewhere now and then.
  void Misdirect(SyncEdge& edge);
  // The disk is put aside, or comes back from there, or goes to another's place while the store
  // itself goes on. `shelf`: a machine of the universe that is never on.
  void Copy(SyncEdge& edge, sim::SimNode& shelf);
  // Hears of a store, and of whose disk is a copy of its disk as of now.
  void set_on_copied(std::function<void(SyncEdge&, SyncEdge&)> on_copied) {
    on_copied_ = std::move(on_copied);
  }
  // A new one: it gets everything that the hub has from there.
  void Replace(SyncEdge& edge);
  // What is on it has room, and little more, for a while.
  void Fill(SyncEdge& edge, base::SequentialRandom& random);
  // It has no room just when the store syncs its manifest, and the system drops some of what was
  // written. Then the process ends.
  void Pinch(SyncEdge& edge);

 private:
  struct Shelf final {
    SyncEdge* edge = nullptr;
    sim::SimNode* machine = nullptr;
    bool is_filled = false;
    uint64_t writes = 0;  // that the store had made when its disk was put there
  };

  void CopySomewhere(Shelf& shelf);
  void PlanCopy(Shelf& shelf);

  sim::Stage& stage_;
  base::SequentialRandom& random_;
  const std::function<void(SyncEdge&)> boot_later_;
  std::function<void(SyncEdge&, SyncEdge&)> on_copied_ = [](SyncEdge&, SyncEdge&) {};
  std::map<std::string, Shelf> shelves_;  // by the store's name
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_WORKLOADS_DOCUMENTS_EDGE_DISKS_H_
