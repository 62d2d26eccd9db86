#include "kv/state/mvcc/revision_times.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>

#include "framework/base/status_macros.h"
#include "kv/proto/revisions.pb.h"
#include "kv/state/command.h"
#include "kv/state/mvcc/head.h"
#include "kv/state/mvcc/key_codec.h"
#include "kv/state/mvcc/record.h"
#include "kv/state/mvcc/scan_pacer.h"

namespace lockstep::kv {
namespace {

constexpr Refusal kTooManyRevisions{GrpcCode::kInvalidArgument,
                                    "too many revisions: ask for at most 128 at a time"};

struct TimedRevision final {
  int64_t revision = 0;
  int64_t time_ms = 0;
};

// Borrows the view.
class TimeSearch final {
 public:
  TimeSearch(const machine::StoreView& view, const Head& head)
      : rows_(view.NewIterator(machine::Column::kIndex)), head_(head) {}

  // The first stored change from that revision on. Zeros if there is none.
  absl::StatusOr<TimedRevision> FirstFrom(Fiber& fiber, int64_t revision) {
    rows_->Seek(fiber, RevisionKey({std::max<int64_t>(revision, 0), 0}));
    RETURN_IF_ERROR(rows_->status());
    if (!rows_->Valid() || rows_->key() >= kRevisionsEnd) return TimedRevision();
    ASSIGN_OR_RETURN(const Revision at, DecodeRevisionKey(rows_->key()));
    ASSIGN_OR_RETURN(const Change change, DecodeChange(rows_->value(), at));
    const TimedRevision found{at.main, change.time_ms};
    pacer_.Pass(fiber, rows_->value().size());
    return found;
  }

  absl::StatusOr<TimedRevision> Earliest(Fiber& fiber) {
    if (head_.time_ms == 0) return TimedRevision();
    return FirstFrom(fiber, std::max(head_.timed_from, head_.compacted));
  }

  // 0: an earlier change than `earliest` may be from that time or later.
  absl::StatusOr<int64_t> LastBefore(Fiber& fiber, TimedRevision earliest, int64_t time_ms) {
    if (head_.revision == kFirstRevision || (head_.time_ms > 0 && head_.time_ms < time_ms))
      return head_.revision;
    if (earliest.revision == 0) return 0;
    if (earliest.time_ms >= time_ms)
      return earliest.revision == kFirstRevision + 1 ? kFirstRevision : 0;
    int64_t before = earliest.revision;
    for (int64_t too_late = head_.revision + 1; too_late - before > 1;) {
      const int64_t middle = before + (too_late - before) / 2;
      ASSIGN_OR_RETURN(const TimedRevision next, FirstFrom(fiber, middle));
      if (next.revision != 0 && next.time_ms < time_ms) {
        before = next.revision;
      } else {
        too_late = middle;
      }
    }
    return before;
  }

 private:
  const std::unique_ptr<machine::Iterator> rows_;
  const Head head_;
  ScanPacer pacer_;
};

}  // namespace

int64_t RevisionTimeOf(const machine::ApplyContext& context) {
  if (context.protocol_version() < kRevisionTimesVersion) return 0;
  const auto since_1970 =
      std::chrono::floor<std::chrono::milliseconds>(Duration(context.time().ns));
  return std::max<int64_t>(since_1970.count(), 0);
}

absl::StatusOr<std::string> QueryTimes(Fiber& fiber, const machine::StoreView& view,
                                       std::string_view body) {
  TimesRequest request;
  if (!request.ParseFromArray(body.data(), static_cast<int>(body.size())))
    return EncodeRefusal(kUnknownCommand);
  if (request.revisions_size() > kTimedRevisionsMax) return EncodeRefusal(kTooManyRevisions);
  ASSIGN_OR_RETURN(const Head head, ReadHead(fiber, view));
  TimeSearch search(view, head);
  TimesResponse response;
  response.mutable_header()->set_revision(head.revision);
  response.set_compacted(std::max<int64_t>(head.compacted, 0));
  for (const int64_t revision : request.revisions()) {
    ASSIGN_OR_RETURN(const TimedRevision found, search.FirstFrom(fiber, revision));
    response.add_times_ms(found.revision == revision ? found.time_ms : 0);
  }
  ASSIGN_OR_RETURN(const TimedRevision earliest, search.Earliest(fiber));
  response.set_earliest_revision(earliest.revision);
  response.set_earliest_ms(earliest.time_ms);
  if (request.before_ms() != 0) {
    ASSIGN_OR_RETURN(const int64_t found, search.LastBefore(fiber, earliest, request.before_ms()));
    response.set_revision_before(found);
  }
  return EncodeResponse(response);
}

}  // namespace lockstep::kv
