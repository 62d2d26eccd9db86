#include "docs-memory/store/document_past.h"

#include <map>
#include <numeric>
#include <string>
#include <utility>

#include "absl/strings/str_replace.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/store/erasure.h"
#include "docs-memory/store/sync_reader.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// Keys sort as their numbers do, so bisection inverts them.
int64_t IntegerNearKey(const std::string& key) {
  int64_t low = INT64_MIN;
  for (int64_t high = INT64_MAX; low < high;) {
    const int64_t middle = std::midpoint(low, high);
    if (KeyOf(Value(middle)) < key) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

std::optional<Value> IdOfKey(const std::string& key) {
  constexpr size_t kSubtypeAt = 9;  // after the class and the length
  Value id;
  if (key.starts_with(ClassStart(Type::kString))) {
    id = Value(absl::StrReplaceAll(key.substr(1, key.size() - 3),
                                   {{absl::string_view("\0\xff", 2), absl::string_view("\0", 1)}}));
  } else if (key.starts_with(ClassStart(Type::kObjectId))) {
    id = Value::Of(Type::kObjectId, key.substr(1));
  } else if (key.starts_with(ClassStart(Type::kBinary)) && key.size() > kSubtypeAt) {
    id = Value::Binary(static_cast<uint8_t>(key[kSubtypeAt]), key.substr(kSubtypeAt + 1));
  } else {
    id = Value(IntegerNearKey(key));
  }
  if (KeyOf(id) != key) return std::nullopt;
  return id;
}

absl::StatusOr<std::optional<Mutation>> OplogEntryAt(Fiber& fiber, const machine::StoreView& view,
                                                     Sequence sequence) {
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kHistory, OplogKey(sequence)));
  if (!row) return std::optional<Mutation>();
  ASSIGN_OR_RETURN(Mutation mutation, DecodeOplogRow(*row));
  return std::optional(std::move(mutation));
}

// Release 0.5.0 notes only the key of an id that it erases.
absl::Status AddIdsOfOlderErasures(Fiber& fiber, const machine::StoreView& view,
                                   uint32_t collection, std::map<std::string, Value>& ids) {
  const std::string prefix = ErasedKey(collection, "");
  const auto row = view.NewIterator(Column::kHistory);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    const std::string key(row->key().substr(prefix.size()));
    if (ids.contains(key)) continue;
    if (auto id = IdOfKey(key)) ids.emplace(key, *std::move(id));
  }
  return row->status();
}

}  // namespace

absl::StatusOr<DocumentPast> ReadDocumentPast(Fiber& fiber, const ReadState& state,
                                              const CollectionInfo& info, ValueRef id) {
  DocumentPast past;
  ASSIGN_OR_RETURN(QueuedDocument document, ReadQueuedDocument(fiber, state, info.name, id));
  if (!document.base) {
    ASSIGN_OR_RETURN(document.base, ReadHeads(fiber, state, info.name, id));
  }
  past.confirmed = *std::move(document.base);
  for (const uint64_t number : document.numbers) {
    ASSIGN_OR_RETURN(auto change, ReadQueuedChange(fiber, state, number));
    if (change) past.queued.push_back({number, *std::move(change)});
  }
  ASSIGN_OR_RETURN(past.erasures, ReadErasures(fiber, *state.view, info.id, KeyOf(id)));
  if (!past.erasures.empty()) past.erased = past.erasures.back().rev;
  return past;
}

absl::StatusOr<std::set<Revision>> ReadSeenRevisions(Fiber& fiber, const ReadState& state,
                                                     const CollectionInfo& info, ValueRef id) {
  std::set<Revision> seen;
  const std::string prefix = VersionPrefix(info.id) + KeyOf(id);
  const auto row = state.view->NewIterator(Column::kHistory);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    const Sequence sequence = FromBigEndian(row->key().substr(prefix.size()));
    ASSIGN_OR_RETURN(const auto version, OplogEntryAt(fiber, *state.view, sequence));
    if (!version) continue;
    seen.insert({version->rev, version->base});
    seen.insert(version->resolves.begin(), version->resolves.end());
  }
  RETURN_IF_ERROR(row->status());
  seen.erase(Revision());
  return seen;
}

absl::StatusOr<Revision> FindEqualVersion(Fiber& fiber, const machine::StoreView& view,
                                          const Mutation& put) {
  const std::string prefix = VersionPrefix(put.collection) + KeyOf(put.id);
  const auto row = view.NewIterator(Column::kHistory);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    const Sequence sequence = FromBigEndian(row->key().substr(prefix.size()));
    ASSIGN_OR_RETURN(const auto version, OplogEntryAt(fiber, view, sequence));
    if (version && version->document == put.document) return version->rev;
  }
  RETURN_IF_ERROR(row->status());
  return Revision();
}

absl::StatusOr<std::vector<Value>> ReadDeletedIds(Fiber& fiber, const ReadState& state,
                                                  const CollectionInfo& info) {
  ASSIGN_OR_RETURN(auto erased, ReadErasedIds(fiber, *state.view, info.id));
  RETURN_IF_ERROR(AddIdsOfOlderErasures(fiber, *state.view, info.id, erased));
  std::vector<std::pair<std::string, Sequence>> tombstones;
  RETURN_IF_ERROR(VisitRows(fiber, state, info, [&](std::string_view key, const Record& record) {
    if (record.meta.deleted) {
      tombstones.emplace_back(key, record.meta.sequence);
    } else if (!erased.empty()) {
      erased.erase(std::string(key));
    }
  }));
  std::vector<Value> ids;
  for (const auto& [key, sequence] : tombstones) {
    if (erased.contains(key)) continue;
    ASSIGN_OR_RETURN(const auto deletion, OplogEntryAt(fiber, *state.view, sequence));
    if (auto id = deletion ? std::optional(deletion->id) : IdOfKey(key))
      ids.push_back(*std::move(id));
  }
  for (auto& [key, id] : erased) ids.push_back(std::move(id));
  return ids;
}

}  // namespace lockstep::docs
