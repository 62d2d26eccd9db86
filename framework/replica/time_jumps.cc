#include "framework/replica/time_jumps.h"

#include <algorithm>
#include <string>
#include <utility>

#include "framework/base/bytes.h"
#include "framework/base/status_macros.h"

namespace lockstep::replica {
namespace {

constexpr std::string_view kTimeJumpsKey = "jumps";
constexpr size_t kTimeJumpsBytes = 24;

}  // namespace

absl::Status TimeJumps::Load(Fiber& fiber, const machine::StoreView& view, WallTime applied) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, machine::Column::kSystem, kTimeJumpsKey));
  SettleAt(applied);
  if (!row) return absl::OkStatus();
  if (row->size() != kTimeJumpsBytes) return absl::DataLossError("a malformed row of time jumps");
  const auto field = [&](size_t i) {
    return static_cast<int64_t>(base::ReadBigEndian(std::string_view(*row).substr(8 * i, 8)));
  };
  earlier_ = Duration(field(0));
  latest_ = Duration(field(1));
  final_at_ = {field(2)};
  return absl::OkStatus();
}

void TimeJumps::Save(machine::StoreTransaction& store) const {
  if (latest_ == Duration(0)) return store.Delete(machine::Column::kSystem, kTimeJumpsKey);
  std::string row;
  for (const int64_t field : {earlier_.count(), latest_.count(), final_at_.ns}) {
    base::AppendBigEndian(static_cast<uint64_t>(field), 8, row);
  }
  store.Put(machine::Column::kSystem, kTimeJumpsKey, row);
}

bool TimeJumps::Advance(WallTime time) {
  const WallTime before = std::exchange(time_, time);
  // A new group's first entry has no time.
  if (before == WallTime()) return false;
  const Duration step = time - before;
  // A short pause must not displace a wide jump.
  if (step > std::clamp(latest_, kTimeStepMax, kProvisionalTimeMax)) {
    earlier_ = std::exchange(latest_, step);
    final_at_ = time + std::min(step, kProvisionalTimeMax);
    return true;
  }
  if (latest_ == Duration(0) || (step >= Duration(0) && time < final_at_)) return false;
  const Duration left = earlier_ + latest_ + step;
  SettleAt(time);
  if (step < Duration(0) && left > kTimeStepMax) {
    latest_ = left;
    final_at_ = time + std::min(left, kProvisionalTimeMax);
  }
  return true;
}

void TimeJumps::SettleAt(WallTime time) {
  *this = TimeJumps();
  time_ = time;
}

bool TimeJumps::IsUndoneBy(WallTime clock) const {
  return time_ - clock > kTimeStepMax && settled() - clock <= kTimeStepMax;
}

}  // namespace lockstep::replica
