// Cursor: what documents were.
#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/reader.h"
#include "docs-memory/store/retention.h"
#include "docs-memory/store/store_time.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// In seconds, every time until the year 5138 is less; in milliseconds, every time since 1973 is
// more, and in microseconds more than the second one.
constexpr int64_t kSecondsMax = 100'000'000'000;
constexpr int64_t kMillisecondsMax = 100'000'000'000'000;

absl::Status CheckUnit(int64_t ms, int64_t now_ms) {
  const bool is_known = now_ms >= kSecondsMax && now_ms < kMillisecondsMax;
  const bool is_seconds = is_known && ms > 0 && ms < kSecondsMax;
  if (!is_seconds && !(is_known && ms >= kMillisecondsMax)) return absl::OkStatus();
  return Error(ErrorCode::kQuery, "as_of_ms", std::to_string(ms),
               absl::StrCat("needs milliseconds since 1970",
                            is_seconds ? absl::StrCat(", and looks like seconds: ", ms * 1000)
                                       : absl::StrCat(", and now is ", now_ms)));
}

absl::Status VersionGone(Sequence sequence) {
  return Error(ErrorCode::kHistoryTruncated, "as_of", std::to_string(sequence),
               "that version of a document is not kept any more");
}

// The deletion of an expired document has a revision with the time of the write before it.
int64_t TimeOfRecord(const Meta& meta) {
  return std::max(TimeOfChange(meta.rev, meta.updated_ms), meta.deleted ? meta.updated_ms : 0);
}

// A document whose deletion was trimmed has no row that could show that it existed at `then_ms`.
absl::Status CheckNoDeletionTrimmed(Fiber& fiber, const ReadState& state, uint32_t collection,
                                    int64_t then_ms) {
  ASSIGN_OR_RETURN(const auto deleted_ms,
                   state.view->Get(fiber, Column::kSystem, TrimmedDeletionKey(collection)));
  if (!deleted_ms || static_cast<int64_t>(FromBigEndian(*deleted_ms)) <= then_ms)
    return absl::OkStatus();
  return VersionGone(state.state.history_from - 1);
}

// The last version of a document up to `sequence`, if there is one; where only its mark is left,
// E_HISTORY_TRUNCATED.
absl::StatusOr<std::optional<Sequence>> VersionAt(Fiber& fiber, const ReadState& state,
                                                  uint32_t collection, std::string_view id,
                                                  Sequence sequence) {
  const std::string key = VersionKey(collection, id, sequence + 1);
  const size_t prefix = key.size() - 8;
  const auto iterator = state.view->NewIterator(Column::kHistory);
  const auto is_version = [&] {
    return iterator->Valid() && iterator->key().size() == key.size() &&
           iterator->key().substr(0, prefix) == std::string_view(key).substr(0, prefix);
  };
  iterator->SeekBefore(fiber, key);
  RETURN_IF_ERROR(iterator->status());
  if (is_version()) return std::optional<Sequence>(FromBigEndian(iterator->key().substr(prefix)));
  // Before the oldest that is kept: if that is a mark, there were others before it.
  iterator->Seek(fiber, key);
  RETURN_IF_ERROR(iterator->status());
  if (!is_version()) return std::optional<Sequence>();
  const Sequence oldest = FromBigEndian(iterator->key().substr(prefix));
  ASSIGN_OR_RETURN(const auto row, state.view->Get(fiber, Column::kHistory, OplogKey(oldest)));
  if (!row) return std::optional<Sequence>();
  ASSIGN_OR_RETURN(const Mutation mutation, DecodeOplogRow(*row));
  if (mutation.op == MutationOp::kTrimmed) return VersionGone(sequence);
  return std::optional<Sequence>();
}

// A document as of a sequence, which its current record is newer than.
absl::StatusOr<std::optional<Found>> PastVersion(Fiber& fiber, const ReadState& state,
                                                 uint32_t collection, std::string_view id,
                                                 Sequence sequence) {
  ASSIGN_OR_RETURN(const auto at, VersionAt(fiber, state, collection, id, sequence));
  if (!at) return std::optional<Found>();
  ASSIGN_OR_RETURN(const auto row, state.view->Get(fiber, Column::kHistory, OplogKey(*at)));
  if (!row) return absl::DataLossError(absl::StrCat("documents: sequence ", *at, " has no row"));
  ASSIGN_OR_RETURN(const Mutation mutation, DecodeOplogRow(*row));
  if (mutation.op == MutationOp::kTrimmed) return VersionGone(sequence);
  if (mutation.op != MutationOp::kPut) return std::optional<Found>();
  return std::optional<Found>(
      Found{std::string(id),
            {mutation.rev, *at, mutation.time_ms, mutation.expires_ms, false},
            Document::FromBytes(mutation.document)});
}

// What had its end by then was not there. A state lasts until the next change, or until now; of a
// snapshot it is the moment that has the name.
absl::StatusOr<int64_t> EndOfState(Fiber& fiber, const ReadState& state, Sequence sequence,
                                   bool is_snapshot, int64_t now_ms) {
  const Sequence from = is_snapshot ? sequence : sequence + 1;
  ASSIGN_OR_RETURN(const auto next, NextOwn(fiber, state, from, state.state.sequence + 1));
  return next ? next->time_ms : now_ms;
}

}  // namespace

absl::Status CheckFloor(const ReadState& state, Sequence sequence) {
  if (sequence + 1 >= state.state.history_from) return absl::OkStatus();
  return Error(ErrorCode::kHistoryTruncated, "as_of", std::to_string(sequence),
               absl::StrCat("history begins at ", state.state.history_from - 1));
}

absl::Status Cursor::OpenPast(Fiber& fiber, int64_t now_ms) {
  Sequence sequence = 0;
  int64_t then_ms = 0;
  if (options_.as_of) {
    sequence = *options_.as_of;
    if (sequence > state_->state.sequence) {
      return Error(ErrorCode::kQuery, "as_of", std::to_string(sequence),
                   absl::StrCat("the last change has sequence ", state_->state.sequence));
    }
    ASSIGN_OR_RETURN(then_ms,
                     EndOfState(fiber, *state_, sequence, !options_.snapshot.empty(), now_ms));
  } else {
    then_ms = *options_.as_of_ms;
    RETURN_IF_ERROR(CheckUnit(then_ms, now_ms));
    ASSIGN_OR_RETURN(sequence, SequenceAt(fiber, *state_, then_ms, now_ms));
  }
  RETURN_IF_ERROR(CheckFloor(*state_, sequence));
  // (The time may be one of changes that are not kept any more.)
  const bool may_be_earlier =
      !options_.as_of && sequence > 0 && sequence + 1 == state_->state.history_from;
  if (may_be_earlier) RETURN_IF_ERROR(CheckNoDeletionTrimmed(fiber, *state_, info_->id, then_ms));
  past_ = Document{{"stage", Value("history")}, {"as_of", Value(static_cast<int64_t>(sequence))}};
  in_memory_ = true;
  size_t bytes = 0;
  const std::string prefix = BigEndian32(info_->id);
  const auto iterator = state_->view->NewIterator(Column::kPrimary);
  for (iterator->Seek(fiber, prefix); iterator->Valid(); iterator->Next(fiber)) {
    if (iterator->key().substr(0, 4) != prefix) break;
    const std::string id(iterator->key().substr(4));
    ASSIGN_OR_RETURN(const Record record, DecodeRecord(iterator->value()));
    std::optional<Found> found;
    if (record.meta.sequence > sequence) {
      ASSIGN_OR_RETURN(found, PastVersion(fiber, *state_, info_->id, id, sequence));
      if (may_be_earlier && found &&
          TimeOfChange(found->meta.rev, found->meta.updated_ms) > then_ms)
        return VersionGone(sequence);
    } else if (may_be_earlier && TimeOfRecord(record.meta) > then_ms) {
      return VersionGone(sequence);
    } else if (!record.meta.deleted) {
      found = Found{id, record.meta, Document::FromBytes(std::string(record.document))};
    }
    if (!found) continue;
    const int64_t expiry = ExpiryOf(*info_, Record{found->meta, found->document.view()});
    if (expiry != 0 && expiry <= then_ms && !options_.show_expired) continue;
    ASSIGN_OR_RETURN(const bool matches, filter_.Test(found->document.view(), now_ms));
    if (!matches) continue;
    Keep(*std::move(found), SIZE_MAX, &bytes);
    if (bytes > kSortBytesMax)
      return Error(ErrorCode::kSortMemory, "as_of", "", "the past needs more than 128 MiB");
  }
  std::sort(sorted_.begin(), sorted_.end(),
            [](const auto& a, const auto& b) { return a.first > b.first; });
  RETURN_IF_ERROR(iterator->status());
  return CheckNear();
}

}  // namespace lockstep::docs
