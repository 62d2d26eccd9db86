#include "workloads/documents/edge_disks.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <vector>

#include "absl/strings/match.h"

namespace lockstep::docs {
namespace {

// What the store has written to its manifest is not synced yet, and lies on more than one page.
bool MayGetAHole(const sim::SimDiskCore& disk) {
  const std::vector<sim::SimDiskCore::DamageSite> sites = disk.DamageSites();
  return std::any_of(sites.begin(), sites.end(), [&](const auto& site) {
    if (!absl::StrContains(site.path, "/MANIFEST-")) return false;
    const uint64_t size = disk.Find(site.path)->image.size();
    return size > site.end && site.end / sim::kPageBytes != (size - 1) / sim::kPageBytes;
  });
}

}  // namespace

void EdgeDisks::Damage(SyncEdge& edge, Extent extent) {
  stage_.PlanFault("nemesis.edge_damage", edge.node(), UpTo(random_, 500, 6000),
                   [this, &edge, extent] {
                     const bool spoils =
                         extent == Extent::kTable ? edge.SpoilTable(random_) : edge.Spoil(random_);
                     if (spoils) stage_.Count({"edge.spoiled"});
                     if (stage_.Happens("nemesis.edge_power", random_.Below(3) != 0)) {
                       edge.node().PowerLoss();
                       boot_later_(edge);
                     }
                     Damage(edge, extent);
                   });
}

void EdgeDisks::Hang(SyncEdge& edge) {
  stage_.PlanFault("nemesis.edge_hang", edge.node(), UpTo(random_, 200, 2500), [this, &edge] {
    edge.node().disk().Hang(stage_.world().now() + Seconds(1));
    stage_.After(edge.node(), UpTo(random_, 20, 900), [this, &edge] {
      edge.node().PowerLoss();
      boot_later_(edge);
      Hang(edge);
    });
  });
}

void EdgeDisks::Stall(SyncEdge& edge) {
  stage_.PlanFault("nemesis.edge_stall", edge.node(), UpTo(random_, 100, 1500), [this, &edge] {
    edge.node().disk().Hang(stage_.world().now() + UpTo(random_, 50, 600));
    Stall(edge);
  });
}

void EdgeDisks::Misdirect(SyncEdge& edge) {
  edge.Misdirect();
  stage_.world().rates().misdirected_ppm = 200 + random_.Below(3000);
}

void EdgeDisks::Copy(SyncEdge& edge, sim::SimNode& shelf) {
  Shelf& own = shelves_[edge.plan().name];
  own.edge = &edge;
  own.machine = &shelf;
  PlanCopy(own);
}

void EdgeDisks::PlanCopy(Shelf& shelf) {
  stage_.PlanFault("nemesis.edge_copy", shelf.edge->node(), UpTo(random_, 300, 3000),
                   [this, &shelf] {
                     CopySomewhere(shelf);
                     PlanCopy(shelf);
                   });
}

void EdgeDisks::CopySomewhere(Shelf& shelf) {
  SyncEdge& edge = *shelf.edge;
  const uint64_t to = stage_.Choose("nemesis.edge_copy_to", random_, shelves_.size());
  SyncEdge& other = *std::next(shelves_.begin(), static_cast<int64_t>(to))->second.edge;
  edge.node().PowerLoss();
  const uint64_t what = stage_.Choose("nemesis.edge_copy_kind", random_, 4);
  if (what == 0 && &other != &edge && other.plan().tenant == edge.plan().tenant) {
    other.node().PowerLoss();
    other.node().disk().CopyContents(edge.node().disk());
    other.BecameCopy();
    boot_later_(other);
    stage_.Count({"edge.copied"});
    on_copied_(edge, other);
  } else if (what <= 2 && shelf.is_filled) {
    edge.node().disk().CopyContents(shelf.machine->disk());
    edge.WentBack(shelf.writes);
    stage_.Count({"edge.copied"});
  } else {
    shelf.machine->disk().CopyContents(edge.node().disk());
    shelf.writes = edge.writes();
    shelf.is_filled = true;
  }
  boot_later_(edge);
}

void EdgeDisks::Replace(SyncEdge& edge) {
  stage_.Count({"edge.replaced"});
  edge.node().PowerLoss();
  edge.node().disk().Wipe();
  edge.Replaced();
  boot_later_(edge);
}

void EdgeDisks::Fill(SyncEdge& edge, base::SequentialRandom& random) {
  stage_.Count({"edge.full"});
  edge.NoteDiskFilled();
  edge.node().disk().set_capacity(edge.node().disk().used_bytes() + random.Below(64 * 1024));
  stage_.After(edge.node(), UpTo(random, 50, 1500),
               [&edge] { edge.node().disk().set_capacity(kRoomyDiskBytes); });
}

void EdgeDisks::Pinch(SyncEdge& edge) {
  constexpr uint64_t kDropsPages = 3;  // FaultRates::sync_error_mode
  stage_.world().rates().full_at_sync = 1;
  stage_.world().rates().sync_error_mode = kDropsPages;
  sim::SimDiskCore& disk = edge.node().disk();
  disk.set_on_sync([this, &edge, &disk] {
    if (stage_.is_healed() || disk.FreeSpace().total_bytes == 0 || !MayGetAHole(disk)) return;
    if (!stage_.Happens("nemesis.edge_pinch")) return;
    marks::Reach({"edge.full_at_manifest_sync"});
    edge.NoteDiskFilled();
    disk.set_capacity(0);
    stage_.After(edge.node(), UpTo(random_, 1, 10), [this, &edge, &disk] {
      // The next process finds what the system has made of it.
      edge.node().Kill();
      boot_later_(edge);
      disk.set_capacity(kRoomyDiskBytes);
    });
  });
}

}  // namespace lockstep::docs
