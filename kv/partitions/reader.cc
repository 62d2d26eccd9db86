#include "kv/partitions/reader.h"

#include <algorithm>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "kv/partitions/mutants.h"
#include "kv/partitions/proto/partition.pb.h"
#include "kv/partitions/request_checks.h"

namespace lockstep::ranges {
namespace {

// A lock is gone from memory a moment before it is gone from what readers see.
constexpr Duration kVisibilityPause = Milliseconds(1);

void CheckPage(const v1::RangeRead& asked, Stamp stamp, const v1::RangeRows& page) {
  CHECK(asked.limit() == 0 || std::cmp_less_equal(page.rows_size(), asked.limit()));
  const Span rest = page.has_rest() ? Span::Of(page.rest()) : Span::None();
  Span ahead = Span::Of(asked.range());
  for (const v1::Row& row : page.rows()) {
    CHECK(ahead.Contains(row.key()) && !rest.Contains(row.key())) << "a row is out of order";
    CHECK_LE(row.stamp(), stamp);
    ahead = asked.reverse() ? Span{ahead.begin, row.key()} : Span{row.key() + '\0', ahead.end};
  }
}

}  // namespace

// One request.
class Reader::Run final {
 public:
  Run(Reader& reader, const PartitionMap& map, size_t bytes_max, MonoTime deadline)
      : reader_(reader),
        partitions_(reader.partitions_),
        map_(map),
        bytes_max_(bytes_max),
        deadline_(deadline) {}

  absl::Status Read(Fiber& fiber, const v1::ReadRequest& request, size_t page_bytes,
                    v1::ReadResponse& response) {
    RETURN_IF_ERROR(SortKeys(request));
    stamp_ = request.read_stamp();
    if (stamp_ != 0) {
      RETURN_IF_ERROR(partitions_.CheckIsOfHistory(fiber, stamp_, "the read stamp", deadline_));
    } else if (by_partition_.size() == 1 && request.ranges().empty()) {
      ASSIGN_OR_RETURN(const bool is_read, ReadNewest(fiber, response));
      if (is_read) return absl::OkStatus();
    }
    if (stamp_ == 0) {
      ASSIGN_OR_RETURN(stamp_, partitions_.Draw(fiber, deadline_));
    }
    response.set_read_stamp(stamp_);
    RETURN_IF_ERROR(ReadKeys(fiber, response));
    for (const v1::RangeRead& range : request.ranges()) {
      v1::RangeRows& page = *response.add_ranges();
      const size_t wanted = range.page_bytes() == 0 ? page_bytes : range.page_bytes();
      // A page that is cut at twice the room overflows it, however its rows are counted.
      RETURN_IF_ERROR(
          ReadRange(fiber, range, std::min({wanted, page_bytes, 2 * bytes_max_}), page));
      if (bytes_ > bytes_max_) return Overflow();
      if (base::AreCostlyChecksOn()) CheckPage(range, stamp_, page);
      const auto rest = page.has_rest() ? std::optional(Span::Of(page.rest())) : std::nullopt;
      reader_.holds_.NotePage(stamp_, Span::Of(range.range()), rest, partitions_.Estimate());
    }
    return absl::OkStatus();
  }

  bool is_map_stale() const { return is_map_stale_; }
  bool has_overflowed() const { return has_overflowed_; }

 private:
  absl::Status Overflow() {
    has_overflowed_ = true;
    return absl::ResourceExhaustedError("the answer exceeds its room");
  }

  absl::Status SortKeys(const v1::ReadRequest& request) {
    for (const std::string& key :
         std::set<std::string>(request.keys().begin(), request.keys().end())) {
      ASSIGN_OR_RETURN(const Partition* const partition, map_.Find(key));
      if (by_partition_.empty() || by_partition_.back().first != partition) {
        by_partition_.emplace_back(partition, internal::Query());
      }
      by_partition_.back().second.mutable_read()->add_keys(key);
    }
    return absl::OkStatus();
  }

  // Keys of one partition need no clock. False: one is locked. Waiting for all locks could take for
  // ever on a busy key, so the caller draws a stamp.
  absl::StatusOr<bool> ReadNewest(Fiber& fiber, v1::ReadResponse& response) {
    auto& [partition, query] = by_partition_.front();
    const Stamp known = partitions_.known();
    query.mutable_read()->set_stamp(kNewest);
    query.mutable_read()->set_bytes_max(bytes_max_);
    ASSIGN_OR_RETURN(internal::Answer answer,
                     partitions_.Read(fiber, *partition, query, kNewest, deadline_));
    if (answer.result().code() == internal::Result::TOO_LARGE) return Overflow();
    if (answer.result().code() != internal::Result::DONE) return false;
    const Stamp stamp = std::max(known, answer.result().stamp());
    // The client may commit with this stamp.
    if (partitions_.history().MayBeLost(stamp)) return false;
    response.set_read_stamp(stamp);
    response.mutable_rows()->Swap(answer.mutable_result()->mutable_rows());
    return true;
  }

  absl::Status ReadKeys(Fiber& fiber, v1::ReadResponse& response) {
    std::vector<absl::StatusOr<internal::Answer>> answers(by_partition_.size());
    InParallel(fiber, answers.size(), [&](Fiber& own, size_t i) {
      auto& [partition, query] = by_partition_[i];
      query.mutable_read()->set_stamp(stamp_);
      query.mutable_read()->set_bytes_max(bytes_max_ / answers.size());
      answers[i] = partitions_.Read(own, *partition, query, stamp_, deadline_);
    });
    for (size_t i = 0; i < answers.size(); ++i) {
      ASSIGN_OR_RETURN(internal::Answer answer, std::move(answers[i]));
      if (answer.result().code() != internal::Result::DONE) {
        auto& [partition, query] = by_partition_[i];
        query.mutable_read()->set_bytes_max(bytes_max_ - bytes_);
        ASSIGN_OR_RETURN(answer, ReadUnlocked(fiber, *partition, query));
      }
      Move(*answer.mutable_result()->mutable_rows(), *response.mutable_rows());
      if (bytes_ > bytes_max_) return Overflow();
    }
    return absl::OkStatus();
  }

  absl::Status ReadRange(Fiber& fiber, const v1::RangeRead& range, size_t page_bytes,
                         v1::RangeRows& out) {
    const Span whole = Span::Of(range.range());
    std::vector<std::pair<const Partition*, Span>> pieces = map_.Cut(whole);
    if (range.reverse()) std::reverse(pieces.begin(), pieces.end());
    const auto leave = [&](const Span& piece) {
      const Span rest =
          range.reverse() ? Span{whole.begin, piece.end} : Span{piece.begin, whole.end};
      rest.CopyTo(*out.mutable_rest());
      return absl::OkStatus();
    };
    const size_t bytes_end = bytes_ + page_bytes;
    for (const auto& [partition, piece] : pieces) {
      const auto rows = static_cast<uint64_t>(out.rows_size());
      if (bytes_ >= bytes_end || (range.limit() != 0 && rows >= range.limit())) return leave(piece);
      internal::Query query;
      internal::Query::Read& read = *query.mutable_read();
      piece.CopyTo(*read.mutable_range()->mutable_range());
      read.mutable_range()->set_reverse(range.reverse());
      read.mutable_range()->set_limit(range.limit() == 0 ? 0 : range.limit() - rows);
      read.set_bytes_max(bytes_end - bytes_);
      ASSIGN_OR_RETURN(internal::Answer answer, ReadUnlocked(fiber, *partition, query));
      Move(*answer.mutable_result()->mutable_rows(), *out.mutable_rows());
      if (answer.has_rest()) return leave(Span::Of(answer.rest()));
    }
    return absl::OkStatus();
  }

  absl::StatusOr<internal::Answer> ReadUnlocked(Fiber& fiber, const Partition& partition,
                                                internal::Query& query) {
    query.mutable_read()->set_stamp(stamp_);
    for (std::string awaited;;) {
      ASSIGN_OR_RETURN(internal::Answer answer,
                       partitions_.Read(fiber, partition, query, stamp_, deadline_));
      const internal::Result& result = answer.result();
      if (result.code() == internal::Result::DONE) return answer;
      if (result.code() != internal::Result::LOCKED) return Refusal(partition, result);
      Settler& settler = reader_.settler_;
      if (mutant::Enabled(mutant::kM449FollowerJudgesLock) &&
          !settler.HasAllVotes(fiber, partition, result.other())) {
        query.mutable_read()->set_stamp(
            std::min(query.read().stamp() - 1, StampOfId(result.other())));
        continue;
      }
      if (std::exchange(awaited, result.other()) == result.other())
        fiber.SleepFor(kVisibilityPause);
      if (settler.AwaitUnlocked(fiber, partition, result.other(), "", deadline_)) continue;
      return Unavailable(absl::StrCat(
          "the key ", Shown(result.key()), " in ", partition.Name(),
          " is locked by a transaction that cannot be decided now, because one of its partitions "
          "has no leader: see lockstep admin cluster status"));
    }
  }

  absl::Status Refusal(const Partition& partition, const internal::Result& result) {
    is_map_stale_ = result.code() == internal::Result::MOVED;
    if (is_map_stale_) return StillMoving(partition);
    if (result.code() == internal::Result::TOO_LARGE) return Overflow();
    if (result.code() != internal::Result::TOO_OLD) return Misrouted(partition);
    return absl::OutOfRangeError(absl::StrCat("the read stamp ", stamp_, " is older than what ",
                                              partition.Name(), " keeps, which begins at ",
                                              result.stamp(), ": begin anew"));
  }

  void Move(google::protobuf::RepeatedPtrField<v1::Row>& from,
            google::protobuf::RepeatedPtrField<v1::Row>& to) {
    for (const v1::Row& row : from) bytes_ += row.ByteSizeLong();
    if (to.empty()) return to.Swap(&from);
    for (v1::Row& row : from) to.Add(std::move(row));
  }

  Reader& reader_;
  Partitions& partitions_;
  const PartitionMap& map_;
  const size_t bytes_max_;
  const MonoTime deadline_;
  std::vector<std::pair<const Partition*, internal::Query>> by_partition_;  // in key order
  Stamp stamp_ = 0;
  bool is_map_stale_ = false;
  bool has_overflowed_ = false;
  size_t bytes_ = 0;  // of the answer so far
};

absl::Status Reader::Read(Fiber& fiber, const v1::ReadRequest& request, size_t page_bytes,
                          MonoTime deadline, v1::ReadResponse& response) {
  ASSIGN_OR_RETURN(const bool fits,
                   ReadWithin(fiber, request, page_bytes, kReadBytesMax, deadline, response));
  if (fits) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat("the answer would have more than ", kReadBytesMax,
                                                 " bytes: read fewer keys or ranges at a time"));
}

absl::StatusOr<bool> Reader::ReadWithin(Fiber& fiber, const v1::ReadRequest& request,
                                        size_t page_bytes, size_t bytes_max, MonoTime deadline,
                                        v1::ReadResponse& response) {
  RETURN_IF_ERROR(CheckRead(request));
  RETURN_IF_ERROR(partitions_.Map(fiber, deadline).status());
  for (const MonoTime begun = fiber.now();; response.Clear()) {
    const std::shared_ptr<const PartitionMap> map = partitions_.router().map();
    Run run(*this, *map, bytes_max, deadline);
    absl::Status status = run.Read(fiber, request, page_bytes, response);
    if (run.has_overflowed()) {
      v1::ReadResponse().Swap(&response);  // Clear() would keep the memory.
      return false;
    }
    if (run.is_map_stale() && partitions_.router().AwaitChange(fiber, begun, deadline)) continue;
    ++counts_.reads;
    RETURN_IF_ERROR(status);
    return true;
  }
}

}  // namespace lockstep::ranges
