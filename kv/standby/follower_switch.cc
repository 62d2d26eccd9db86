// The switch and its fence.
#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "kv/standby/follower.h"

namespace lockstep::kv {
namespace {

// etcd sends a watch that starts in the past 1,000 revisions per 100 ms.
constexpr limits::Tunable<int64_t> kConfirmedRevisionsMax{"standby.confirmed_revisions", 2000, 0,
                                                          10};

}  // namespace

absl::Status EtcdFollower::CheckFences(Fiber& fiber) {
  // Each switch has its own alarms, so a late request of an earlier one cannot lift a later fence.
  // It can still raise its own, which is why this is repeated.
  std::vector<uint64_t> cancelled(state().fences().begin(), state().fences().end());
  const uint64_t current = fenced_at_ ? cancelled.back() : 0;
  if (fenced_at_) cancelled.pop_back();
  ASSIGN_OR_RETURN(const etcdserverpb::AlarmResponse raised, etcd_.ListAlarms(fiber));
  absl::Status foreign;
  for (const etcdserverpb::AlarmMember& alarm : raised.alarms()) {
    if (fenced_at_ && alarm.memberid() == current) continue;
    if (!std::ranges::contains(cancelled, alarm.memberid())) {
      if (alarm.alarm() != etcdserverpb::CORRUPT) continue;
      foreign = absl::AlreadyExistsError(
          absl::StrCat("etcd has the alarm CORRUPT for the member id ", alarm.memberid(),
                       ": another standby has taken over, or etcd's members differ"));
    } else {
      RETURN_IF_ERROR(etcd_.SetFence(fiber, alarm.memberid(), /*is_raised=*/false));
      marks::Reach({"standby.fence_lifted"});
      environment_.trace.Emit(runtime::TraceLevel::kWarning, "standby.fence_lifted", {});
    }
  }
  if (fenced_at_ || state().fenced_ms() == 0) return foreign;
  StandbyStep step;
  step.mutable_note()->set_is_fence_lifted(true);
  RETURN_IF_ERROR(group_.Propose(fiber, step));
  return foreign;
}

absl::StatusOr<int64_t> EtcdFollower::ConfirmAfter(Fiber& fiber, int64_t confirmed) {
  ASSIGN_OR_RETURN(const int64_t last, ReadSourceRevision(fiber));
  RETURN_IF_ERROR(AwaitRevision(fiber, last));
  if (last == confirmed) return last;
  ASSIGN_OR_RETURN(RevisionReader reader, OpenReader(fiber, confirmed + 1));
  ASSIGN_OR_RETURN(const bool is_same, HasSameRevisions(fiber, reader, confirmed + 1, last));
  if (is_same) return last;
  // This cancels the switch. Whether the standby must stop, the next hashes say.
  marks::Reach({"standby.second_watch_differs"});
  return absl::UnavailableError(absl::StrCat("etcd: two watches differ between the revisions ",
                                             confirmed + 1, " and ", last));
}

absl::Status EtcdFollower::Switch(Fiber& fiber) {
  // At the compacted revision, both watches might lack the same deletions.
  if (verified_ == 0 || verified_ < state().compacted() ||
      state().revision() - verified_ > kConfirmedRevisionsMax()) {
    has_new_hashes_.Reset();
    wants_hashes_.Set();
    has_new_hashes_.Wait(fiber);
  }
  RETURN_IF_ERROR(CopyUsers(fiber, /*is_final=*/true));
  const auto version_of_users = [this] {
    return std::pair(state().is_auth_enabled(), state().auth_revision());
  };
  const auto users = version_of_users();
  const int64_t verified = verified_;
  ASSIGN_OR_RETURN(const int64_t confirmed, ConfirmAfter(fiber, verified));
  RETURN_IF_ERROR(CheckFences(fiber));

  StandbyStep step;
  const uint64_t fence = environment_.random.Draw("standby.fence") | 1;
  step.set_fence(fence);
  RETURN_IF_ERROR(group_.Propose(fiber, step));
  fenced_at_ = fiber.now();
  memory_.unused_fence = fence;
  group_.set_timeout(kEtcdCallTimeout);
  RETURN_IF_ERROR(etcd_.SetFence(fiber, fence, /*is_raised=*/true));
  ASSIGN_OR_RETURN(const int64_t last, ConfirmAfter(fiber, confirmed));
  ASSIGN_OR_RETURN(const int64_t compacted, etcd_.ReadCompaction(fiber, state().compacted()));
  if (compacted > verified)
    return absl::UnavailableError("etcd: it has compacted during the switch. Try again");
  // A lease's id may have been used again, with another TTL.
  ttls_.clear();
  are_leases_changed_ = true;
  RETURN_IF_ERROR(CopyLeases(fiber));
  RETURN_IF_ERROR(CopyUsers(fiber, /*is_final=*/true));
  if (version_of_users() != users) {
    marks::Reach({"standby.users_changed_in_switch"});
    return absl::UnavailableError(
        "etcd: its users or roles have changed during the switch. A fenced etcd lets anybody "
        "change them, so check them before you try again");
  }
  // Of two standbys that switch at once, at least one sees the other's fence.
  RETURN_IF_ERROR(CheckFences(fiber));
  RETURN_IF_ERROR(etcd_.CheckIsFenced(fiber));
  // Somebody may have lifted the fence for a moment.
  ASSIGN_OR_RETURN(const int64_t still, ReadSourceRevision(fiber));
  if (still != last) return absl::UnavailableError("etcd: it has taken a write despite the fence");
  step.set_promote(last);
  memory_.unused_fence = 0;
  RETURN_IF_ERROR(group_.Propose(fiber, step));
  environment_.trace.Emit(
      runtime::TraceLevel::kInfo, "standby.promoted",
      {{"revision", last}, {"fenced_ms", (fiber.now() - *fenced_at_) / Milliseconds(1)}});
  return absl::OkStatus();
}

}  // namespace lockstep::kv
