#include "docs-memory/store/retention.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/store/derived_rows.h"
#include "docs-memory/store/mutants.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// Rows of the oplog that one Trim looks at, for each collection.
constexpr Sequence kTrimMax = 1000;
// How many versions a document may have more than wanted.
constexpr limits::Tunable<size_t> kVersionsSlack{"docs.spare_versions", 8, 0, 2};

int64_t HistoryOf(const CollectionInfo& info, const StoreOptions& options) {
  return info.policy.history_ms.value_or(options.history_ms);
}

// All but the newest `keep` versions of the document go.
Mutation TrimTo(size_t keep, uint32_t collection, const Value& id) {
  Mutation trim;
  trim.op = MutationOp::kTrimVersions;
  trim.collection = collection;
  trim.id = id;
  trim.document = Document{{"keep", Value(static_cast<int64_t>(keep))}}.bytes();
  return trim;
}

Mutation OfSnapshot(MutationOp op, const std::string& name) {
  Mutation mutation;
  mutation.op = op;
  mutation.document = Document{{"name", Value(name)}}.bytes();
  return mutation;
}

}  // namespace

absl::Status TrimVersions(Fiber& fiber, UnitOfWork& work, const Mutation& changed) {
  const CollectionInfo* const info = work.catalog()->Find(changed.collection);
  const auto wanted =
      static_cast<size_t>(info->policy.versions_max.value_or(work.options().versions_max));
  if (wanted == 0 || changed.op != MutationOp::kPut || changed.base.none()) return absl::OkStatus();
  const std::string prefix = VersionPrefix(changed.collection) + KeyOf(changed.id);
  const auto iterator = work.rows().NewIterator(Column::kHistory);
  const Sequence kept_from = work.catalog()->KeptFrom();
  size_t versions = 0;
  size_t after_snapshot = 0;  // versions that are later than the oldest snapshot
  for (iterator->Seek(fiber, prefix); iterator->Valid(); iterator->Next(fiber), ++versions) {
    if (iterator->key().substr(0, prefix.size()) != prefix) break;
    if (FromBigEndian(iterator->key().substr(prefix.size())) >= kept_from) ++after_snapshot;
  }
  RETURN_IF_ERROR(iterator->status());
  // (The snapshot shows the version before those.)
  const size_t keep = std::max(wanted, after_snapshot + 1);
  if (versions <= keep + kVersionsSlack()) return absl::OkStatus();
  return work.Apply(fiber, TrimTo(keep, changed.collection, changed.id));
}

absl::Status Retention::TakeSnapshot(Fiber& fiber, const Operation& operation,
                                     WriteResult& result) {
  RETURN_IF_ERROR(CheckSnapshotName(operation.index));
  if (work_.catalog()->snapshots.contains(operation.index))
    return Error(ErrorCode::kSnapshot, "", operation.index, "there is one of this name");
  return work_.Apply(fiber, OfSnapshot(MutationOp::kSnapshot, operation.index), result);
}

absl::Status Retention::DropSnapshot(Fiber& fiber, const Operation& operation,
                                     WriteResult& result) {
  RETURN_IF_ERROR(CheckSnapshotName(operation.index));
  if (!work_.catalog()->snapshots.contains(operation.index))
    return Error(ErrorCode::kSnapshot, "", operation.index, "there is none of this name");
  return work_.Apply(fiber, OfSnapshot(MutationOp::kDropSnapshot, operation.index), result);
}

// The oplog reaches back as far as the collection wants that keeps its history for longest. Others
// lose their old versions one document at a time.
absl::Status Retention::Trim(Fiber& fiber, WriteResult& result) {
  const CatalogRef catalog = work_.catalog();
  int64_t longest = work_.options().history_ms;
  for (const auto& [name, info] : catalog->collections)
    longest = std::max(longest, HistoryOf(*info, work_.options()));
  RETURN_IF_ERROR(TrimOplog(fiber, work_.deletion_ms() - longest, result));
  for (const auto& [name, info] : catalog->collections) {
    const int64_t history = HistoryOf(*info, work_.options());
    if (history == longest) continue;
    // Planted bug M195: versions go however young they are.
    const bool hurries = mutant::Enabled(mutant::kM195YoungVersionsGo);
    const int64_t until_ms = work_.deletion_ms() - (hurries ? 0 : history);
    RETURN_IF_ERROR(TrimCollection(fiber, info->id, until_ms, result));
  }
  return absl::OkStatus();
}

absl::Status Retention::TrimOplog(Fiber& fiber, int64_t until_ms, WriteResult& result) {
  const StoreState& state = work_.state();
  const Sequence needed = progress_.try_emplace(kOplogKeptFrom, UINT64_MAX).first->second;
  const Sequence end = std::min(
      {state.sequence, state.history_from + kTrimMax, needed, work_.catalog()->KeptFrom()});
  Sequence before = state.history_from;
  for (; before < end; ++before) {
    ASSIGN_OR_RETURN(const auto row, work_.rows().Get(fiber, Column::kHistory, OplogKey(before)));
    if (!row) continue;
    ASSIGN_OR_RETURN(const Mutation mutation, DecodeOplogRow(*row));
    if (mutation.time_ms > until_ms) break;
  }
  if (before == state.history_from) return absl::OkStatus();
  Mutation trim;
  trim.op = MutationOp::kTrim;
  trim.document = Document{{"before", Value(static_cast<int64_t>(before))}}.bytes();
  return work_.Apply(fiber, std::move(trim), result);
}

absl::Status Retention::TrimCollection(Fiber& fiber, uint32_t collection, int64_t until_ms,
                                       WriteResult& result) {
  Sequence looked_at = std::max(progress_[collection], work_.state().history_from - 1);
  const Sequence end =
      std::min({work_.state().sequence, looked_at + kTrimMax, work_.catalog()->KeptFrom() - 1});
  // Of each document, the newest version that is old enough: by the key of its id.
  std::map<std::string, std::pair<Sequence, Value>> old;
  for (; looked_at < end; ++looked_at) {
    const Sequence sequence = looked_at + 1;
    ASSIGN_OR_RETURN(const auto row, work_.rows().Get(fiber, Column::kHistory, OplogKey(sequence)));
    if (!row) continue;
    ASSIGN_OR_RETURN(Mutation mutation, DecodeOplogRow(*row));
    if (mutation.time_ms > until_ms) break;
    const bool is_version = mutation.of_document() && mutation.op != MutationOp::kPurge;
    if (!is_version || mutation.collection != collection) continue;
    std::string key = KeyOf(mutation.id);
    old[std::move(key)] = {sequence, std::move(mutation.id)};
  }
  for (const auto& [key, version] : old) {
    RETURN_IF_ERROR(TrimBefore(fiber, collection, version.second, version.first, result));
  }
  progress_[collection] = looked_at;  // last, so that a trim that fails is repeated
  return absl::OkStatus();
}

// Versions of the document that are older than the one of that sequence go. (That one stays: it is
// what the document still was when the time began that is kept.)
absl::Status Retention::TrimBefore(Fiber& fiber, uint32_t collection, const Value& id,
                                   Sequence sequence, WriteResult& result) {
  const std::string prefix = VersionPrefix(collection) + KeyOf(id);
  const auto iterator = work_.rows().NewIterator(Column::kHistory);
  size_t keep = 0;
  std::optional<Sequence> before;  // the newest one that goes
  for (iterator->SeekBefore(fiber, KeyAfterPrefix(prefix)); iterator->Valid() && !before;
       iterator->Previous(fiber)) {
    if (iterator->key().substr(0, prefix.size()) != prefix) break;
    const Sequence version = FromBigEndian(iterator->key().substr(prefix.size()));
    if (version >= sequence) {
      ++keep;
    } else {
      before = version;
    }
  }
  RETURN_IF_ERROR(iterator->status());
  if (!before) return absl::OkStatus();
  ASSIGN_OR_RETURN(const auto row, work_.rows().Get(fiber, Column::kHistory, OplogKey(*before)));
  if (!row) return absl::OkStatus();
  ASSIGN_OR_RETURN(const Mutation mutation, DecodeOplogRow(*row));
  if (mutation.op == MutationOp::kTrimmed) return absl::OkStatus();
  return work_.Apply(fiber, TrimTo(keep, collection, id), result);
}

}  // namespace lockstep::docs
