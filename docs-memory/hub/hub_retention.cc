#include "docs-memory/hub/hub_retention.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/hub/hub_receipt.h"
#include "docs-memory/hub/mutants.h"
#include "docs-memory/hub/tombstone_marks.h"
#include "docs-memory/store/bookkeeping.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// What one step does at most, of each kind.
constexpr limits::Tunable<uint64_t> kStepMax{"hub.retention_step", 500, 1, 4};

bool IsWithin(const machine::Iterator& iterator, std::string_view prefix) {
  return iterator.Valid() && iterator.key().substr(0, prefix.size()) == prefix;
}

int64_t TimeIn(std::string_view bytes) { return static_cast<int64_t>(FromBigEndian(bytes)); }

}  // namespace

absl::StatusOr<RetentionOutcome> HubRetention::Run(Fiber& fiber, int64_t receipt_horizon_ms) {
  RETURN_IF_ERROR(Expire(fiber));
  RETURN_IF_ERROR(TrimVersions(fiber));
  RETURN_IF_ERROR(Purge(fiber));
  RETURN_IF_ERROR(Finish(fiber));
  NoteDue(changes_.due_ms());
  ASSIGN_OR_RETURN(const int64_t receipts_due_ms,
                   DropOldHubReceipts(fiber, store_, now_ms_, receipt_horizon_ms));
  NoteDue(receipts_due_ms);
  return outcome_;
}

absl::StatusOr<HubScope*> HubRetention::ScopeAt(Fiber& fiber, const std::string& scope) {
  const auto found = scopes_.find(scope);
  if (found != scopes_.end()) return &found->second;
  ASSIGN_OR_RETURN(scopes_[scope], ReadScope(fiber, store_, scope));
  return &scopes_[scope];
}

absl::Status HubRetention::Expire(Fiber& fiber) {
  const auto iterator = store_.NewIterator(Column::kIndex);
  for (iterator->Seek(fiber, kHubExpiryPrefix); IsWithin(*iterator, kHubExpiryPrefix);
       iterator->Next(fiber)) {
    const std::string row(iterator->key());
    const int64_t expiry = TimeIn(std::string_view(row).substr(1, 8));
    if (expiry > now_ms_) {
      NoteDue(expiry);
      break;
    }
    outcome_.more = outcome_.expired == kStepMax();
    if (outcome_.more) break;
    RETURN_IF_ERROR(ExpireOne(fiber, row.substr(9), expiry));
    store_.Delete(Column::kIndex, row);
  }
  return iterator->status();
}

absl::Status HubRetention::ExpireOne(Fiber& fiber, const std::string& key, int64_t expiry) {
  ASSIGN_OR_RETURN(const auto row, store_.Get(fiber, Column::kPrimary, key));
  if (!row) return absl::OkStatus();
  ASSIGN_OR_RETURN(HubDocument document, DecodeHubDocument(*row));
  const Head* const winner = document.heads.winner();
  if (winner == nullptr || winner->deleted) return absl::OkStatus();
  if (winner->expires_ms != expiry && !mutant::Enabled(mutant::kM192ExpiryOfAnOldVersion))
    return absl::OkStatus();
  // (Who has lost is older than the winner, and goes with it.)
  Edit edit = TombstoneOf(document.heads, now_ms_);
  if (const Revision rev = ExpiryRevision(edit.base); is_expiry_bookkeeping_ && !rev.none())
    edit.head.rev = rev;
  const std::string scope = ScopeOfKey(key);
  ASSIGN_OR_RETURN(HubScope* const counts, ScopeAt(fiber, scope));
  RETURN_IF_ERROR(changes_.Apply(fiber, scope, key, edit, ++counts->last, document));
  audited_[scope].push_back({document.collection, document.id, edit.head.rev, "expire", "", ""});
  ++outcome_.expired;
  return absl::OkStatus();
}

absl::Status HubRetention::TrimVersions(Fiber& fiber) {
  const auto iterator = store_.NewIterator(Column::kIndex);
  for (iterator->Seek(fiber, kReplacedPrefix); IsWithin(*iterator, kReplacedPrefix);
       iterator->Next(fiber)) {
    const std::string row(iterator->key());
    const int64_t due = TimeIn(std::string_view(row).substr(1, 8)) + policy_.history_ms;
    if (due > now_ms_) {
      NoteDue(due);
      break;
    }
    outcome_.more = outcome_.more || outcome_.trimmed == kStepMax();
    if (outcome_.trimmed == kStepMax()) break;
    // (It may have gone with its document, or because there were too many.)
    const std::string version = row.substr(9);
    store_.Delete(Column::kHistory, version);
    ASSIGN_OR_RETURN(HubScope* const counts, ScopeAt(fiber, ScopeOfKey(version.substr(1))));
    counts->forgotten = std::max(counts->forgotten, RevisionIn(version));
    store_.Delete(Column::kIndex, row);
    ++outcome_.trimmed;
  }
  return iterator->status();
}

absl::Status HubRetention::Purge(Fiber& fiber) {
  const auto iterator = store_.NewIterator(Column::kIndex);
  iterator->Seek(fiber, kGravePrefix);
  while (IsWithin(*iterator, kGravePrefix)) {
    const std::string scope = ScopeOfKey(iterator->key());
    RETURN_IF_ERROR(PurgeScope(fiber, scope));
    iterator->Seek(fiber, KeyAfterPrefix(GravePrefixOf(scope)));
  }
  return iterator->status();
}

// Up to which sequence all stores have pulled that may still come back without starting anew.
absl::StatusOr<uint64_t> HubRetention::PulledByAll(Fiber& fiber, std::string_view scope) {
  uint64_t pulled = UINT64_MAX;
  const std::string prefix = NodePrefix(scope);
  const auto iterator = store_.NewIterator(Column::kPrimary);
  for (iterator->Seek(fiber, prefix); IsWithin(*iterator, prefix); iterator->Next(fiber)) {
    ASSIGN_OR_RETURN(HubNode node, DecodeHubNode(iterator->value()));
    if (node.seen_ms > latest_ms_) {
      node.seen_ms = latest_ms_;
      store_.Put(Column::kPrimary, std::string(iterator->key()), EncodeHubNode(node));
    }
    if (now_ms_ - node.seen_ms <= policy_.node_ttl_ms) pulled = std::min(pulled, node.checkpoint);
  }
  RETURN_IF_ERROR(iterator->status());
  return pulled;
}

absl::Status HubRetention::PurgeScope(Fiber& fiber, const std::string& scope) {
  ASSIGN_OR_RETURN(const uint64_t pulled, PulledByAll(fiber, scope));
  ASSIGN_OR_RETURN(HubScope* const counts, ScopeAt(fiber, scope));
  const std::string prefix = GravePrefixOf(scope);
  const auto iterator = store_.NewIterator(Column::kIndex);
  for (iterator->Seek(fiber, prefix); IsWithin(*iterator, prefix); iterator->Next(fiber)) {
    if (TimeIn(iterator->value()) > latest_ms_) return CorrectGraves(fiber, *iterator, prefix);
    const uint64_t sequence = FromBigEndian(iterator->key().substr(prefix.size()));
    const int64_t due = TimeIn(iterator->value()) + policy_.tombstones_ms;
    if (due > now_ms_) {
      NoteDue(due);
      break;
    }
    if (sequence > pulled) {
      // Somebody will have pulled it, or be given up, some time.
      NoteDue(now_ms_ + policy_.node_ttl_ms / 16);
      break;
    }
    outcome_.more = outcome_.more || outcome_.purged == kStepMax();
    if (outcome_.purged == kStepMax()) break;
    const Revision grave = counts->grave;
    ASSIGN_OR_RETURN(const HubDocument document,
                     changes_.DropTombstone(fiber, scope, sequence, *counts));
    const Revision rev = document.heads.winner()->rev;
    if (marks_tombstones_) {
      const std::string key = HubDocumentKey(scope, document.collection, KeyOf(document.id));
      RETURN_IF_ERROR(MarkTombstone(fiber, store_, key, rev, grave));
    }
    audited_[scope].push_back({document.collection, document.id, rev, "purge", "", ""});
    ++outcome_.purged;
  }
  return iterator->status();
}

absl::Status HubRetention::CorrectGraves(Fiber& fiber, machine::Iterator& grave,
                                         std::string_view prefix) {
  for (; IsWithin(grave, prefix) && TimeIn(grave.value()) > latest_ms_; grave.Next(fiber)) {
    store_.Put(Column::kIndex, std::string(grave.key()),
               BigEndian64(static_cast<uint64_t>(latest_ms_)));
  }
  NoteDue(latest_ms_ + policy_.tombstones_ms);
  return grave.status();
}

absl::Status HubRetention::Finish(Fiber& fiber) {
  for (const auto& [scope, counts] : scopes_)
    store_.Put(Column::kPrimary, ScopeKey(scope), EncodeHubScope(counts));
  for (const auto& [scope, changes] : audited_) {
    AuditedAct act;
    act.time_ms = now_ms_;
    act.actor = "hub";
    act.action = "retention";
    act.space = SpaceOf(scope);
    act.count = changes.size();
    act.changes = changes;
    RETURN_IF_ERROR(AppendAudit(fiber, store_, TenantOf(scope), act));
  }
  return absl::OkStatus();
}

}  // namespace lockstep::docs
