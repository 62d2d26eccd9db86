#include "sim/fault_profile.h"

#include <algorithm>
#include <iterator>
#include <string_view>

#include "framework/base/check.h"
#include "sim/draws.h"

namespace lockstep::sim {
namespace {

constexpr uint64_t kUs = 1'000;
constexpr uint64_t kMs = 1'000'000;
constexpr uint64_t kS = 1'000'000'000;
constexpr uint64_t kKiB = 1024;
constexpr uint64_t kMiB = 1024 * 1024;

// One line of the table: where it lives in either form, and its default. The key is that of its
// draw: seeds and tapes stay what they are, wherever the line stands. A new line takes the next
// free key.
struct Line final {
  uint64_t key;
  std::string_view name;
  Knob FaultProfile::*knob;
  uint64_t FaultRates::*rate;
  Knob by_default;
};

#define LOCKSTEP_LINE(key, field, percent, low, high, benign)     \
  Line {                                                          \
    key, #field, &FaultProfile::field, &FaultRates::field, Knob { \
      percent *kPercent, low, high, benign                        \
    }                                                             \
  }

// clang-format off
constexpr Line kLines[] = {
    LOCKSTEP_LINE(0, link_delay_ns, 100, 20 * kUs, 5 * kMs, 50 * kUs),
    LOCKSTEP_LINE(1, link_jitter_ns, 100, 20 * kUs, 10 * kMs, 0),
    LOCKSTEP_LINE(2, link_tail_ppm, 50, 100, 5'000, 0),
    LOCKSTEP_LINE(3, partial_write_ppm, 70, 10'000, 500'000, 0),
    LOCKSTEP_LINE(4, partial_read_ppm, 70, 10'000, 500'000, 0),
    LOCKSTEP_LINE(5, reset_ppm, 50, 1, 1'000, 0),
    LOCKSTEP_LINE(6, silent_reset_percent, 50, 10, 50, 0),
    LOCKSTEP_LINE(7, connect_refused_ppm, 40, 1'000, 200'000, 0),
    LOCKSTEP_LINE(8, connect_black_hole_ppm, 30, 1'000, 100'000, 0),
    LOCKSTEP_LINE(9, accept_error_ppm, 30, 1'000, 100'000, 0),
    LOCKSTEP_LINE(10, window_bytes, 50, 4 * kKiB, 1024 * kKiB, 256 * kKiB),
    LOCKSTEP_LINE(11, partition_every_ns, 60, 2 * kS, 30 * kS, 0),
    LOCKSTEP_LINE(12, partition_lasts_ns, 100, 50 * kMs, 10 * kS, 1 * kS),
    LOCKSTEP_LINE(13, partition_one_way_percent, 60, 20, 60, 0),
    LOCKSTEP_LINE(14, clog_every_ns, 50, 1 * kS, 20 * kS, 0),
    LOCKSTEP_LINE(15, clog_lasts_ns, 100, 50 * kMs, 3 * kS, 200 * kMs),
    LOCKSTEP_LINE(16, read_ns, 80, 50 * kUs, 5 * kMs, 50 * kUs),
    LOCKSTEP_LINE(17, write_ns, 80, 1 * kUs, 1 * kMs, 2 * kUs),
    LOCKSTEP_LINE(18, sync_ns, 80, 100 * kUs, 50 * kMs, 150 * kUs),
    LOCKSTEP_LINE(19, read_error_ppm, 10, 100, 20'000, 0),
    LOCKSTEP_LINE(20, write_error_ppm, 15, 100, 5'000, 0),
    LOCKSTEP_LINE(21, sync_error_ppm, 20, 100, 5'000, 0),
    LOCKSTEP_LINE(22, sync_error_mode, 100, 1, 5, 1),
    LOCKSTEP_LINE(23, capacity_bytes, 15, 64 * kMiB, 512 * kMiB, 4096 * kMiB),
    LOCKSTEP_LINE(24, power_loss_in_operation_ppm, 40, 100, 20'000, 0),
    LOCKSTEP_LINE(25, slow_disk_every_ns, 30, 5 * kS, 60 * kS, 0),
    LOCKSTEP_LINE(26, slow_disk_factor, 100, 5, 200, 5),
    LOCKSTEP_LINE(27, hung_disk_every_ns, 10, 20 * kS, 120 * kS, 0),
    LOCKSTEP_LINE(51, disk_full_every_ns, 15, 10 * kS, 60 * kS, 0),
    LOCKSTEP_LINE(52, disk_full_lasts_ns, 100, 100 * kMs, 5 * kS, 1 * kS),
    LOCKSTEP_LINE(86, full_by_quota, 40, 1, 1, 0),
    LOCKSTEP_LINE(87, full_at_sync, 30, 1, 1, 0),
    LOCKSTEP_LINE(88, no_direct_reads, 30, 1, 1, 0),
    LOCKSTEP_LINE(28, unsynced_lost_percent, 100, 20, 100, 0),
    LOCKSTEP_LINE(29, torn_percent, 70, 20, 100, 0),
    LOCKSTEP_LINE(30, size_lost_percent, 90, 20, 70, 0),
    LOCKSTEP_LINE(31, name_lost_percent, 90, 20, 70, 0),
    LOCKSTEP_LINE(32, torn_beyond_write, 0, 1, 1, 0),
    LOCKSTEP_LINE(33, clock_offset_ns, 60, 1 * kMs, 5 * kS, 0),
    LOCKSTEP_LINE(34, clock_drift_ppm, 50, 1, 200, 0),
    LOCKSTEP_LINE(82, clock_extremes, 0, 1, 1, 0),
    LOCKSTEP_LINE(35, clock_step_every_ns, 30, 5 * kS, 60 * kS, 0),
    LOCKSTEP_LINE(36, clock_step_ns, 100, 10 * kMs, 600 * kS, 1 * kS),
    LOCKSTEP_LINE(62, clock_freeze_every_ns, 15, 5 * kS, 60 * kS, 0),
    LOCKSTEP_LINE(37, kill_every_ns, 70, 5 * kS, 120 * kS, 0),
    LOCKSTEP_LINE(38, power_loss_percent, 60, 50, 95, 0),
    LOCKSTEP_LINE(39, cluster_power_loss_every_ns, 10, 20 * kS, 60 * kS, 0),
    LOCKSTEP_LINE(40, restart_storm_percent, 20, 20, 50, 0),
    LOCKSTEP_LINE(41, down_ns, 100, 10 * kMs, 10 * kS, 500 * kMs),
    LOCKSTEP_LINE(42, pause_every_ns, 40, 5 * kS, 60 * kS, 0),
    LOCKSTEP_LINE(43, pause_ns, 100, 10 * kMs, 4 * kS, 100 * kMs),
    LOCKSTEP_LINE(64, core_only, 35, 1, 1, 0),
    LOCKSTEP_LINE(44, fiber_shuffle, 80, 1, 1, 0),
    LOCKSTEP_LINE(45, fiber_delay_ppm, 50, 1'000, 20'000, 0),
    LOCKSTEP_LINE(46, offload_ns, 80, 5 * kUs, 2 * kMs, 10 * kUs),
    LOCKSTEP_LINE(47, offload_tail_ppm, 40, 100, 10'000, 0),
    LOCKSTEP_LINE(48, tie_shuffle, 80, 1, 1'000'000, 0),
    LOCKSTEP_LINE(49, fault_point_site_percent, 80, 25, 25, 0),
    LOCKSTEP_LINE(50, fault_point_fire_percent, 100, 1, 25, 0),
    LOCKSTEP_LINE(57, damage_every_ns, 15, 1 * kS, 20 * kS, 0),
    LOCKSTEP_LINE(76, damage_kills_percent, 50, 5, 30, 60),
    LOCKSTEP_LINE(58, misdirected_ppm, 12, 10'000, 500'000, 0),
    LOCKSTEP_LINE(59, lost_node_every_ns, 6, 10 * kS, 60 * kS, 0),
    LOCKSTEP_LINE(60, beyond_budget, 0, 1, 1, 0),
    LOCKSTEP_LINE(61, disk_swap_every_ns, 6, 10 * kS, 60 * kS, 0),
    LOCKSTEP_LINE(53, trigger_name_percent, 60, 10, 50, 0),
    LOCKSTEP_LINE(54, trigger_fire_ppm, 100, 2'000, 300'000, 0),
    LOCKSTEP_LINE(55, trigger_spacing_ns, 100, 200 * kMs, 5 * kS, 1 * kS),
    LOCKSTEP_LINE(56, churn_percent, 40, 50, 100, 0),
    LOCKSTEP_LINE(79, transfer_cut_percent, 0, 50, 100, 0),
    LOCKSTEP_LINE(80, siege_every_ns, 0, 2 * kS, 20 * kS, 0),
    LOCKSTEP_LINE(81, snapshot_break_percent, 0, 20, 100, 0),
    LOCKSTEP_LINE(83, joint_split_percent, 0, 50, 100, 0),
    LOCKSTEP_LINE(89, commit_crash_ppm, 30, 200, 5'000, 0),
    LOCKSTEP_LINE(90, silence_percent, 30, 50, 100, 0),
    LOCKSTEP_LINE(91, drills, 50, 1, 1, 0),
    LOCKSTEP_LINE(92, stale_message_percent, 30, 10, 100, 0),
    LOCKSTEP_LINE(63, member_change_every_ns, 0, 1 * kS, 10 * kS, 0),
    LOCKSTEP_LINE(78, upgrades, 0, 1, 1, 0),
    LOCKSTEP_LINE(85, states_given_up_every_ns, 0, 10 * kS, 60 * kS, 0),
    LOCKSTEP_LINE(65, tick_ns, 20, 5 * kMs, 20 * kMs, 20 * kMs),
    LOCKSTEP_LINE(66, election_ticks, 60, 5, 50, 50),
    LOCKSTEP_LINE(67, uneven_timers, 30, 1, 1, 0),
    LOCKSTEP_LINE(68, append_bytes_max, 30, 1, 1'000, 1 * kMiB),
    LOCKSTEP_LINE(69, inflight_messages_max, 15, 1, 4, 256),
    LOCKSTEP_LINE(70, committed_bytes_max, 15, 1, 1'000, 4 * kMiB),
    LOCKSTEP_LINE(71, compaction_ns, 20, 20 * kMs, 500 * kMs, 500 * kMs),
    LOCKSTEP_LINE(77, overload, 8, 1, 1, 0),
    LOCKSTEP_LINE(72, priorities, 20, 1, 1, 0),
    LOCKSTEP_LINE(73, read_lease, 25, 1, 1, 0),
    LOCKSTEP_LINE(74, quiesce, 30, 1, 1, 0),
    LOCKSTEP_LINE(75, more_groups, 12, 1, 12, 0),
    LOCKSTEP_LINE(84, busy_groups, 12, 1, 2, 0),
    LOCKSTEP_LINE(93, changed_flags_percent, 0, 30, 100, 0),
    LOCKSTEP_LINE(94, wrong_flags_every_ns, 0, 10 * kS, 60 * kS, 0),
    LOCKSTEP_LINE(95, moved_directory_every_ns, 0, 10 * kS, 60 * kS, 0),
    LOCKSTEP_LINE(96, cloned_disk_every_ns, 0, 10 * kS, 60 * kS, 0),
    LOCKSTEP_LINE(97, wrong_clock_every_ns, 0, 10 * kS, 60 * kS, 0),
    LOCKSTEP_LINE(98, small_limits_percent, 0, 15, 100, 0),
    LOCKSTEP_LINE(99, client_threads_max, 0, 2, 2, 0),
    LOCKSTEP_LINE(100, burst_period_ns, 0, 40 * kMs, 250 * kMs, 0),
    LOCKSTEP_LINE(101, repeat_percent, 0, 5, 25, 0),
    LOCKSTEP_LINE(102, server_checks, 0, 1, 1, 0),
    LOCKSTEP_LINE(103, outage_checks, 0, 1, 1, 0),
};
// clang-format on
#undef LOCKSTEP_LINE

// A field that is not listed would silently stay zero.
static_assert(sizeof(kLines) / sizeof(kLines[0]) * sizeof(uint64_t) == sizeof(FaultRates));

constexpr bool HasEachKeyOnce() {
  for (uint64_t key = 0; key < std::size(kLines); ++key) {
    if (std::count_if(std::begin(kLines), std::end(kLines),
                      [&](const Line& line) { return line.key == key; }) != 1) {
      return false;
    }
  }
  return true;
}
static_assert(HasEachKeyOnce());

}  // namespace

FaultProfile DefaultProfile() {
  FaultProfile profile{};
  for (const Line& line : kLines) profile.*line.knob = line.by_default;
  return profile;
}

FaultProfile CalmProfile() {
  FaultProfile profile = DefaultProfile();
  for (const Line& line : kLines) (profile.*line.knob).on_ppm = 0;
  return profile;
}

FaultProfile WithOperatorMistakes(FaultProfile profile) {
  for (Knob* knob : {&profile.changed_flags_percent, &profile.wrong_flags_every_ns,
                     &profile.moved_directory_every_ns, &profile.cloned_disk_every_ns,
                     &profile.wrong_clock_every_ns}) {
    knob->on_ppm = 20 * kPercent;
  }
  return profile;
}

FaultProfile WithSmallLimits(FaultProfile profile) {
  profile.small_limits_percent.on_ppm = 75 * kPercent;
  return profile;
}

Knob* KnobNamed(FaultProfile& profile, std::string_view name) {
  for (const Line& line : kLines) {
    if (line.name == name) return &(profile.*line.knob);
  }
  return nullptr;
}

std::vector<std::string_view> KnobNames() {
  std::vector<std::string_view> names;
  for (const Line& line : kLines) names.push_back(line.name);
  return names;
}

bool MayTakeEffect(const FaultProfile& profile, FaultClass fault) {
  const auto on = [](const Knob& knob) {
    return knob.benign > 0 || (knob.on_ppm > 0 && knob.high > 0);
  };
  const bool fails_syncs = on(profile.sync_error_ppm) && on(profile.sync_error_mode);
  const bool kills = on(profile.kill_every_ns);
  const bool cuts_power = on(profile.cluster_power_loss_every_ns) ||
                          on(profile.power_loss_in_operation_ppm) ||
                          (kills && on(profile.power_loss_percent));
  const bool freezes = on(profile.clock_freeze_every_ns);
  const bool changes_members = on(profile.member_change_every_ns);
  switch (fault) {
    case FaultClass::kLatencyTail:
      return on(profile.link_tail_ppm);
    case FaultClass::kPartialWrite:
      return on(profile.partial_write_ppm);
    case FaultClass::kPartialRead:
      return on(profile.partial_read_ppm);
    case FaultClass::kReset:
      return on(profile.reset_ppm);
    case FaultClass::kSilentReset:
      return on(profile.reset_ppm) && on(profile.silent_reset_percent);
    case FaultClass::kPartition:
      return on(profile.partition_every_ns);
    case FaultClass::kClog:
      return on(profile.clog_every_ns);
    case FaultClass::kConnectRefused:
      return on(profile.connect_refused_ppm);
    case FaultClass::kConnectBlackHole:
      return on(profile.connect_black_hole_ppm);
    case FaultClass::kAcceptError:
      return on(profile.accept_error_ppm);
    case FaultClass::kReadError:
      return on(profile.read_error_ppm);
    case FaultClass::kWriteError:
      return on(profile.write_error_ppm);
    case FaultClass::kSyncErrorKeepDirty:
    case FaultClass::kSyncErrorMarkClean:
    case FaultClass::kSyncErrorDropPage:
      return fails_syncs;
    case FaultClass::kNoSpace:
      return on(profile.disk_full_every_ns);
    case FaultClass::kQuotaReached:
      return on(profile.disk_full_every_ns) && on(profile.full_by_quota);
    case FaultClass::kNoSpaceAtSync:
      return on(profile.disk_full_every_ns) && on(profile.full_at_sync);
    case FaultClass::kNoDirectReads:
      return on(profile.no_direct_reads);
    case FaultClass::kSlowDisk:
      return on(profile.slow_disk_every_ns);
    case FaultClass::kHungDisk:
      return on(profile.hung_disk_every_ns);
    case FaultClass::kUnsyncedLost:
      return cuts_power && on(profile.unsynced_lost_percent);
    case FaultClass::kTornPage:
      return cuts_power && on(profile.torn_percent);
    case FaultClass::kSizeReverted:
      return cuts_power && on(profile.size_lost_percent);
    case FaultClass::kNameReverted:
      return cuts_power && on(profile.name_lost_percent);
    case FaultClass::kPowerLossInOperation:
      return on(profile.power_loss_in_operation_ppm);
    case FaultClass::kBitRot:
    case FaultClass::kLatentSector:
    case FaultClass::kLostWrite:
      return on(profile.damage_every_ns);
    case FaultClass::kMisdirectedWrite:
    case FaultClass::kMisdirectedRead:
      return on(profile.misdirected_ppm);
    case FaultClass::kClockOffset:
      return on(profile.clock_offset_ns);
    case FaultClass::kClockDrift:
      return on(profile.clock_drift_ppm);
    case FaultClass::kClockStep:
      return on(profile.clock_step_every_ns) && on(profile.clock_step_ns);
    case FaultClass::kClockFreeze:
    case FaultClass::kMonotonicFreeze:
      return freezes;
    case FaultClass::kKill:
      return kills;
    case FaultClass::kPowerLoss:
      return cuts_power;
    case FaultClass::kPause:
      return on(profile.pause_every_ns);
    case FaultClass::kDiskSwapped:
      return on(profile.disk_swap_every_ns);
    case FaultClass::kNodeLost:
      return on(profile.lost_node_every_ns);
    case FaultClass::kCoreHealed:
      return on(profile.core_only);
    case FaultClass::kMemberAdded:
    case FaultClass::kMemberRemoved:
    case FaultClass::kMemberPromoted:
    case FaultClass::kMemberDemoted:
    case FaultClass::kMemberReplaced:
    case FaultClass::kDiskWiped:
    case FaultClass::kDiskSetBack:
      return changes_members;
    case FaultClass::kUpgrade:
      return on(profile.upgrades);
    case FaultClass::kLeaderStruck:
      return on(profile.churn_percent);
    case FaultClass::kStatesGivenUp:
      return on(profile.states_given_up_every_ns);
    case FaultClass::kTransferCut:
      return on(profile.transfer_cut_percent) && (on(profile.priorities) || changes_members);
    case FaultClass::kLeaderBesieged:
    case FaultClass::kAnswersHeld:
    case FaultClass::kVoterRestarted:
    case FaultClass::kPromiseRaced:
      return on(profile.siege_every_ns);
    case FaultClass::kSnapshotBroken:
    case FaultClass::kSnapshotAnswerLost:
      return on(profile.snapshot_break_percent);
    case FaultClass::kJointSplit:
      return on(profile.joint_split_percent) && changes_members;
    case FaultClass::kCrashBetweenCommits:
      return on(profile.commit_crash_ppm);
    case FaultClass::kRestartInSilence:
      return on(profile.silence_percent);
    case FaultClass::kStaleMessage:
      return on(profile.stale_message_percent);
    case FaultClass::kFiberOrder:
      return on(profile.fiber_shuffle);
    case FaultClass::kFiberDelay:
      return on(profile.fiber_delay_ppm);
    case FaultClass::kSlowOffload:
      return on(profile.offload_tail_ppm);
    case FaultClass::kFaultPoint:
      return on(profile.fault_point_site_percent) && on(profile.fault_point_fire_percent);
    case FaultClass::kFlagsChanged:
      return on(profile.changed_flags_percent);
    case FaultClass::kFlagsWrong:
      return on(profile.wrong_flags_every_ns);
    case FaultClass::kDirectoryMoved:
      return on(profile.moved_directory_every_ns);
    case FaultClass::kDiskCloned:
      return on(profile.cloned_disk_every_ns);
    case FaultClass::kClockWrong:
      return on(profile.wrong_clock_every_ns);
    case FaultClass::kCount:
      break;
  }
  CHECK(false) << "no such fault class";
  return false;
}

FaultRates DrawRates(const FaultProfile& profile, Draws& draws) {
  FaultRates rates{};
  for (const Line& line : kLines) {
    const Knob& knob = profile.*line.knob;
    uint64_t& rate = rates.*line.rate;
    rate = knob.benign;
    const bool exists = draws.Chance("profile.on", line.key, knob.on_ppm);
    if (exists) rate = draws.LogUniform("profile.rate", line.key, knob.low, knob.high, knob.benign);
  }
  // (Three modes with a fair share each.)
  rates.sync_error_mode = std::min<uint64_t>(rates.sync_error_mode, 3);
  CHECK_GT(rates.window_bytes, 0u);
  return rates;
}

}  // namespace lockstep::sim
