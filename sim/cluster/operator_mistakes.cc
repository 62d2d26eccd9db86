#include "sim/cluster/operator_mistakes.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/node/directory/identity.h"
#include "sim/cluster/exemptions.h"

namespace lockstep::sim {
namespace {

constexpr char kMistakeOracle[] = "operator mistake";
constexpr marks::Mark kMarkFlagsRefused{"operator.wrong_flags_refused"};
constexpr marks::Mark kMarkEmptyRefused{"operator.empty_directory_refused"};
constexpr marks::Mark kMarkNoLogRefused{"operator.missing_log_refused"};
constexpr marks::Mark kMarkCloneRefused{"operator.clone_refused"};
constexpr marks::Mark kMarkStoreMoved{"operator.store_moved"};

constexpr Duration kStrayLifetime = Seconds(2);
constexpr Duration kCloneLimit = Seconds(60);

size_t TargetOf(const SimNode& node) { return node.id().value() - 1; }

}  // namespace

OperatorMistakes::OperatorMistakes(Parts parts) : parts_(std::move(parts)), world_(parts_.world) {
  // No request may fail in a rolling upgrade.
  if (parts_.shape.upgrades) return;
  Add("nemesis.wrong_flags", &FaultRates::wrong_flags_every_ns, &OperatorMistakes::PassWrongFlags);
  Add("nemesis.moved_directory", &FaultRates::moved_directory_every_ns,
      &OperatorMistakes::MoveDirectory);
  Add("nemesis.cloned_disk", &FaultRates::cloned_disk_every_ns, &OperatorMistakes::CloneDisk);
  Add("nemesis.wrong_clock", &FaultRates::wrong_clock_every_ns, &OperatorMistakes::SetClock);
}

void OperatorMistakes::Add(Stream stream, uint64_t FaultRates::*every_ns, Mistake mistake) {
  parts_.nemesis.AddDisaster({stream, every_ns, [this, stream, mistake](uint64_t count) {
                                const auto& nodes = parts_.cluster.nodes();
                                const uint64_t drawn = world_.draws().Range(
                                    "nemesis.mistaken_node", KeyOf(stream.id(), count), 0,
                                    nodes.size() - 1, 0);
                                SimNode& node = *nodes[drawn % nodes.size()];
                                if (IsUp(node)) (this->*mistake)(node, count);
                              }});
}

void OperatorMistakes::ChangeFlags(SimNode& node, replica::NodeOptions& options) {
  const uint64_t ppm = world_.rates().changed_flags_percent * kPercent;
  if (ppm == 0 || node.incarnation() == 0 || parts_.shape.upgrades) return;
  Draws& draws = world_.draws();
  const uint64_t key = KeyOf(node.id().value(), node.incarnation());
  if (!draws.Chance("nemesis.flags", key, ppm)) return;
  world_.CountFault(FaultClass::kFlagsChanged);
  const auto changes = [&] { return draws.Chance("nemesis.flag", key, kMillion / 2); };
  raft::Options& raft = options.raft;
  // With read leases, a restart with a lower timeout could break a lease that it granted.
  if (changes() && !parts_.shape.read_lease) raft.election_ticks *= 2;
  if (changes()) raft.priority = (raft.priority + 1) % 3;
  if (changes()) raft.quiesce_ticks = raft.quiesce_ticks == 0 ? 2 * raft.election_ticks : 0;
  if (changes()) raft.saves_commit = !raft.saves_commit;
  if (changes()) options.log.segment_bytes = 4 * kPageBytes;
  if (changes()) options.snapshots.chunk_bytes = options.snapshots.chunk_bytes / 2 + 128;
  if (changes()) options.scrub = {.bytes_per_second = 1 << 20, .interval = Seconds(1)};
  // Once all shards have an identity, --initial-cluster must be ignored.
  for (uint32_t shard = 0; shard < node.shard_count(); ++shard) {
    if (!node.disk().SyncedImage(replica::ShardPath(ShardId(shard)) + "/IDENTITY")) return;
  }
  if (changes()) options.members = {{node.id(), options.peer_advertise}};
}

void OperatorMistakes::PassWrongFlags(SimNode& node, uint64_t count) {
  StrayProcess stray(parts_.options_of(node), node);
  const uint64_t flag = world_.draws().Range("nemesis.wrong_flag", count, 0, 2, 0);
  const char* what = "cluster id";
  if (flag == 2 && stray.shards > 1) {
    what = "number of shards";
    --stray.shards;
  } else if (flag == 1) {
    what = "member id";
    stray.id = stray.id + 1;
  } else {
    stray.options.cluster = stray.options.cluster + 1;
  }
  stray.lifetime = kStrayLifetime;
  stray.on_opened = Reporter(node, absl::StrCat("a node started with the wrong ", what));
  world_.CountFault(FaultClass::kFlagsWrong);
  node.Kill();
  BootStray(node, std::move(stray), kMarkFlagsRefused);
}

void OperatorMistakes::MoveDirectory(SimNode& node, uint64_t count) {
  const uint64_t part = world_.draws().Range("nemesis.moved_part", count, 0, 5, 0);
  // The fault budget and the peers' records say nothing about members that join later.
  const bool has_fixed_peers = parts_.shape.spares == 0 && parts_.shape.nodes > 1;
  const std::string shard =
      replica::ShardPath(ShardId(static_cast<uint32_t>(part % node.shard_count())));
  world_.CountFault(FaultClass::kDirectoryMoved);
  if (part >= 3 && has_fixed_peers && parts_.nemesis.atlas().MaySpoil(TargetOf(node)) &&
      node.disk().Find(shard + "/db") != nullptr) {
    ExchangeStore(node, shard);
  } else if (part >= 2 && has_fixed_peers &&
             PeersKnowStartAfter(node, std::vector<uint64_t>(node.shard_count()))) {
    StartWithoutData(node);
  } else {
    StartWithoutLog(node, /*leaves_mount_point=*/part % 2 == 0);
  }
}

void OperatorMistakes::StartWithoutData(SimNode& node) {
  StrayProcess stray(parts_.options_of(node), node);
  // An empty directory takes its members from the flags, which ChangeFlags may have shortened.
  for (const auto& peer : parts_.cluster.nodes()) {
    stray.options.members[peer->id()] = parts_.options_of(*peer).peer_advertise;
  }
  stray.disk = std::make_unique<SimDiskCore>(world_, node.id());
  stray.lifetime = kStrayLifetime;
  stray.on_led = Reporter(node, "a member took part with an empty data directory");
  node.Kill();
  BootStray(node, std::move(stray), kMarkEmptyRefused);
}

void OperatorMistakes::StartWithoutLog(SimNode& node, bool leaves_mount_point) {
  StrayProcess stray(parts_.options_of(node), node);
  node.PowerLoss();
  stray.disk = std::make_unique<SimDiskCore>(world_, node.id());
  stray.disk->CopyContents(node.disk());
  for (uint32_t shard = 0; shard < stray.shards; ++shard) {
    const std::string log = replica::ShardPath(ShardId(shard)) + "/log";
    CHECK_OK(stray.disk->RemoveDirectory(log));
    if (leaves_mount_point) CHECK_OK(stray.disk->CreateDirectory(log));
  }
  stray.lifetime = kStrayLifetime;
  stray.on_opened = Reporter(node, "a member started without its log");
  BootStray(node, std::move(stray), kMarkNoLogRefused);
}

// The first time the store goes away. The next time that older store takes the new one's place.
void OperatorMistakes::ExchangeStore(SimNode& node, const std::string& shard) {
  node.PowerLoss();
  SimDiskCore& disk = node.disk();
  for (const auto& [from, to] :
       {std::pair("/db", "/db.moving"), {"/db.moved", "/db"}, {"/db.moving", "/db.moved"}}) {
    if (disk.Find(shard + from) != nullptr) CHECK_OK(disk.Rename(shard + from, shard + to));
  }
  CHECK_OK(disk.FinishSyncDirectory(shard, *disk.BeginSyncDirectory(shard)));
  marks::Reach(kMarkStoreMoved);
  parts_.nemesis.atlas().NoteGivenUp(TargetOf(node));
  parts_.nemesis.BootLater(node);
}

void OperatorMistakes::CloneDisk(SimNode& node, uint64_t count) {
  // The oldest protocol does not tell starts, and a certificate is valid for one host.
  const ClusterShape& shape = parts_.shape;
  if (clone_ || shape.nodes == 1 || shape.spares > 0 || shape.mixes_versions || shape.peer_tls)
    return;
  original_ = &node;
  clone_ = std::make_unique<SimNode>(world_, parts_.cluster.network(),
                                     SimNode::Options{node.id(), "clone", node.shard_count()});
  clone_process_.emplace(parts_.options_of(node), node);
  std::vector<uint64_t> copied;
  for (uint32_t shard = 0; shard < node.shard_count(); ++shard) {
    copied.push_back(parts_.shard_of(node, shard)->own_start().number);
    clone_process_->options.peer_listen.emplace_back("clone:0");
  }
  node.PowerLoss();
  clone_->disk().CopyContents(node.disk());
  parts_.nemesis.BootLater(node);
  StartCloneLater(copied, count);
}

void OperatorMistakes::StartCloneLater(const std::vector<uint64_t>& copied, uint64_t count) {
  const Duration wait = Milliseconds(100) +
                        world_.draws().Exponential("nemesis.clone_wait", count, Milliseconds(500));
  world_.After(wait, {original_->id(), EventKind::kNemesis, 0}, [this, copied, count] {
    if (parts_.nemesis.is_healed()) return;
    Atlas& atlas = parts_.nemesis.atlas();
    is_clone_stale_ = PeersKnowStartAfter(*original_, copied);
    if (!is_clone_stale_) {
      // A peer may believe the clone and refuse the original, which takes the fault budget.
      if (!atlas.MaySpoil(TargetOf(*original_))) return StartCloneLater(copied, count);
      atlas.Spoil(TargetOf(*original_));
    }
    world_.CountFault(FaultClass::kDiskCloned);
    BootStray(*clone_, *std::move(clone_process_), kMarkCloneRefused);
  });
}

std::optional<checkers::Violation> OperatorMistakes::CheckClone() {
  if (clone_ == nullptr) return std::nullopt;
  // An original that stays cut off cannot hear that it is refused.
  const auto is_decided = [this] {
    if (!clone_->running()) return true;
    const bool is_cut_off = world_.faults().of(FaultClass::kCoreHealed) > 0;
    return Exempts(!is_clone_stale_ && (!IsUp(*original_) || is_cut_off),
                   {"exemption.clone_takes_over"});
  };
  for (const VirtualTime end = world_.now() + kCloneLimit; !is_decided();) {
    if (world_.now() >= end) {
      return checkers::Violation{kMistakeOracle, "a second process keeps running on a copied disk",
                                 absl::StrCat("node ", original_->id().value())};
    }
    world_.RunFor(Milliseconds(100));
  }
  clone_->Kill();
  return std::nullopt;
}

// From a wrong time zone to a wrong year. The operator corrects it within ten seconds.
void OperatorMistakes::SetClock(SimNode& node, uint64_t count) {
  constexpr uint64_t kHoursMax = uint64_t{2} * 365 * 24;
  Draws& draws = world_.draws();
  const auto hours =
      static_cast<int64_t>(draws.LogUniform("nemesis.clock_hours", count, 1, kHoursMax, 1));
  const bool is_behind = draws.Chance("nemesis.clock_behind", count, kMillion / 2);
  const Duration error = Seconds(3600 * (is_behind ? -hours : hours));
  const auto lasts_ms =
      static_cast<int64_t>(draws.Range("nemesis.clock_lasts", count, 10, 10'000, 10'000));
  world_.CountFault(FaultClass::kClockWrong);
  node.clock().StepWall(error);
  world_.After(Milliseconds(lasts_ms), {node.id(), EventKind::kNemesis, 0},
               [&node, error] { node.clock().StepWall(-error); });
}

bool OperatorMistakes::IsUp(SimNode& node) const {
  for (uint32_t shard = 0; shard < node.shard_count(); ++shard) {
    if (parts_.shard_of(node, shard) == nullptr) return false;
  }
  return true;
}

bool OperatorMistakes::PeersKnowStartAfter(SimNode& node,
                                           const std::vector<uint64_t>& starts) const {
  for (const auto& peer : parts_.cluster.nodes()) {
    if (peer.get() == &node) continue;
    if (!IsUp(*peer)) return false;
    for (uint32_t shard = 0; shard < starts.size(); ++shard) {
      if (parts_.shard_of(*peer, shard)->RememberedStart(node.id()).number <= starts[shard])
        return false;
    }
  }
  return true;
}

std::function<void()> OperatorMistakes::Reporter(const SimNode& node, std::string verdict) {
  const checkers::Violation violation{kMistakeOracle, std::move(verdict),
                                      absl::StrCat("node ", node.id().value())};
  return [this, violation] { parts_.cluster.oracle().Report(violation); };
}

}  // namespace lockstep::sim
