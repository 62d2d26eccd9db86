#include "kv/undo/undo.h"

#include <algorithm>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"
#include "kv/undo/kubernetes_objects.h"

namespace lockstep::undo {
namespace {

constexpr limits::Tunable<size_t> kKeptBytesMax{"undo.kept_bytes", size_t{256} << 20, 1, 4096};
// Of one transaction: etcd's limits, with room.
constexpr limits::Tunable<size_t> kBatchWritesMax{"undo.batch_writes", 100, 1, 4};
constexpr int64_t kBatchBytesMax = int64_t{512} << 10;
// Each costs several calls and a line of the audit log, and more are likely to follow.
constexpr uint64_t kRefusalsMax = 100;
// The operator's clock may be ahead of the cluster's.
constexpr int64_t kClockSlackMs = 5000;

// As the quota counts a put. A deletion takes room too, until it is compacted.
int64_t QuotaBytes(const std::string& key, size_t value_bytes) {
  constexpr size_t kOverheadBytes = 256;
  return static_cast<int64_t>(kOverheadBytes + key.size() + value_bytes);
}

int64_t QuotaBytes(const Write& write) {
  return QuotaBytes(write.key, write.value ? write.value->size() : 0);
}

// etcd's locks and elections name each waiter's key after its lease. A key that came back would
// hold the lock for an owner who has released it, and a deleted one would admit a second owner.
bool IsKeyOfLock(const std::string& key, int64_t lease) {
  return lease != 0 && absl::EndsWith(key, absl::StrCat("/", absl::Hex(lease)));
}

Write WriteOf(ChangedKey key) {
  Write write{.key = std::move(key.key),
              .expected_revision = key.newest.is_deletion ? 0 : key.newest.revision,
              .deleted_at = key.newest.is_deletion ? key.newest.revision : 0};
  if (!key.old) return write;
  write.value = std::move(key.old->value);
  write.lease = key.old->lease_has_ended ? 0 : key.old->lease;
  write.create_revision = key.old->create_revision;
  return write;
}

}  // namespace

absl::Status Undo::ResolveWindow(Fiber& fiber) {
  using enum Moment::Kind;
  ASSIGN_OR_RETURN(const Present present, history_.ReadPresent(fiber));
  // A wrong zone, or seconds since 1970 that pass for a revision, must not mean "now".
  const auto resolve = [&](const Moment& moment, bool is_end) -> absl::StatusOr<int64_t> {
    const char* const flag = is_end ? "--until" : "--since";
    if (moment.kind == kRevision) {
      const int64_t revision = is_end ? moment.value : moment.value - 1;
      if (revision <= present.revision) return revision;
      return absl::InvalidArgumentError(absl::StrCat(flag, " is in the future: the newest is ",
                                                     history_.Describe({present.revision})));
    }
    if (moment.kind == kAgo && moment.value == 0) return present.revision;
    const int64_t time_ms = moment.kind == kTime ? moment.value : present.time_ms - moment.value;
    if (time_ms > present.time_ms + kClockSlackMs) {
      return absl::InvalidArgumentError(
          absl::StrCat(flag, " is in the future: the cluster's time is ",
                       FormatMillis(present.time_ms), ". Check the time zone"));
    }
    return history_.RevisionBefore(fiber,
                                   std::max<int64_t>(time_ms + (is_end ? moment.span_ms : 0), 1));
  };
  ASSIGN_OR_RETURN(const int64_t after, resolve(request_.since, /*is_end=*/false));
  ASSIGN_OR_RETURN(const int64_t until,
                   resolve(request_.until.value_or(Moment{kAgo}), /*is_end=*/true));
  // Revision 1 is the empty store, and stamp 0 would mean the present.
  plan_.window = {std::clamp<int64_t>(after, 1, present.revision),
                  std::min(until, present.revision)};
  if (plan_.window.until >= plan_.window.after) return absl::OkStatus();
  return absl::InvalidArgumentError("--until is before --since");
}

Action Undo::Decide(const ChangedKey& key) const {
  const bool exists = !key.newest.is_deletion;
  if (!key.old && !exists) return request_.until ? Action::kGone : Action::kAmbiguous;
  const int64_t old_lease = key.old ? key.old->lease : 0;
  const bool has_ended = key.old && key.old->lease_has_ended;
  if (key.has_old_value && key.lease == (has_ended ? 0 : old_lease)) return Action::kUnchanged;
  if (IsKeyOfLock(key.key, old_lease) || IsKeyOfLock(key.key, key.lease)) return Action::kLock;
  if (key.newest.revision > plan_.window.until) return Action::kKeepLater;
  if (!request_.until && exists) return Action::kKeepOpen;
  // The old value may be a password that was changed on purpose. The deleted one may be a part of
  // the mistake: Kubernetes marks an object before it deletes it.
  if (!request_.until && !key.earlier.empty()) return Action::kAmbiguous;
  if (!request_.ignores_leases) {
    if (key.lease != 0 && key.lease != old_lease) return Action::kLeaseHeld;
    if (has_ended) return Action::kLeaseEnded;
  }
  if (!key.old) return Action::kDelete;
  // The deletion would go on, and that of a namespace would take all that has just come back.
  if (request_.span != Span::OfKey(key.key) && IsMarkedForDeletion(key.old->value))
    return Action::kMarked;
  return exists ? Action::kRevert : Action::kRestore;
}

absl::Status Undo::CheckNotStopped() const {
  return stop_.is_set() ? absl::CancelledError("interrupted") : absl::OkStatus();
}

absl::Status Undo::MakePlan(Fiber& fiber, bool will_apply, const OnPlanned& on_planned) {
  RETURN_IF_ERROR(ResolveWindow(fiber));
  return history_.Scan(fiber, request_.span, plan_.window, [&](ChangedKey key) {
    const Action action = Decide(key);
    ++plan_.counts[action];
    on_planned(key, action);
    if (!Writes(action)) return CheckNotStopped();
    const int64_t bytes = QuotaBytes(key.key, key.old ? key.old->value.size() : 0);
    plan_.bytes += bytes;
    if (key.old && key.old->lease != 0 && !key.old->lease_has_ended) ++plan_.leased;
    if (plan_.exceeds_memory) return CheckNotStopped();
    plan_.exceeds_memory = static_cast<size_t>(plan_.bytes) > kKeptBytesMax();
    if (plan_.exceeds_memory) {
      unkept_from_ = std::move(key.key);
    } else if (will_apply) {
      kept_.push_back(WriteOf(std::move(key)));
    }
    return CheckNotStopped();
  });
}

absl::Status Undo::CheckRoom(Fiber& fiber) {
  const int64_t needed = plan_.bytes - sent_bytes_;
  if (needed <= 0) return absl::OkStatus();
  ASSIGN_OR_RETURN(const std::optional<int64_t> room, history_.ReadRoom(fiber));
  // A tenth stays for the other clients, and the next look comes before half of that is used.
  next_room_check_ = room ? sent_bytes_ + *room / 20 : INT64_MAX;
  if (!room || needed <= *room - *room / 10) return absl::OkStatus();
  marks::Reach({"undo.quota_spared"});
  return absl::ResourceExhaustedError(
      absl::StrCat("the writes need up to ", needed, " bytes, and ", *room,
                   " are left of the quota, whose alarm would stop all clients' writes. Raise the "
                   "quota (--quota-backend-bytes, or the setting "
                   "keyspaces/NAME/quota-bytes), or undo fewer keys. Do not compact: the undo "
                   "needs the history"));
}

absl::Status Undo::Apply(Fiber& fiber, const OnLeftOut& on_left_out) {
  RETURN_IF_ERROR(CheckRoom(fiber));
  // Deletions come first, and make room in a user's quota. Then an owner precedes the keys that
  // depend on it: Kubernetes' garbage collector deletes an object whose owner is missing.
  std::ranges::stable_sort(
      kept_, {}, [](const Write& write) { return write.value ? write.create_revision : -1; });
  for (Write& write : kept_) RETURN_IF_ERROR(Add(fiber, std::move(write), on_left_out));
  kept_ = {};
  RETURN_IF_ERROR(Flush(fiber, on_left_out));
  return plan_.exceeds_memory ? ApplyUnkept(fiber, on_left_out) : absl::OkStatus();
}

absl::Status Undo::ApplyUnkept(Fiber& fiber, const OnLeftOut& on_left_out) {
  marks::Reach({"undo.rest_read_again"});
  // A write can fail with OUT_OF_RANGE too. Its key is then in no batch.
  absl::Status added;
  const auto add = [&](ChangedKey key) {
    unkept_from_ = key.key + '\0';
    added =
        Writes(Decide(key)) ? Add(fiber, WriteOf(std::move(key)), on_left_out) : CheckNotStopped();
    return added;
  };
  absl::Status scanned = history_.Scan(fiber, {unkept_from_, request_.span.end}, plan_.window, add);
  RETURN_IF_ERROR(added);
  if (!scanned.ok() && !absl::IsOutOfRange(scanned)) return scanned;
  // Also after a compaction, because these values exist nowhere else.
  RETURN_IF_ERROR(Flush(fiber, on_left_out));
  if (scanned.ok()) return scanned;
  return absl::OutOfRangeError(absl::StrCat("the keys from ", ranges::Shown(unkept_from_),
                                            " on are not undone: ", scanned.message()));
}

absl::Status Undo::Add(Fiber& fiber, Write write, const OnLeftOut& on_left_out) {
  if (batch_.size() == kBatchWritesMax() || batch_bytes_ + QuotaBytes(write) > kBatchBytesMax)
    RETURN_IF_ERROR(Flush(fiber, on_left_out));
  batch_bytes_ += QuotaBytes(write);
  batch_.push_back(std::move(write));
  return absl::OkStatus();
}

absl::Status Undo::Flush(Fiber& fiber, const OnLeftOut& on_left_out) {
  if (batch_.empty()) return absl::OkStatus();
  if (sent_bytes_ > next_room_check_) RETURN_IF_ERROR(CheckRoom(fiber));
  RETURN_IF_ERROR(Send(fiber, batch_, on_left_out));
  batch_.clear();
  sent_bytes_ += std::exchange(batch_bytes_, 0);
  return absl::OkStatus();
}

absl::Status Undo::Send(Fiber& fiber, std::span<Write> writes, const OnLeftOut& on_left_out) {
  while (!writes.empty()) {
    RETURN_IF_ERROR(CheckNotStopped());
    const absl::StatusOr<bool> applied = history_.Apply(fiber, writes);
    if (applied.value_or(false)) break;
    if (applied.ok()) {
      ASSIGN_OR_RETURN(writes, DropSettled(fiber, writes, on_left_out));
      continue;
    }
    const absl::Status& refusal = applied.status();
    if (!absl::IsNotFound(refusal) && !absl::IsPermissionDenied(refusal) &&
        !absl::IsInvalidArgument(refusal))
      return refusal;
    if (writes.size() == 1) return NoteRefusal(fiber, writes.front(), refusal, on_left_out);
    // One key can fail a whole transaction, so halves are tried until it stands alone.
    RETURN_IF_ERROR(Send(fiber, writes.first(writes.size() / 2), on_left_out));
    writes = writes.subspan(writes.size() / 2);
  }
  outcome_.written += writes.size();
  return absl::OkStatus();
}

// Returns the writes whose keys are still at their expected revisions.
absl::StatusOr<std::span<Write>> Undo::DropSettled(Fiber& fiber, std::span<Write> writes,
                                                   const OnLeftOut& on_left_out) {
  ASSIGN_OR_RETURN(const std::vector<WriteState> states, history_.Check(fiber, writes));
  CHECK_EQ(states.size(), writes.size());
  size_t pending = 0;
  for (size_t i = 0; i < writes.size(); ++i) {
    if (states[i] == WriteState::kPending) {
      std::swap(writes[pending++], writes[i]);
    } else if (states[i] == WriteState::kDone) {
      ++outcome_.written;
    } else {
      marks::Reach({"undo.concurrent_edit_kept"});
      ++outcome_.changed_meanwhile;
      on_left_out(writes[i].key, "it has just been changed");
    }
  }
  return writes.first(pending);
}

absl::Status Undo::NoteRefusal(Fiber& fiber, Write& write, const absl::Status& refusal,
                               const OnLeftOut& on_left_out) {
  if (absl::IsNotFound(refusal) && write.lease != 0) {
    marks::Reach({"undo.lease_ended_meanwhile"});
    write.lease = 0;
    if (request_.ignores_leases) return Send(fiber, {&write, 1}, on_left_out);
    ++outcome_.leases_ended;
    on_left_out(write.key, "its lease has just expired");
    return absl::OkStatus();
  }
  const bool is_too_large = absl::StrContains(refusal.message(), "too large");
  on_left_out(write.key,
              absl::StrCat(refusal.message(), is_too_large ? "; raise --max-request-bytes" : ""));
  if (++outcome_.refused < kRefusalsMax) return absl::OkStatus();
  return {refusal.code(), absl::StrCat(kRefusalsMax, " keys were refused: ", refusal.message())};
}

}  // namespace lockstep::undo
