#include "kv/partitions/change_feed.h"

#include <algorithm>
#include <span>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/bytes.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "framework/runtime/timeline.h"
#include "kv/partitions/proto/limit_checks.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/request_checks.h"

namespace lockstep::ranges {
namespace {

constexpr Duration kFeedPauseMin = Milliseconds(10);
constexpr Duration kFeedPauseMax = Milliseconds(200);
// A lock is gone from memory a moment before it is gone from what readers see.
constexpr Duration kFeedLockPause = Milliseconds(1);
constexpr size_t kFeedFanOutMax = 16;

// What is left of a window.
struct FeedPosition final {
  Stamp after = 0;
  Stamp until = 0;
  Stamp seen = 0;  // the changes of `rest.begin` up to here have been sent
  Span rest;
};

std::string EncodeResume(const FeedPosition& position) {
  std::string resume;
  for (const Stamp stamp : {position.after, position.until, position.seen})
    resume += base::BigEndian64(static_cast<uint64_t>(stamp));
  return resume + position.rest.begin;
}

absl::StatusOr<FeedPosition> PositionOf(const v1::ChangesRequest& request) {
  const Span range = Span::Of(request.range());
  RETURN_IF_ERROR(CheckSpan(range));
  if (request.until() != 0 && (request.after() == 0 || request.until() < request.after()))
    return absl::InvalidArgumentError("'until' needs an 'after' that is not later than it");
  const std::string& resume = request.resume();
  if (resume.empty()) return FeedPosition{request.after(), request.until(), 0, range};
  constexpr size_t kKeyAt = 3 * sizeof(Stamp);
  if (resume.size() >= kKeyAt && resume.size() <= kKeyAt + kKeyBytesMax + 1) {
    const auto stamp = [&](size_t i) {
      return static_cast<Stamp>(
          base::ReadBigEndian(resume.substr(i * sizeof(Stamp), sizeof(Stamp))));
    };
    FeedPosition position{stamp(0), stamp(1), stamp(2), {resume.substr(kKeyAt), range.end}};
    if (position.after == request.after() && position.after > 0 &&
        position.until >= position.after && range.Contains(position.rest.begin) &&
        (request.until() == 0 || request.until() >= position.until)) {
      return position;
    }
  }
  return absl::InvalidArgumentError(
      "'resume' belongs to another range or window: leave it out to read the window from its "
      "start");
}

}  // namespace

class ChangeFeed::Page final {
 public:
  Page(ChangeFeed& feed, FeedPosition position, size_t bytes_max, MonoTime deadline,
       v1::ChangesResponse& response)
      : feed_(feed),
        at_(std::move(position)),
        bytes_max_(bytes_max),
        deadline_(deadline),
        response_(response) {}

  absl::Status Fill(Fiber& fiber) {
    const Span whole = at_.rest;
    const MonoTime begun = fiber.now();
    absl::Status status = ReadByMap(fiber);
    while (std::exchange(is_map_stale_, false) &&
           feed_.partitions_.router().AwaitChange(fiber, begun, deadline_))
      status = ReadByMap(fiber);
    // Keeping the progress lets a window have more partitions than one call has time for.
    if (!absl::IsUnavailable(status) || at_.rest == whole) RETURN_IF_ERROR(status);
    const bool has_rest = is_full_ || !status.ok();
    response_.set_complete_up_to(has_rest ? at_.after : at_.until);
    if (base::AreCostlyChecksOn()) CheckChanges(whole, has_rest);
    marks::Sometimes(has_rest, {"feed.window_in_pages"});
    if (has_rest) response_.set_resume(EncodeResume(at_));
    feed_.holds_.NotePage(at_.after, whole, has_rest ? std::optional(at_.rest) : std::nullopt,
                          feed_.partitions_.Estimate());
    return absl::OkStatus();
  }

 private:
  using Piece = std::pair<const Partition*, Span>;

  // The fan-out doubles, so quiet partitions take few round trips, and a full page wastes few
  // reads.
  absl::Status ReadByMap(Fiber& fiber) {
    const std::shared_ptr<const PartitionMap> map = feed_.partitions_.router().map();
    const std::vector<Piece> pieces = map->Cut(at_.rest);
    for (size_t done = 0; done < pieces.size() && !is_full_;) {
      const size_t count = std::min({done + 1, kFeedFanOutMax, pieces.size() - done});
      const auto batch = std::span(pieces).subspan(done, count);
      std::vector<absl::StatusOr<internal::Answer>> answers(count);
      InParallel(fiber, count, [&](Fiber& own, size_t i) {
        answers[i] = ReadUnlocked(own, batch[i], bytes_max_ / count);
      });
      for (size_t i = 0; i < count && !is_full_; ++i, ++done) {
        if (batch[i].second.begin != at_.rest.begin) MoveTo(batch[i].second.begin, 0);
        RETURN_IF_ERROR(answers[i].status());
        RETURN_IF_ERROR(Judge(*batch[i].first, answers[i]->result()));
        is_full_ = !Take(*answers[i]);
      }
    }
    return absl::OkStatus();
  }

  absl::StatusOr<internal::Answer> ReadUnlocked(Fiber& fiber, const Piece& piece, size_t bytes) {
    internal::Query query;
    internal::Query::Read& read = *query.mutable_read();
    piece.second.CopyTo(*read.mutable_range()->mutable_range());
    read.set_changes_after(at_.after);
    read.set_stamp(at_.until);
    read.set_seen(piece.second.begin == at_.rest.begin ? at_.seen : 0);
    read.set_bytes_max(bytes);
    for (;; fiber.SleepFor(kFeedLockPause)) {
      ASSIGN_OR_RETURN(internal::Answer answer,
                       feed_.partitions_.Read(fiber, *piece.first, query, at_.until, deadline_));
      marks::Sometimes(answer.result().code() == internal::Result::LOCKED, {"feed.met_lock"});
      if (answer.result().code() != internal::Result::LOCKED ||
          !feed_.settler_.AwaitUnlocked(fiber, *piece.first, answer.result().other(), "",
                                        deadline_)) {
        return answer;
      }
    }
  }

  absl::Status Judge(const Partition& partition, const internal::Result& result) {
    switch (result.code()) {
      case internal::Result::DONE:
        return absl::OkStatus();
      case internal::Result::MOVED:
        is_map_stale_ = true;
        return StillMoving(partition);
      case internal::Result::LOCKED:
        return Unavailable(absl::StrCat("the key ", Shown(result.key()), " in ", partition.Name(),
                                        " is locked by a transaction that cannot be decided now: "
                                        "see lockstep admin cluster status"));
      case internal::Result::TOO_OLD:
        return absl::OutOfRangeError(absl::StrCat(
            "the changes after ", at_.after, " have left the history of ", partition.Name(),
            ", which begins at ", result.stamp(),
            ": start again from a scan, and keep the history with lockstep ranges hold"));
      default:
        return Misrouted(partition);
    }
  }

  // False: the partition has more.
  bool Take(internal::Answer& answer) {
    for (v1::Change& change : *answer.mutable_changes()) {
      if (bytes_ >= bytes_max_) {
        MoveTo(change.key(), change.stamp() - 1);
        return false;
      }
      bytes_ += change.ByteSizeLong();
      *response_.add_changes() = std::move(change);
    }
    if (answer.has_rest()) MoveTo(answer.rest().begin(), answer.seen());
    return !answer.has_rest();
  }

  void CheckChanges(const Span& whole, bool has_rest) const {
    std::pair<std::string, Stamp> last;
    for (const v1::Change& change : response_.changes()) {
      CHECK(whole.Contains(change.key()) && at_.after < change.stamp() &&
            change.stamp() <= at_.until)
          << "a change is outside its window";
      const auto before = std::exchange(last, {change.key(), change.stamp()});
      CHECK(before < last) << "a change is out of order";
      CHECK(!has_rest || last <= std::pair(at_.rest.begin, at_.seen))
          << "a change would be sent again";
    }
  }

  void MoveTo(const std::string& key, Stamp seen) {
    at_.rest.begin = key;
    at_.seen = seen;
  }

  ChangeFeed& feed_;
  FeedPosition at_;
  const size_t bytes_max_;
  const MonoTime deadline_;
  v1::ChangesResponse& response_;
  size_t bytes_ = 0;
  bool is_full_ = false;
  bool is_map_stale_ = false;
};

absl::Status ChangeFeed::Poll(Fiber& fiber, const v1::ChangesRequest& request, MonoTime deadline,
                              v1::ChangesResponse& response) {
  ASSIGN_OR_RETURN(FeedPosition position, PositionOf(request));
  RETURN_IF_ERROR(partitions_.Map(fiber, deadline).status());
  ASSIGN_OR_RETURN(const uint64_t history,
                   partitions_.history().Id(fiber, request.history(), deadline));
  response.set_history(history);
  if (position.after == 0) {
    ASSIGN_OR_RETURN(const Stamp now, partitions_.Draw(fiber, deadline));
    response.set_complete_up_to(now);
    return absl::OkStatus();
  }
  RETURN_IF_ERROR(
      partitions_.CheckIsOfHistory(fiber, position.after, "the 'after' stamp", deadline));
  // BudgetedReads has replaced a 0.
  const size_t bytes = std::min<size_t>(request.page_bytes(), kPageBytesMax);
  if (position.until != 0) {
    RETURN_IF_ERROR(
        partitions_.CheckIsOfHistory(fiber, position.until, "the 'until' stamp", deadline));
    return Page(*this, position, bytes, deadline, response).Fill(fiber);
  }
  const MonoTime wait_end =
      fiber.now() + std::min(Milliseconds(request.wait_ms()), (deadline - fiber.now()) / 2);
  for (Duration pause = kFeedPauseMin;; pause = std::min(2 * pause, kFeedPauseMax)) {
    ASSIGN_OR_RETURN(position.until, partitions_.Draw(fiber, deadline));
    RETURN_IF_ERROR(Page(*this, position, bytes, deadline, response).Fill(fiber));
    if (!response.changes().empty() || !response.resume().empty() || fiber.now() >= wait_end)
      return absl::OkStatus();
    position.after = position.until;
    const runtime::StageTimer waiting(fiber, runtime::Stage::kWait);
    fiber.SleepUntil(std::min(wait_end, fiber.now() + pause));
  }
}

}  // namespace lockstep::ranges
