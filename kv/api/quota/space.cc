#include "kv/api/quota/space.h"

#include <algorithm>

#include "kv/api/errors.h"
#include "kv/api/quota/raised_alarms.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

// How long a disk that had enough left is not asked again.
constexpr Duration kEnoughFor = Milliseconds(100);
// Counting a large store takes seconds. A request waits this long, then goes by the last count.
constexpr Duration kUsageWait = Milliseconds(250);
constexpr Duration kShrinkingPause = Milliseconds(50);

}  // namespace

edge::GrpcStatus Space::Admit(const Call& call, size_t put_cost) {
  if (put_cost == 0) return {};
  Fiber& fiber = call.fiber;
  const MonoTime deadline = caller_.Deadline(call);
  if (IsShort(fiber)) return ToGrpcStatus(kNoSpace);
  if (!quota().is_limited()) return {};
  const bool is_current = !quota_.is_stale(fiber.now()) || usage_.is_counting();
  if (is_current && quota_.Admit(put_cost)) return {};
  // Re-read the size before refusing.
  const auto store_bytes = caller_.group().StoreBytes(fiber, Caller::LocalDeadline(fiber));
  const auto with_put = static_cast<int64_t>(store_bytes.value_or(0) + put_cost);
  if (with_put >= quota_.bytes_max()) return AdmitByUsage(fiber, put_cost, deadline);
  quota_.Refresh(fiber.now(), with_put);
  return {};
}

edge::GrpcStatus Space::AdmitByUsage(Fiber& fiber, size_t put_cost, MonoTime deadline) {
  const int64_t full_bytes = quota_.bytes_max() - static_cast<int64_t>(put_cost);
  for (MonoTime until = std::min(deadline, fiber.now() + kUsageWait);; until = deadline) {
    const bool is_counted = usage_.Count(fiber, full_bytes, until);
    quota_.Refresh(fiber.now(), usage_.bytes().value_or(0));
    if (quota_.Admit(put_cost)) return {};
    // The alarm needs an operator, so it is not raised while a compaction may still make room.
    if (is_counted && !usage_.was_shrinking()) break;
    if (fiber.now() + kShrinkingPause >= deadline) return ToGrpcStatus(kTooManyRequests);
    fiber.SleepFor(kShrinkingPause);
  }
  RaiseAlarm(fiber, deadline);
  return ToGrpcStatus(kNoSpace);
}

uint64_t Space::UsedBytes(Fiber& fiber, uint64_t store_bytes) {
  const int64_t quota_bytes = quota().bytes_max();
  const auto in_files = static_cast<int64_t>(store_bytes);
  if (!quota_.is_limited() || in_files < quota_bytes / 2) return store_bytes;
  usage_.Count(fiber, quota_bytes, fiber.now() + kUsageWait);
  return static_cast<uint64_t>(std::min(in_files, usage_.bytes().value_or(in_files)));
}

const Quota& Space::quota() {
  if (!current_quota_bytes_) return quota_;
  const Quota current(current_quota_bytes_());
  if (current.bytes_max() != quota_.bytes_max()) quota_ = current;
  return quota_;
}

bool Space::IsShort(Fiber& fiber) {
  if (fiber.now() < enough_until_) return false;
  // Re-read the size before refusing.
  const auto status = caller_.group().Status(fiber, Caller::LocalDeadline(fiber));
  if (status.ok() && status->no_space) return true;
  if (disk_reserve_bytes_ > 0) {
    const auto space = caller_.environment().disk.FreeSpace(fiber);
    if (space.ok() && space->free_bytes < disk_reserve_bytes_) return true;
  }
  enough_until_ = fiber.now() + kEnoughFor;
  return false;
}

// Whether it succeeds does not matter to the client, who is refused anyway; the next one tries
// again.
void Space::RaiseAlarm(Fiber& fiber, MonoTime deadline) {
  etcdserverpb::AlarmRequest raise;
  raise.set_action(etcdserverpb::AlarmRequest::ACTIVATE);
  raise.set_memberid(caller_.self().value());
  raise.set_alarm(etcdserverpb::NOSPACE);
  etcdserverpb::AlarmResponse raised;
  if (GetRaisedAlarms(fiber, caller_, raise, deadline, raised).ok()) {
    for (const etcdserverpb::AlarmMember& alarm : raised.alarms()) {
      if (alarm.memberid() == caller_.self().value()) return;
    }
  }
  caller_.environment().trace.Emit(
      runtime::TraceLevel::kWarning, "kv.quota_reached",
      {{"quota_bytes", quota_.bytes_max()},
       {"advice", "nothing is put until there is room: compact, defragment, disarm the alarm"}});
  static_cast<void>(
      caller_.ProposeAsMember(fiber, CommandKind::kAlarm, raise.SerializeAsString(), deadline));
}

}  // namespace lockstep::kv
