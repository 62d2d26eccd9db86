#include "docs-memory/hub/hub_change.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "docs-memory/hub/mutants.h"
#include "docs-memory/store/erasure.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// A few more versions than wanted are kept for a while, so that not every change has to count.
constexpr limits::Tunable<uint64_t> kVersionsSlack{"hub.spare_versions", 8, 0, 2};

// The time at which the document goes by itself; 0: never.
int64_t ExpiryOf(const Heads& heads) {
  const Head* const winner = heads.winner();
  return winner == nullptr || winner->deleted ? 0 : winner->expires_ms;
}

// Call it before `document.heads.erased` changes.
void NoteErasure(Erasure erasure, HubDocument& document) {
  document.erasures = ErasuresOf(document);
  AddErasure(std::move(erasure), document.erasures);
  if (document.erasures.back().filters.empty()) document.erasures.clear();
  // A copy of a store may repeat that store's earlier purge. The hub's own erasures have node 0.
  if (document.heads.erased.node != 0)
    document.forgotten = std::max(document.forgotten, document.heads.erased);
  document.grave = {kRevisionMsMax, UINT16_MAX, UINT64_MAX};
}

}  // namespace

Revision RevisionAfter(const Revision& base, int64_t now_ms) {
  const Revision now{static_cast<uint64_t>(std::max<int64_t>(now_ms, 0)), 0, 0};
  if (now > base) return now;
  Revision next = base;
  next.node = 0;
  if (++next.counter == 0) ++next.ms;
  return next;
}

Edit TombstoneOf(const Heads& heads, int64_t now_ms) {
  Edit edit;
  edit.base = heads.winner()->rev;
  edit.head.rev = RevisionAfter(edit.base, now_ms);
  edit.head.deleted = true;
  edit.head.time_ms = now_ms;
  for (size_t i = 1; i < heads.all.size(); ++i) edit.resolves.push_back(heads.all[i].rev);
  return edit;
}

// (Without what says that it was erased, a store that was away for long would bring it back.)
bool IsGrave(const Heads& heads) {
  const bool was_erased = !heads.erased.none();
  return !was_erased && !heads.all.empty() &&
         std::all_of(heads.all.begin(), heads.all.end(),
                     [](const Head& head) { return head.deleted; });
}

void HubChanges::List(std::string_view scope, const std::string& key, const HubDocument& document) {
  const Heads& heads = document.heads;
  store_.Put(Column::kIndex, ChangeKey(scope, heads.sequence), key);
  if (const int64_t expiry = ExpiryOf(heads); expiry != 0) {
    store_.Put(Column::kIndex, HubExpiryKey(expiry, key), "");
    NoteDue(expiry);
  }
  if (!IsGrave(heads)) return;
  store_.Put(Column::kIndex, GraveKey(scope, heads.sequence),
             BigEndian64(static_cast<uint64_t>(now_ms_)));
  NoteDue(now_ms_ + policy_.tombstones_ms);
}

void HubChanges::Unlist(std::string_view scope, const std::string& key,
                        const HubDocument& document) {
  const Heads& heads = document.heads;
  store_.Delete(Column::kIndex, ChangeKey(scope, heads.sequence));
  // Planted bug M192: the document's old time stays in the list.
  const int64_t expiry = ExpiryOf(heads);
  if (expiry != 0 && !mutant::Enabled(mutant::kM192ExpiryOfAnOldVersion))
    store_.Delete(Column::kIndex, HubExpiryKey(expiry, key));
  if (IsGrave(heads)) store_.Delete(Column::kIndex, GraveKey(scope, heads.sequence));
}

absl::Status HubChanges::Apply(Fiber& fiber, std::string_view scope, const std::string& key,
                               const Edit& edit, uint64_t sequence, HubDocument& document,
                               bool is_upload) {
  if (base::AreCostlyChecksOn()) {
    CHECK_GT(sequence, document.heads.sequence) << "pulls would miss this change";
  }
  if (document.heads.sequence != 0) Unlist(scope, key, document);
  std::vector<Revision> replaced{edit.head.rev};
  for (const Head& head : document.heads.all) replaced.push_back(head.rev);
  document.heads.Apply(edit);
  // Planted bug M104: what was deleted never was.
  if (mutant::Enabled(mutant::kM104TombstoneForgotten)) {
    std::erase_if(document.heads.all, [](const Head& head) { return head.deleted; });
    if (document.heads.all.empty()) document.heads.all.push_back(edit.head);
  }
  document.heads.sequence = sequence;
  // Planted bug M193: the age of a version counts from when it came, not from when it went.
  const bool counts_from_birth = mutant::Enabled(mutant::kM193VersionsOfHeadsTrimmed);
  for (const Revision& rev : replaced) {
    if (document.heads.Find(rev) != nullptr && !counts_from_birth) continue;
    store_.Put(Column::kIndex, ReplacedKey(now_ms_, HubVersionKey(key, rev)), "");
    NoteDue(now_ms_ + policy_.history_ms);
  }
  store_.Put(Column::kHistory, HubVersionKey(key, edit.head.rev),
             EncodeHubVersion({sequence, now_ms_, edit.base, edit.resolves, edit.head, is_upload}));
  if (++document.versions > policy_.versions_max + kVersionsSlack())
    RETURN_IF_ERROR(TrimVersions(fiber, key, document));
  List(scope, key, document);
  store_.Put(Column::kPrimary, key, EncodeHubDocument(document));
  return absl::OkStatus();
}

// The oldest that are no heads, until there are as many as wanted.
absl::Status HubChanges::TrimVersions(Fiber& fiber, const std::string& key, HubDocument& document) {
  const std::string prefix = HubVersionPrefix(key);
  std::vector<std::pair<uint64_t, Revision>> old;
  uint64_t met = 0;
  const auto iterator = store_.NewIterator(Column::kHistory);
  for (iterator->Seek(fiber, prefix); iterator->Valid(); iterator->Next(fiber)) {
    if (iterator->key().substr(0, prefix.size()) != prefix) break;
    ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(iterator->value()));
    ++met;
    if (document.heads.Find(version.head.rev) == nullptr)
      old.emplace_back(version.sequence, version.head.rev);
  }
  RETURN_IF_ERROR(iterator->status());
  std::sort(old.begin(), old.end());
  for (const auto& [sequence, rev] : old) {
    if (met <= policy_.versions_max) break;
    store_.Delete(Column::kHistory, HubVersionKey(key, rev));
    document.forgotten = std::max(document.forgotten, rev);
    --met;
  }
  document.versions = met;
  return absl::OkStatus();
}

absl::Status HubChanges::Erase(Fiber& fiber, std::string_view scope, const std::string& key,
                               uint64_t sequence, HubDocument& document) {
  const Edit tombstone = TombstoneOf(document.heads, now_ms_);
  return Erase(fiber, scope, key, tombstone, {tombstone.head.rev}, sequence, document);
}

absl::Status HubChanges::Erase(Fiber& fiber, std::string_view scope, const std::string& key,
                               Edit edit, Erasure erasure, uint64_t sequence,
                               HubDocument& document) {
  edit.erases = true;
  NoteErasure(std::move(erasure), document);
  // A purge that was first taken as a deletion keeps its revision, on which a store may have queued
  // a new version.
  if (document.heads.Find(edit.head.rev) != nullptr) {
    Unlist(scope, key, document);
    document.heads = Heads();
  }
  RETURN_IF_ERROR(DropVersions(fiber, key));
  document.versions = 0;
  document.stamps.clear();
  return Apply(fiber, scope, key, edit, sequence, document);
}

void HubChanges::EraseEarlierVersions(std::string_view scope, const std::string& key,
                                      Erasure erasure, const std::vector<Revision>& versions,
                                      uint64_t sequence, HubDocument& document) {
  Unlist(scope, key, document);
  const Revision purge = erasure.rev;
  NoteErasure(std::move(erasure), document);
  Heads& heads = document.heads;
  heads.erased = purge;
  heads.sequence = sequence;
  for (const Revision& rev : versions) {
    store_.Delete(Column::kHistory, HubVersionKey(key, rev));
    std::erase_if(heads.all, [&](const Head& head) { return head.rev == rev; });
  }
  CHECK(!heads.all.empty() && heads.winner()->rev > purge);
  document.versions -= std::min<uint64_t>(document.versions, versions.size());
  // They may describe the erased fields.
  if (!versions.empty()) document.stamps.clear();
  List(scope, key, document);
  store_.Put(Column::kPrimary, key, EncodeHubDocument(document));
}

absl::StatusOr<machine::Row> ReadTombstone(Fiber& fiber, const machine::StoreView& view,
                                           std::string_view scope, uint64_t sequence) {
  ASSIGN_OR_RETURN(const auto key, view.Get(fiber, Column::kIndex, ChangeKey(scope, sequence)));
  if (!key) return absl::DataLossError("hub: a tombstone is not found under its sequence");
  ASSIGN_OR_RETURN(const auto row, view.Get(fiber, Column::kPrimary, *key));
  if (!row) return absl::DataLossError("hub: a tombstone is not there");
  return machine::Row{*key, *row};
}

absl::StatusOr<HubDocument> HubChanges::DropTombstone(Fiber& fiber, std::string_view scope,
                                                      uint64_t sequence, HubScope& counts) {
  ASSIGN_OR_RETURN(const machine::Row row, ReadTombstone(fiber, store_, scope, sequence));
  ASSIGN_OR_RETURN(HubDocument document, DecodeHubDocument(row.value));
  if (base::AreCostlyChecksOn()) {
    CHECK(IsGrave(document.heads) && document.heads.sequence == sequence)
        << "only a tombstone may be dropped";
  }
  RETURN_IF_ERROR(Forget(fiber, scope, row.key, document));
  counts.floor = std::max(counts.floor, sequence);
  counts.grave = std::max(counts.grave, document.heads.winner()->rev);
  return document;
}

absl::Status HubChanges::Forget(Fiber& fiber, std::string_view scope, const std::string& key,
                                const HubDocument& document) {
  Unlist(scope, key, document);
  store_.Delete(Column::kPrimary, key);
  return DropVersions(fiber, key);
}

absl::Status HubChanges::DropVersions(Fiber& fiber, const std::string& key) {
  const std::string prefix = HubVersionPrefix(key);
  const auto iterator = store_.NewIterator(Column::kHistory);
  for (iterator->Seek(fiber, prefix); iterator->Valid(); iterator->Next(fiber)) {
    if (iterator->key().substr(0, prefix.size()) != prefix) break;
    store_.Delete(Column::kHistory, std::string(iterator->key()));
  }
  return iterator->status();
}

}  // namespace lockstep::docs
