#include "docs-memory/store/expiry_sweeper.h"

#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/mutants.h"
#include "docs-memory/store/walk.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

using machine::Column;

constexpr limits::Tunable<size_t> kSweepMax{"docs.expiry_batch", 1000, 1, 4};
// Entries that one sweep looks at to find these: some may be of collections that are synced.
constexpr limits::Tunable<size_t> kLookedAtMax{"docs.expiry_scanned_rows", 10'000, 2, 8};

// An older hub rejects bookkeeping on an old version, and would do so at every sweep.
absl::StatusOr<bool> WasExpiryRejected(Fiber& fiber, UnitOfWork& work, const Revision& rev) {
  for (uint64_t ordinal = work.state().sync.rejected; ordinal > 0; --ordinal) {
    ASSIGN_OR_RETURN(const auto row,
                     work.rows().Get(fiber, Column::kHistory, RejectedKey(ordinal)));
    if (!row) break;
    ASSIGN_OR_RETURN(const RejectedChange rejected, DecodeRejected(*row));
    if (!KeepsTimeOfBase(rejected.mutation)) break;
    if (rejected.mutation.op == MutationOp::kExpire && rev <= rejected.mutation.rev) return true;
  }
  return false;
}

}  // namespace

absl::Status ExpirySweeper::SweepLocal(Fiber& fiber, WriteResult& result) {
  const CatalogRef catalog = work_.catalog();
  RETURN_IF_ERROR(SweepTimes(fiber, *catalog, result));
  return SweepIndexes(fiber, *catalog, false, work_.deletion_ms(), result);
}

absl::Status ExpirySweeper::SweepSynced(Fiber& fiber, int64_t hub_ms, WriteResult& result) {
  // Planted bug M282: what is synced is the hub's business.
  if (mutant::Enabled(mutant::kM282EndedStaysInSync)) return absl::OkStatus();
  const CatalogRef catalog = work_.catalog();
  return SweepIndexes(fiber, *catalog, true, hub_ms, result);
}

// Documents that were written with a time of their own: all of a store are in one order
// (ExpiryKey).
absl::Status ExpirySweeper::SweepTimes(Fiber& fiber, const Catalog& catalog, WriteResult& result) {
  std::vector<std::pair<uint32_t, std::string>> ended;
  const std::string from = position_ && !position_->empty() ? *position_ : BigEndian32(0);
  const std::string end = ExpiryKey(work_.deletion_ms() + 1, 0, "");
  const auto iterator = work_.rows().NewIterator(Column::kIndex);
  size_t looked_at = 0;
  std::string next;
  for (iterator->Seek(fiber, from); iterator->Valid() && iterator->key() < end;
       iterator->Next(fiber)) {
    if (ended.size() == kSweepMax() || ++looked_at > kLookedAtMax()) {
      next = iterator->key();
      break;
    }
    const std::string_view rest = iterator->key().substr(12);  // behind prefix and time
    const auto collection = static_cast<uint32_t>(FromBigEndian(rest.substr(0, 4)));
    const CollectionInfo* const info = catalog.Find(collection);
    if (info != nullptr && !work_.state().sync.Covers(info->name))
      ended.emplace_back(collection, rest.substr(4));
  }
  RETURN_IF_ERROR(iterator->status());
  for (const auto& [collection, id] : ended)
    RETURN_IF_ERROR(Expire(fiber, collection, id, work_.deletion_ms(), result));
  if (position_ != nullptr) *position_ = std::move(next);
  return absl::OkStatus();
}

absl::Status ExpirySweeper::SweepIndexes(Fiber& fiber, const Catalog& catalog, bool synced,
                                         int64_t now_ms, WriteResult& result) {
  for (const auto& [name, info] : catalog.collections) {
    if (work_.state().sync.Covers(name) != synced) continue;
    for (const IndexDefinition& index : info->indexes) {
      if (index.state != IndexState::kReady || !index.options.expire_after_seconds) continue;
      RETURN_IF_ERROR(SweepIndex(fiber, *info, index, now_ms, result));
    }
  }
  return absl::OkStatus();
}

absl::Status ExpirySweeper::SweepIndex(Fiber& fiber, const CollectionInfo& info,
                                       const IndexDefinition& index, int64_t now_ms,
                                       WriteResult& result) {
  int64_t after_ms = 0;
  int64_t latest_ms = 0;
  if (__builtin_mul_overflow(*index.options.expire_after_seconds, int64_t{1000}, &after_ms) ||
      __builtin_sub_overflow(now_ms, after_ms, &latest_ms)) {
    return absl::OkStatus();  // nothing is that old
  }
  const Document due{{index.fields[0].field, Document{{"$lte", Value::Date(latest_ms)}}}};
  // The index may hold a part of the documents only. It answers if exactly that part is asked for.
  const Document bounds{{"$and", Value::Array({Value(due), Value(index.options.only)})}};
  ASSIGN_OR_RETURN(const Filter filter, Filter::Parse(bounds.view()));
  const SortSpec unsorted;
  const std::vector<IndexDefinition> only{index};
  ASSIGN_OR_RETURN(Plan plan, MakePlan({filter, unsorted, only, index.options.name, false}));
  // A walk passes over what has ended by its clock; by this one, nothing has.
  constexpr int64_t kBeginningOfTime = std::numeric_limits<int64_t>::min();
  Walk walk(work_.rows(), info, filter, std::move(plan), kBeginningOfTime);
  std::vector<std::string> ids;
  while (ids.size() + result.deleted < kSweepMax()) {
    ASSIGN_OR_RETURN(auto found, walk.Next(fiber));
    if (!found) break;
    ids.push_back(std::move(found->id));
  }
  for (const std::string& id : ids) RETURN_IF_ERROR(Expire(fiber, info.id, id, now_ms, result));
  return absl::OkStatus();
}

// Deletes the document, unless it is not there any more or its end was put off.
absl::Status ExpirySweeper::Expire(Fiber& fiber, uint32_t collection, std::string_view id,
                                   int64_t now_ms, WriteResult& result) {
  const CollectionInfo* const info = work_.catalog()->Find(collection);
  if (info == nullptr) return absl::OkStatus();
  ASSIGN_OR_RETURN(const auto row,
                   work_.rows().Get(fiber, Column::kPrimary, DocumentKey(collection, id)));
  if (!row) return absl::OkStatus();
  ASSIGN_OR_RETURN(const Record record, DecodeRecord(*row));
  const int64_t expiry = record.meta.deleted ? 0 : ExpiryOf(*info, record);
  if (expiry == 0 || now_ms < expiry) return absl::OkStatus();
  Mutation expire;
  expire.op = MutationOp::kExpire;
  expire.collection = collection;
  expire.base = record.meta.rev;
  if (work_.state().sync.Covers(info->name)) {
    const Revision rev = ExpiryRevision(expire.base);
    ASSIGN_OR_RETURN(const bool was_rejected, WasExpiryRejected(fiber, work_, rev));
    if (!rev.none() && !was_rejected) expire.resolves = {rev};  // see DocumentRevisionOf
  }
  expire.id = Value(*FindField(record.document, "_id"));
  RETURN_IF_ERROR(work_.Apply(fiber, std::move(expire), result));
  ++result.deleted;
  return absl::OkStatus();
}

}  // namespace lockstep::docs
