#include "kv/migration/compaction_copy.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "kv/proto/rpc.pb.h"

namespace lockstep::kv {
namespace {

// The target keeps about so much more history than the source.
constexpr Duration kCheckpointPause = Seconds(2);
constexpr size_t kCheckpointBytes = size_t{1} << 20;

bool SaysCompacted(const absl::Status& status) {
  return absl::IsOutOfRange(status) && absl::StrContains(status.message(), "compacted");
}

// Reads one key at that revision, or with 0 at the newest. Returns the newest.
absl::StatusOr<int64_t> ProbeRevision(Fiber& fiber, SteadyClient& client, int64_t revision) {
  etcdserverpb::RangeRequest request;
  request.set_key(std::string(1, '\0'));
  request.set_count_only(true);
  request.set_revision(revision);
  etcdserverpb::RangeResponse response;
  RETURN_IF_ERROR(client.Call(fiber, kRangeMethod, request, response));
  return response.header().revision();
}

}  // namespace

absl::Status CompactionCopy::NoteCopied(Fiber& fiber, int64_t revision, size_t bytes) {
  bytes_ += bytes;
  if (is_refused_ || (bytes_ < kCheckpointBytes && fiber.now() < due_)) return absl::OkStatus();
  bytes_ = 0;
  due_ = fiber.now() + kCheckpointPause;
  return Update(fiber, revision);
}

absl::Status CompactionCopy::Update(Fiber& fiber, int64_t revision) {
  if (checkpoints_.empty() || checkpoints_.back().source != revision) {
    ASSIGN_OR_RETURN(const int64_t of_target, ProbeRevision(fiber, target_, 0));
    checkpoints_.push_back({revision, of_target});
  }
  // A binary search, because one compaction may pass hours of checkpoints.
  size_t passed = 0;
  for (size_t kept = checkpoints_.size(), probe = 0; passed < kept; probe = (passed + kept) / 2) {
    const absl::Status read = ProbeRevision(fiber, source_, checkpoints_[probe].source).status();
    if (read.ok()) {
      kept = probe;
    } else if (SaysCompacted(read)) {
      passed = probe + 1;
    } else {
      return read;
    }
  }
  if (passed == 0) return absl::OkStatus();
  etcdserverpb::CompactionRequest request;
  request.set_revision(checkpoints_[passed - 1].target);
  etcdserverpb::CompactionResponse response;
  absl::Status compacted = target_.Call(fiber, "/etcdserverpb.KV/Compact", request, response);
  is_refused_ = absl::IsPermissionDenied(compacted) || absl::IsUnimplemented(compacted);
  if (is_refused_) {
    say_(absl::StrCat("warning: ", compacted.message(),
                      ": the import cannot compact it, so do that before it reaches its quota"));
  } else if (!compacted.ok() && !SaysCompacted(compacted)) {
    return compacted;
  }
  checkpoints_.erase(checkpoints_.begin(), checkpoints_.begin() + static_cast<ptrdiff_t>(passed));
  return absl::OkStatus();
}

}  // namespace lockstep::kv
