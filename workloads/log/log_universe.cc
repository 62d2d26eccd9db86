#include "workloads/log/log_universe.h"

#include <algorithm>
#include <map>
#include <memory>
#include <numeric>
#include <optional>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/log/log_names.h"
#include "framework/log/log_recovery.h"
#include "framework/log/log_repair.h"
#include "framework/log/log_scrub.h"
#include "framework/log/sealed_repair.h"
#include "framework/log/sync_mark.h"
#include "sim/cluster/exemptions.h"
#include "sim/cluster/log_damage.h"
#include "sim/failing_disk.h"
#include "sim/profile_text.h"
#include "sim/sim_network.h"
#include "sim/sim_node.h"
#include "workloads/log/log_model.h"
#include "workloads/replication/checksum_cipher.h"

namespace lockstep::sim {
namespace {

constexpr Duration kDisasters = Milliseconds(600);
constexpr Duration kRecoveryLimit = Seconds(5);
// The newest, the next one, and one that is about to go.
constexpr size_t kSegmentsAtRest = 3;

FaultProfile LogFaults() {
  const auto profile = ParseProfile("log", R"(base default
read_ns 80% 5us 200us 5us
write_ns 80% 1us 100us 2us
sync_ns 100% 50us 2ms
read_error_ppm off
misdirected_ppm off
capacity_bytes off
write_error_ppm 30% 1000 20000 0
sync_error_ppm 40% 1000 30000 0
power_loss_in_operation_ppm off
disk_full_every_ns 30% 50ms 300ms 0
damage_every_ns 50% 100ms 400ms 0
kill_every_ns 100% 10ms 200ms
power_loss_percent 90% 30 100 0
)");
  CHECK_OK(profile.status());
  return *profile;
}

class LogUniverse final {
 public:
  LogUniverse(uint64_t seed, const FaultProfile& profile)
      : random_(seed),
        world_(seed, profile),
        network_(world_),
        node_(world_, network_, {NodeId(1), "n1"}) {
    options_.cluster = ClusterId(7);
    options_.directory = "data/log";
    options_.segment_bytes = uint64_t{4096} << random_.Below(5);
    options_.batch_bytes_max = size_t{256} << random_.Below(8);
    options_.growing_bytes_max = options_.segment_bytes >> random_.Below(4);
    options_.prewrite_chunk_bytes = 8192;
    options_.prewrite_pause = Microseconds(500);
    options_.mark_sync_delay = Milliseconds(20);
    options_.no_space_pause = Milliseconds(5);
    options_.zeros_ahead_bytes_max = random_.Below(2) * 8192;
    if (extends_retention_) options_.followers_bytes_max = 0;
    if (world_.draws().Chance("test.encrypts", 0, kMillion / 4)) options_.cipher = &cipher_;
    for (uint64_t group = 1 + random_.Below(3); group > 0; --group) groups_[GroupId(group)];
  }

  LogUniverseResult Run() {
    node_.set_on_exit([this] { BootSoon(); });
    BootSoon();
    const FaultRates& rates = world_.rates();
    Repeat("test.death", rates.kill_every_ns, &LogUniverse::Die);
    Repeat("test.full", rates.disk_full_every_ns, &LogUniverse::FillDisk);
    Repeat("test.damage", rates.damage_every_ns, &LogUniverse::Damage);
    world_.RunFor(kDisasters);
    Heal();
    const VirtualTime limit = world_.now() + kRecoveryLimit;
    while (!is_over_ && world_.now() < limit) world_.RunFor(Milliseconds(10));
    if (!is_over_) Fail("the log does not come to rest after healing");
    node_.Kill();
    result_.hash = world_.log().hash();
    result_.events = world_.log().count();
    for (const auto& [mark, count] : world_.marks()) result_.marks.emplace(mark, count);
    return result_;
  }

 private:
  struct Group final {
    LogModel model;
    std::optional<uint64_t> kept_after;  // for a follower, by this process
  };

  void Fail(const std::string& violation) {
    if (violation.empty() || is_over_) return;
    result_.violation = violation;
    is_over_ = true;
  }

  // --- Disasters ---

  void Later(Duration wait, std::function<void()> what) {
    world_.After(wait, {node_.id(), EventKind::kNemesis, 0}, std::move(what));
  }
  void Repeat(Stream stream, uint64_t mean_ns, void (LogUniverse::*strike)()) {
    if (mean_ns == 0) return;
    const Duration mean = Nanoseconds(static_cast<int64_t>(mean_ns));
    Later(world_.draws().Exponential(stream, 0, mean), [this, stream, mean_ns, strike] {
      if (is_healed_ || is_over_) return;
      (this->*strike)();
      Repeat(stream, mean_ns, strike);
    });
  }
  void BootSoon() {
    Later(Milliseconds(1), [this] {
      if (is_over_ || node_.state() != SimNode::State::kOff) return;
      node_.Boot(
          [this](Fiber& fiber, runtime::Environment& environment) { Main(fiber, environment); });
    });
  }
  void Die() {
    if (random_.Below(100) < world_.rates().power_loss_percent) {
      node_.PowerLoss();
    } else {
      node_.Kill();
    }
    BootSoon();
  }
  void FillDisk() {
    node_.disk().set_capacity(node_.disk().used_bytes() + random_.Below(16384));
    Later(Milliseconds(30), [this] { node_.disk().set_capacity(world_.rates().capacity_bytes); });
  }
  void Damage() {
    if (damage_) return;
    const std::vector<SimDiskCore::DamageSite> sites = PrepareDamageSites(node_.disk());
    if (sites.empty()) return;
    if (random_.Below(4) == 0 && EraseEndOfLog(node_.disk(), 0, 1 + random_.Below(4096))) {
      damage_ = SimDiskCore::Damage::kLostWrite;
      return Die();
    }
    const SimDiskCore::DamageSite& site = sites[random_.Below(sites.size())];
    damage_ = static_cast<SimDiskCore::Damage>(random_.Below(3));
    // The next batch would hide that it was the last one.
    const bool hits_end = random_.Below(3) == 0;
    node_.disk().Spoil(site.path, hits_end ? site.end - 1 : random_.Below(site.end), *damage_, 0);
    if (hits_end) Die();
  }
  void Heal() {
    is_healed_ = true;
    world_.rates().write_error_ppm = world_.rates().sync_error_ppm = 0;
  }

  // --- One process ---

  void Main(Fiber& fiber, runtime::Environment& real) {
    Draws& draws = world_.draws();
    const bool fails = fails_calls_ && !is_healed_ &&
                       draws.Chance("test.call_fails", 0, uint64_t{kMillion} / 5 * 4);
    disk_.FailAfter(fails ? static_cast<int64_t>(draws.Range("test.good_calls", 0, 0, 120, 0))
                          : FailingDisk::kNever);
    runtime::Environment environment{real.node,    real.shard,        real.scheduler, real.clock,
                                     real.random,  real.network,      disk_,          real.offload,
                                     real.mailbox, real.fault_points, real.trace};
    if (has_synced_batch_ && !damage_ && draws.Chance("test.errs", 0, kMillion / 4))
      ExpectMistakeRefused(fiber);
    const uint64_t errors = DeviceErrors();
    const uint64_t failed_calls = CountDiskErrors(world_);
    const absl::StatusOr<std::unique_ptr<replica::Log>> opened = Open(fiber, environment);
    if (absl::IsDataLoss(opened.status()) && DeviceErrors() == errors) {
      // An unreadable end may have held a vote, so the log is rightly given up.
      if (!Exempts(world_.faults().of(FaultClass::kLatentSector) > 0, {"exemption.log_unreadable"}))
        Fail(opened.status().ToString());
      is_over_ = true;
    }
    if (!opened.ok()) {
      if (!Exempts(CountDiskErrors(world_) > failed_calls || disk_.has_failed(),
                   {"exemption.exit_on_disk_error"}))
        Fail("the log does not open: " + opened.status().ToString());
      return;
    }
    replica::Log& log = **opened;
    fiber::Scope scope(fiber.scheduler());
    scope.Spawn("groups", [&](Fiber& writer) { Write(writer, log); });
    scope.Spawn("follower", [&](Fiber& follower) { ReadForFollowers(follower, log); });
    scope.Spawn("scrubber", [&](Fiber& scrubber) { Scrub(scrubber, environment.disk, log); });
    const absl::Status ended = log.Run(fiber);
    if (DeviceErrors() == errors) Fail("the log stopped by itself: " + ended.ToString());
  }

  // Reads a copy of the intact log as another member, or after a mistake with its files.
  void ExpectMistakeRefused(Fiber& fiber) {
    SimDiskCore copy(world_, node_.id());
    copy.CopyContents(node_.disk());
    const std::vector<std::string> paths = SegmentPaths();
    replica::LogIdentity reader = Identity();
    const uint64_t mistake =
        world_.draws().Range("test.mistake", 0, 0, paths.size() > 3 ? 4 : 2, 0);
    if (mistake == 0) reader.cluster = ClusterId(8);
    if (mistake == 1) reader.node = NodeId(2);
    if (mistake == 2) reader.shard = ShardId(1);
    if (mistake == 3) CHECK_OK(copy.Remove(paths[1]));
    if (mistake == 4) copy.Find(paths[0])->image = copy.Find(paths[1])->image;
    SimDisk disk(copy, node_.process());
    const absl::Status found =
        replica::ExamineLog(fiber, disk, options_.directory, reader, options_.cipher).status();
    if (mistake < 3 ? !absl::IsFailedPrecondition(found) : !absl::IsDataLoss(found))
      Fail(absl::StrCat("mistake ", mistake, " is not refused: ", found.ToString()));
  }

  // They are DATA_LOSS too, and say nothing about what the log holds.
  uint64_t DeviceErrors() {
    const FaultCounters& faults = world_.faults();
    return faults.of(FaultClass::kWriteError) + faults.of(FaultClass::kSyncErrorKeepDirty) +
           faults.of(FaultClass::kSyncErrorMarkClean) + faults.of(FaultClass::kSyncErrorDropPage) +
           (disk_.has_failed() ? 1 : 0);
  }

  absl::StatusOr<std::unique_ptr<replica::Log>> Open(Fiber& fiber,
                                                     runtime::Environment& environment) {
    RETURN_IF_ERROR(environment.disk.CreateDirectory(fiber, "data"));
    RETURN_IF_ERROR(environment.disk.SyncDirectory(fiber, ""));
    std::map<GroupId, replica::RecoveredGroup> found;
    const uint64_t errors = DeviceErrors();
    auto log = replica::Log::Open(fiber, environment, options_, &found);
    if (absl::IsDataLoss(log.status()) && DeviceErrors() == errors &&
        Exempts(WasCorruptionRead(world_), {"exemption.log_cut"})) {
      std::vector<GroupId> ids;
      ids.reserve(groups_.size());
      for (const auto& [id, group] : groups_) ids.push_back(id);
      const auto repair =
          options_.cipher != nullptr
              ? replica::RepairLog(fiber, environment, options_, ids)
              : replica::RepairLog(fiber, environment.disk, options_.directory, Identity(), ids);
      RETURN_IF_ERROR(repair.status());
      for (const std::string& name : repair->set_aside) {
        if (!node_.disk().SyncedImage(replica::PathIn(options_.directory, name)))
          Fail("a repair does not keep " + name);
      }
      ++result_.repairs;
      log = replica::Log::Open(fiber, environment, options_, &found);
    }
    RETURN_IF_ERROR(log.status());
    ++result_.recoveries;
    opened_batch_ = (*log)->last_batch();
    appends_ = 0;
    if (extends_retention_) (*log)->ExtendRetention(fiber, uint64_t{64} << 20);
    for (auto& [id, group] : groups_) {
      Fail(group.model.Recover(found[id], WasCorruptionRead(world_)));
      group.kept_after.reset();
      (*log)->Register(id, group.model);
    }
    return log;
  }

  void Write(Fiber& fiber, replica::Log& log) {
    while (!is_healed_ && !is_over_) {
      CheckStats(log);
      // The first group is busy and the last one nearly idle.
      const GroupId id(1 + random_.Below(1 + random_.Below(groups_.size())));
      Group& group = groups_.at(id);
      const uint64_t dice = random_.Below(100);
      if (dice < 80) {
        ++appends_;
        log.Append(id, group.model.NextWrite(random_));
      } else if (dice < 95) {
        if (const auto meta = group.model.NextCompaction(random_, false)) log.Compact(id, *meta);
        if (dice < 83) log.RecordCompactions();
      } else if (group.kept_after) {
        group.kept_after.reset();
        log.KeepFor(id, std::nullopt);
      } else {
        group.kept_after = std::max(group.model.compacted(), group.model.installed());
        log.KeepFor(id, raft::Index(*group.kept_after));
      }
      if (random_.Below(3) != 0)
        fiber.SleepFor(Microseconds(static_cast<int64_t>(random_.Below(6000))));
    }
    ComeToRest(fiber, log);
  }

  void ComeToRest(Fiber& fiber, replica::Log& log) {
    for (auto& [id, group] : groups_) {
      group.kept_after.reset();
      log.KeepFor(id, std::nullopt);
      log.Append(id, group.model.NextWrite(random_));
      while (!group.model.is_durable()) fiber.SleepFor(Milliseconds(1));
      if (const auto meta = group.model.NextCompaction(random_, true)) log.Compact(id, *meta);
    }
    log.RecordCompactions();
    while (SegmentPaths().size() > kSegmentsAtRest || log.stats().segments > 1)
      fiber.SleepFor(Milliseconds(5));
    if (!damage_) CheckUnreadableMark(fiber, log);
    is_over_ = true;
  }

  // Reads a copy of the log. An unreadable mark must neither stop it nor hide a corrupt end.
  void CheckUnreadableMark(Fiber& fiber, const replica::Log& log) {
    fiber.SleepFor(Milliseconds(100));  // until no batch is being written
    SimDiskCore copy(world_, node_.id());
    copy.CopyContents(node_.disk());
    const replica::SegmentExtent last = log.segments().back();
    bool has_mark = false;
    for (const char* name : replica::kSyncMarkNames) {
      const InodeRef file = copy.Find(replica::PathIn(options_.directory, name));
      if (file == nullptr || file->image.size() == 0) continue;
      file->damage.MakeUnreadable(0);
      has_mark = true;
    }
    if (!has_mark) return;
    SimDisk disk(copy, node_.process());
    const auto examine = [&] {
      return replica::ExamineLog(fiber, disk, options_.directory, Identity(), options_.cipher)
          .status();
    };
    if (const absl::Status found = examine(); !found.ok())
      Fail("an unreadable mark stops an intact log: " + found.ToString());
    // One flipped bit would be corrected.
    for (const uint32_t bit : {0u, 1u}) {
      copy.Spoil(replica::PathIn(options_.directory, replica::SegmentName(last.sequence)),
                 last.used_bytes - 1, SimDiskCore::Damage::kFlipBit, bit);
    }
    if (const absl::Status found = examine(); !absl::IsFailedPrecondition(found))
      Fail("an unreadable mark hides a corrupt end: " + found.ToString());
  }

  void CheckStats(const replica::Log& log) {
    const replica::LogStats stats = log.stats();
    const std::vector<uint64_t>& timed = log.sync_times().counts();
    if (stats.batches != log.last_batch() - opened_batch_ || stats.syncs != stats.batches ||
        std::accumulate(timed.begin(), timed.end(), uint64_t{0}) != stats.batches)
      Fail("the log miscounts its batches");
    if (stats.writes + log.queued_writes() != appends_) Fail("the log miscounts its writes");
    uint64_t used = 0;
    for (const replica::SegmentExtent& segment : log.segments()) used += segment.used_bytes;
    if (stats.bytes_retained > used || (node_.incarnation() == 1 && stats.bytes_written < used))
      Fail("the log miscounts its bytes");
    has_synced_batch_ |= stats.batches > 0;
  }

  std::vector<std::string> SegmentPaths() {
    std::vector<std::string> paths;
    for (const auto& [name, file] : node_.disk().Find(options_.directory)->entries) {
      if (replica::SequenceOf(name)) paths.push_back(replica::PathIn(options_.directory, name));
    }
    return paths;
  }

  void ReadForFollowers(Fiber& fiber, replica::Log& log) {
    // A log that is written anew has only what is not compacted.
    while (!WasCorruptionRead(world_)) {
      fiber.SleepFor(Milliseconds(10));
      for (auto& [id, group] : groups_) {
        const std::optional<uint64_t> after = group.kept_after;
        const auto is_kept = [&, &kept = group] {
          return !WasCorruptionRead(world_) && after && kept.kept_after == after &&
                 kept.model.installed() <= *after;
        };
        if (!is_kept() || *after >= group.model.compacted()) continue;
        const uint64_t first = *after + 1 + random_.Below(group.model.compacted() - *after);
        const auto read = log.Read(fiber, id, raft::Index(first));
        if (!is_kept() ||
            (!read.ok() && Exempts(disk_.has_failed(), {"exemption.injected_failure"})))
          continue;
        ++result_.reads;
        Fail(read.ok() ? group.model.CheckRead(first, *read) : read.status().ToString());
      }
    }
  }

  void Scrub(Fiber& fiber, runtime::Disk& disk, replica::Log& log) {
    replica::Pace pace(0);
    while (!is_healed_) {
      fiber.SleepFor(Milliseconds(40));
      const replica::SegmentExtent segment =
          log.segments().empty() ? replica::SegmentExtent()
                                 : log.segments()[random_.Below(log.segments().size())];
      if (segment.used_bytes == 0) continue;
      const absl::Status found = replica::CheckSegment(fiber, disk, options_.directory, Identity(),
                                                       segment.sequence, segment.used_bytes, pace);
      // Meanwhile the segment may have been dropped, and its file used again.
      if (!absl::IsDataLoss(found) || log.segments().front().sequence > segment.sequence) continue;
      if (!WasCorruptionRead(world_))
        Fail("the scrubber sees damage where none is: " + found.ToString());
      ++result_.rewrites;
      log.WriteAnew();
    }
  }

  replica::LogIdentity Identity() const { return {options_.cluster, node_.id(), ShardId(0)}; }

  base::SequentialRandom random_;
  const replication::ChecksumCipher cipher_{};
  replica::LogOptions options_;
  std::map<GroupId, Group> groups_;
  std::optional<SimDiskCore::Damage> damage_;
  LogUniverseResult result_;
  uint64_t opened_batch_ = 0;  // the last one when this process opened the log
  uint64_t appends_ = 0;       // by this process
  bool has_synced_batch_ = false;
  bool is_healed_ = false;
  bool is_over_ = false;
  World world_;
  SimNetwork network_;
  SimNode node_;  // Run ends its fibers
  FailingDisk disk_{node_.environment(ShardId(0)).disk};
  const bool fails_calls_ = world_.draws().Chance("test.fails_calls", 0, kMillion / 4);
  // Followers then rely on the extension alone, which a full disk would shorten.
  const bool extends_retention_ = world_.rates().disk_full_every_ns == 0 &&
                                  world_.draws().Chance("test.extends", 0, kMillion / 3);
};

}  // namespace

LogUniverseResult RunLogUniverse(uint64_t seed) {
  static const FaultProfile profile = LogFaults();
  return std::make_unique<LogUniverse>(seed, profile)->Run();
}

}  // namespace lockstep::sim
