#include "docs-memory/hub/space_trimmer.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>

#include "docs-memory/hub/hub_audit.h"
#include "docs-memory/hub/hub_change.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_lineage.h"
#include "docs-memory/hub/token_list.h"
#include "docs-memory/hub/tombstone_marks.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// After the quota was lowered, a command frees so much more than it adds.
constexpr uint64_t kTrimCatchUpBytes = uint64_t{256} * 1024;
// Of a ReplacedKey, before the key that it names.
constexpr size_t kReplacedHeadBytes = 9;

struct TrimCharge final {
  std::string scope;   // empty: no user has caused the row
  uint64_t bytes = 0;  // of the other rows that go with it
};

absl::StatusOr<TrimCharge> ChargeVersion(Fiber& fiber, const machine::StoreView& view,
                                         const machine::Row& row) {
  const std::string key = row.key.substr(kReplacedHeadBytes);
  ASSIGN_OR_RETURN(const auto version, view.Get(fiber, Column::kHistory, key));
  return TrimCharge{ScopeOfKey(key.substr(1)), version ? key.size() + version->size() : 0};
}

absl::Status TrimVersion(Fiber& fiber, machine::StoreTransaction& store,
                         const machine::Row& entry) {
  const std::string version = entry.key.substr(kReplacedHeadBytes);
  store.Delete(Column::kIndex, entry.key);
  ASSIGN_OR_RETURN(const auto kept, store.Get(fiber, Column::kHistory, version));
  if (!kept) return absl::OkStatus();
  store.Delete(Column::kHistory, version);
  // The version may be seconds old. Noted in the scope, it would make the hub reject a copied
  // store's earlier changes to all documents.
  const std::string owner = version.substr(1, version.size() - 1 - kRevisionBytes);
  ASSIGN_OR_RETURN(const auto row, store.Get(fiber, Column::kPrimary, owner));
  if (!row) return absl::OkStatus();
  ASSIGN_OR_RETURN(HubDocument document, DecodeHubDocument(*row));
  document.forgotten = std::max(document.forgotten, RevisionIn(version));
  store.Put(Column::kPrimary, owner, EncodeHubDocument(document));
  return absl::OkStatus();
}

uint64_t SequenceOfGrave(std::string_view key) { return FromBigEndian(key.substr(key.size() - 8)); }

absl::StatusOr<TrimCharge> ChargeTombstone(Fiber& fiber, const machine::StoreView& view,
                                           const machine::Row& row) {
  const std::string scope = ScopeOfKey(row.key);
  ASSIGN_OR_RETURN(const machine::Row document,
                   ReadTombstone(fiber, view, scope, SequenceOfGrave(row.key)));
  // The history has the heads again, and the list of changes has the key.
  return TrimCharge{scope, 3 * document.key.size() + 2 * document.value.size()};
}

absl::Status TrimTombstone(Fiber& fiber, machine::StoreTransaction& store,
                           const machine::Row& entry) {
  const std::string scope = ScopeOfKey(entry.key);
  ASSIGN_OR_RETURN(HubScope counts, ReadScope(fiber, store, scope));
  HubChanges changes(store, HubPolicy(), 0);
  const Revision grave = counts.grave;
  ASSIGN_OR_RETURN(const machine::Row row,
                   ReadTombstone(fiber, store, scope, SequenceOfGrave(entry.key)));
  ASSIGN_OR_RETURN(const HubDocument document,
                   changes.DropTombstone(fiber, scope, SequenceOfGrave(entry.key), counts));
  store.Put(Column::kPrimary, ScopeKey(scope), EncodeHubScope(counts));
  return MarkTombstone(fiber, store, row.key, document.heads.winner()->rev, grave);
}

absl::StatusOr<TrimCharge> ChargeAncestors(Fiber&, const machine::StoreView&,
                                           const machine::Row& row) {
  ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(row.value));
  return TrimCharge{version.resolves.size() > kHeadsMax ? ScopeOfKey(row.key.substr(1)) : ""};
}

// Keeps the revisions that the history has, which reads of the past need. Of the others the newest
// stays to show the gap, and so does the newest that announces an erasure.
absl::Status TrimAncestors(Fiber& fiber, machine::StoreTransaction& store,
                           const machine::Row& row) {
  ASSIGN_OR_RETURN(HubVersion version, DecodeHubVersion(row.value));
  std::set<Revision> named(version.resolves.begin(), version.resolves.end());
  version.resolves.clear();
  const std::string prefix = row.key.substr(0, row.key.size() - kRevisionBytes);
  const auto at = store.NewIterator(Column::kHistory);
  for (at->Seek(fiber, prefix); at->Valid() && at->key().starts_with(prefix); at->Next(fiber)) {
    if (named.erase(RevisionIn(at->key())) > 0) version.resolves.push_back(RevisionIn(at->key()));
  }
  RETURN_IF_ERROR(at->status());
  std::map<bool, Revision> newest;
  for (const Revision& rev : named) newest[rev.node == kPurgeMark.node] = rev;
  for (const auto& [is_erasure, rev] : newest) version.resolves.push_back(rev);
  store.Put(Column::kHistory, row.key, EncodeHubVersion(version));
  return absl::OkStatus();
}

absl::StatusOr<TrimCharge> ChargeRefusal(Fiber&, const machine::StoreView&,
                                         const machine::Row& row) {
  return TrimCharge{ScopeOfKey(row.key)};
}

absl::Status TrimRefusal(Fiber&, machine::StoreTransaction& store, const machine::Row& row) {
  store.Delete(Column::kPrimary, row.key);
  return absl::OkStatus();
}

absl::StatusOr<TrimCharge> ChargeAudit(Fiber&, const machine::StoreView&, const machine::Row& row) {
  return TrimCharge{OwnerOfAuditRow(row)};
}

struct TrimKind final {
  Column column;
  std::string_view prefix;
  decltype(&ChargeVersion) charge;
  decltype(&TrimVersion) trim;
  uint64_t (*share_min)();  // the share is half of the quota, or this
};

uint64_t NoShareMin() { return 0; }

// What trimming one kind writes is charged to the later kinds.
constexpr std::array<TrimKind, 5> kTrimKinds = {{
    {Column::kIndex, kReplacedPrefix, ChargeVersion, TrimVersion, NoShareMin},
    {Column::kIndex, kGravePrefix, ChargeTombstone, TrimTombstone, NoShareMin},
    {Column::kHistory, "v", ChargeAncestors, TrimAncestors, NoShareMin},
    // A mark must outlast a whole push, which its store has yet to hear of.
    {Column::kPrimary, kRefusedPrefix, ChargeRefusal, TrimRefusal,
     [] { return uint64_t{512} * 1024; }},
    {Column::kHistory, kHubAuditPrefix, ChargeAudit, TrimAuditRow, [] { return kAuditShareMin(); }},
}};

// An entry stays if something else removes its row, so `bytes_` is an upper bound.
class TrimQueue final {
 public:
  TrimQueue(machine::StoreTransaction& store, const TrimKind& kind, std::string_view scope)
      : store_(store), kind_(kind), key_(TrimQueuePrefix(scope).append(kind.prefix)) {}

  absl::Status Load(Fiber& fiber) {
    ASSIGN_OR_RETURN(const auto row, store_.Get(fiber, Column::kIndex, key_));
    if (!row) return absl::OkStatus();
    if (row->size() != 24) return Corrupt();
    first_ = FromBigEndian(row->substr(0, 8));
    next_ = FromBigEndian(row->substr(8, 8));
    bytes_ = loaded_bytes_ = FromBigEndian(row->substr(16));
    return absl::OkStatus();
  }

  void Add(const std::string& key, uint64_t bytes) {
    bytes += key_.size() + 16 + key.size();
    store_.Put(Column::kIndex, key_ + BigEndian64(next_++), BigEndian64(bytes) + key);
    bytes_ += bytes;
  }

  absl::Status TrimAndSave(Fiber& fiber, uint64_t limit) {
    const uint64_t share = std::max(limit / 2, kind_.share_min());
    while (bytes_ > share && bytes_ + kTrimCatchUpBytes > loaded_bytes_) {
      const std::string oldest = key_ + BigEndian64(first_++);
      ASSIGN_OR_RETURN(const auto entry, store_.Get(fiber, Column::kIndex, oldest));
      if (!entry || entry->size() <= 8) return Corrupt();
      store_.Delete(Column::kIndex, oldest);
      bytes_ -= FromBigEndian(entry->substr(0, 8));
      const std::string key = entry->substr(8);
      ASSIGN_OR_RETURN(const auto row, store_.Get(fiber, kind_.column, key));
      if (row) RETURN_IF_ERROR(kind_.trim(fiber, store_, {key, *row}));
    }
    if (base::AreCostlyChecksOn()) {
      CHECK(first_ <= next_ && (first_ == next_) == (bytes_ == 0)) << "the queue is miscounted";
    }
    store_.Put(Column::kIndex, key_,
               BigEndian64(first_) + BigEndian64(next_) + BigEndian64(bytes_));
    return absl::OkStatus();
  }

 private:
  static absl::Status Corrupt() {
    return absl::DataLossError("hub: a queue of rows to trim is corrupt");
  }

  machine::StoreTransaction& store_;
  const TrimKind& kind_;
  const std::string key_;
  uint64_t first_ = 0;
  uint64_t next_ = 0;
  uint64_t bytes_ = 0;
  uint64_t loaded_bytes_ = 0;
};

absl::StatusOr<uint64_t> UpdateSpaceLimit(Fiber& fiber, machine::StoreTransaction& store,
                                          std::optional<uint64_t> given) {
  ASSIGN_OR_RETURN(const auto row, store.Get(fiber, Column::kPrimary, kSpaceLimitKey));
  const uint64_t stored = row ? FromBigEndian(*row) : 0;
  const uint64_t limit = given.value_or(stored);
  if (limit != stored) store.Put(Column::kPrimary, kSpaceLimitKey, BigEndian64(limit));
  return limit;
}

}  // namespace

std::string TrimQueuePrefix(std::string_view scope) { return std::string("b").append(scope); }

absl::Status DropAuditQueue(Fiber& fiber, machine::StoreTransaction& store, std::string_view tenant,
                            std::string_view token_hash) {
  const std::string scope = ScopeOf(tenant, "#" + TokenIdOf(token_hash));
  for (const char* share : {"", kSensitiveAuditShare}) {
    const std::string key = TrimQueuePrefix(scope + share).append(kHubAuditPrefix);
    // Before kHubTrimVersion there is none, and nothing may be written.
    ASSIGN_OR_RETURN(const auto queue, store.Get(fiber, Column::kIndex, key));
    if (queue) store.DeleteRange(Column::kIndex, key, KeyAfterPrefix(key));
  }
  return absl::OkStatus();
}

void SpaceTrimmer::Put(Column column, std::string_view key, std::string_view value) {
  store_.Put(column, key, value);
  for (size_t kind = 0; kind < kTrimKinds.size(); ++kind) {
    if (column == kTrimKinds[kind].column && key.starts_with(kTrimKinds[kind].prefix))
      written_.emplace_back(kind, key);
  }
}

absl::Status SpaceTrimmer::Trim(Fiber& fiber, std::optional<uint64_t> limit) {
  if (written_.empty()) return absl::OkStatus();
  ASSIGN_OR_RETURN(const uint64_t quota, UpdateSpaceLimit(fiber, store_, limit));
  if (quota == 0) return absl::OkStatus();
  for (size_t kind = 0; kind < kTrimKinds.size(); ++kind)
    RETURN_IF_ERROR(TrimKindOfRows(fiber, kind, quota));
  return absl::OkStatus();
}

absl::Status SpaceTrimmer::TrimKindOfRows(Fiber& fiber, size_t index, uint64_t quota) {
  const TrimKind& kind = kTrimKinds[index];
  // Keys and their bytes, by scope.
  std::map<std::string, std::vector<std::pair<std::string, uint64_t>>> added;
  for (const auto& [written, key] : written_) {
    if (written != index) continue;
    ASSIGN_OR_RETURN(auto value, store_.Get(fiber, kind.column, key));
    if (!value) continue;
    const machine::Row row{key, *std::move(value)};
    ASSIGN_OR_RETURN(const TrimCharge charge, kind.charge(fiber, store_, row));
    if (charge.scope.empty()) continue;
    added[charge.scope].emplace_back(key, key.size() + row.value.size() + charge.bytes);
    if (kind.prefix == kHubAuditPrefix) RETURN_IF_ERROR(AnchorLineage(fiber, store_, row, term_));
  }
  for (const auto& [scope, rows] : added) {
    // The sweep of an erased user may be past the queues.
    ASSIGN_OR_RETURN(const auto erased, store_.Get(fiber, Column::kPrimary, ErasedUserKey(scope)));
    if (erased) continue;
    TrimQueue queue(*this, kind, scope);
    RETURN_IF_ERROR(queue.Load(fiber));
    for (const auto& [key, bytes] : rows) queue.Add(key, bytes);
    RETURN_IF_ERROR(queue.TrimAndSave(fiber, quota));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::docs
