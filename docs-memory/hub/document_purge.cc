#include "docs-memory/hub/document_purge.h"

#include <algorithm>
#include <optional>
#include <ranges>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "docs-memory/bson/document_builder.h"
#include "docs-memory/hub/hub_epoch.h"
#include "docs-memory/hub/token_filters.h"
#include "docs-memory/hub/user_erasure.h"
#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/erasure.h"
#include "docs-memory/store/portable.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// The upgrade leaves a purge that tokens with more different filters could have pushed.
constexpr size_t kJoinedFiltersMax = 16;
// Of the filters of one document's erasures. With all its heads, it must fit a pull's answer.
constexpr size_t kFilterBytesMax = size_t{1} << 20;
// Up to these a client may choose the filters, as in a repetition. No quota refuses a purge, and
// the rest stays free for the id's next user.
constexpr size_t kChosenFilterBytesMax = 4096;
constexpr size_t kChosenErasuresMax = kErasuresMax / 2;

// Whether the purge covers a version that may have been written after it.
absl::StatusOr<bool> CoversLaterWrite(Fiber& fiber, const machine::StoreView& view,
                                      const std::string& key, const Erasure& purge) {
  const Revision& rev = purge.rev;
  uint64_t since_ms = rev.ms + 1;
  // The purge's clock may have been so fast that the restore seems to precede it.
  ASSIGN_OR_RETURN(const uint64_t restored_ms, ReadEpochStart(fiber, view));
  if (restored_ms != 0 && rev.ms <= RevisionMsLimit(static_cast<int64_t>(restored_ms)))
    since_ms = std::min(since_ms, restored_ms);
  Revision previous;
  const std::string prefix = HubVersionPrefix(key);
  const auto row = view.NewIterator(Column::kHistory);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(row->value()));
    const Head& head = version.head;
    const bool is_bookkeeping = IsSameWrite(head.rev, std::exchange(previous, head.rev));
    if (head.deleted || is_bookkeeping || !Covers(purge, FromPortable(head.document))) continue;
    if (head.rev > rev) return true;
    // A store that had pulled the purge would have repeated it first.
    if (version.is_upload) continue;
    // A slow clock gives a new write an old revision. Only the revisions of one opening of a store
    // are surely in order. A trimmed version needs no check, because what replaced it arrived no
    // earlier.
    if (head.rev.node != rev.node && std::cmp_greater_equal(version.time_ms, since_ms)) return true;
  }
  RETURN_IF_ERROR(row->status());
  return false;
}

// An insertion replaces at most one tombstone, so a purge may stay a head beside it.
absl::StatusOr<bool> WasInsertedAfter(Fiber& fiber, const machine::StoreView& view,
                                      const std::string& key, uint64_t sequence) {
  const std::string prefix = HubVersionPrefix(key);
  std::set<Revision> deletions;  // without expiries
  const auto row = view.NewIterator(Column::kHistory);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(row->value()));
    const Head& head = version.head;
    if (head.deleted && !IsSameWrite(head.rev, version.base)) deletions.insert(head.rev);
    const bool is_first =
        version.base.none() ? version.resolves.empty() : deletions.contains(version.base);
    if (!head.deleted && is_first && version.sequence > sequence) return true;
  }
  RETURN_IF_ERROR(row->status());
  return false;
}

absl::StatusOr<std::optional<Edit>> FindPurgeAmong(Fiber& fiber, const machine::StoreView& view,
                                                   const std::string& key, const Heads& heads) {
  for (const Head& head : heads.all) {
    if (!head.deleted) continue;
    ASSIGN_OR_RETURN(const auto row,
                     view.Get(fiber, Column::kHistory, HubVersionKey(key, head.rev)));
    if (!row) continue;
    ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(*row));
    Edit edit{head, version.base, version.resolves};
    if (!IsPurge(edit)) continue;
    ASSIGN_OR_RETURN(const bool is_inserted, WasInsertedAfter(fiber, view, key, version.sequence));
    ASSIGN_OR_RETURN(const bool is_written, WouldEraseLaterWrite(fiber, view, key, edit));
    ASSIGN_OR_RETURN(const bool is_early, PrecedesDocument(fiber, view, key, edit, heads));
    if (!is_inserted && !is_written && !is_early) return edit;
  }
  return std::nullopt;
}

// The version that the filters of the purge's token must have matched: the winner before the purge
// and its store's deletions. None if that was a tombstone, which matches all filters.
absl::StatusOr<std::optional<Head>> FindCheckedVersion(Fiber& fiber, const machine::StoreView& view,
                                                       const std::string& key,
                                                       const Revision& purge) {
  std::vector<HubVersion> versions;
  uint64_t before = 0;
  const std::string prefix = HubVersionPrefix(key);
  const auto row = view.NewIterator(Column::kHistory);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    ASSIGN_OR_RETURN(versions.emplace_back(), DecodeHubVersion(row->value()));
    if (versions.back().head.rev == purge) before = versions.back().sequence;
  }
  RETURN_IF_ERROR(row->status());
  for (const HubVersion& version : std::views::reverse(versions)) {
    if (version.sequence >= before) continue;
    if (!version.head.deleted) return version.head;
    if (StoreOf(version.head.rev.node) != StoreOf(purge.node)) break;
    before = version.sequence;
  }
  return std::nullopt;
}

// For each registered filter of a scope, a token that has only that one.
class PossibleTokens final {
 public:
  // The hub has not noted which token pushed the purge, so all that could have must allow it, and
  // it erases what they all cover. Returns the filters of that erasure, or nothing.
  absl::StatusOr<std::optional<std::vector<Document>>> FiltersOfPurge(
      Fiber& fiber, const machine::StoreView& view, const std::string& key, const Edit& purge) {
    RETURN_IF_ERROR(Load(fiber, view, ScopeOfKey(key)));
    std::vector<Document> filters;
    if (tokens_.empty()) return filters;
    ASSIGN_OR_RETURN(const auto checked, FindCheckedVersion(fiber, view, key, purge.head.rev));
    const Edit write{checked.value_or(purge.head), {}, {}};
    for (const TokenFilters& token : tokens_) {
      if (token.RefusalOf(write, {})) continue;
      ASSIGN_OR_RETURN(const bool allows, token.AllowsPurge(fiber, view, key, purge));
      if (!allows || filters.size() == kJoinedFiltersMax) return std::nullopt;
      filters.push_back(token.texts()[0]);
    }
    if (filters.size() > 1) filters = {Document{{"$and", BuildArray(filters)}}};
    return filters;
  }

 private:
  absl::Status Load(Fiber& fiber, const machine::StoreView& view, const std::string& scope) {
    if (std::exchange(scope_, scope) == scope) return absl::OkStatus();
    tokens_.clear();
    std::string prefix = FilterKey(scope, 0);
    prefix.resize(prefix.size() - sizeof(uint64_t));
    const auto row = view.NewIterator(Column::kPrimary);
    for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix);
         row->Next(fiber)) {
      Claims claims;
      claims.filters = {FromBigEndian(row->key().substr(prefix.size()))};
      ASSIGN_OR_RETURN(tokens_.emplace_back(), TokenFilters::Load(fiber, view, claims, scope));
    }
    return row->status();
  }

  std::string scope_;
  std::vector<TokenFilters> tokens_;
};

}  // namespace

absl::StatusOr<bool> WouldEraseLaterWrite(Fiber& fiber, const machine::StoreView& view,
                                          const std::string& key, const Edit& purge) {
  if (!IsPurgeAfterRestore(purge)) return false;
  return CoversLaterWrite(fiber, view, key, {purge.head.rev});
}

absl::StatusOr<std::optional<std::vector<Revision>>> FindVersionsBeforeReuse(
    Fiber& fiber, const machine::StoreView& view, const std::string& key, const Erasure& erasure,
    const Heads& heads) {
  if (heads.all.empty() || heads.winner()->rev <= erasure.rev) return std::nullopt;
  ASSIGN_OR_RETURN(const bool is_written, CoversLaterWrite(fiber, view, key, erasure));
  if (is_written) return std::nullopt;
  std::vector<Revision> covered;
  const auto is_covered = [&](const Revision& rev) { return std::ranges::contains(covered, rev); };
  // Any other base was trimmed, and may have been a covered version.
  std::set<Revision> known_bases{Revision(), erasure.rev};
  const std::string prefix = HubVersionPrefix(key);
  const auto row = view.NewIterator(Column::kHistory);
  // A version has a greater revision than those that it replaces, so it comes after them.
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(row->value()));
    const Head& head = version.head;
    known_bases.insert(head.rev);
    if (head.deleted) continue;
    if (Covers(erasure, FromPortable(head.document))) {
      // Bookkeeping may be newer than the purge, and may then be the winner.
      if (head.rev > erasure.rev) return std::nullopt;
      covered.push_back(head.rev);
    } else if (head.rev < erasure.rev || !known_bases.contains(version.base) ||
               is_covered(version.base) || std::ranges::any_of(version.resolves, is_covered)) {
      return std::nullopt;
    }
  }
  RETURN_IF_ERROR(row->status());
  return covered;
}

absl::StatusOr<bool> PrecedesDocument(Fiber& fiber, const machine::StoreView& view,
                                      const std::string& key, const Edit& purge,
                                      const Heads& heads) {
  if (std::ranges::all_of(heads.all, &Head::deleted)) return false;
  const std::string prefix = HubVersionPrefix(key);
  std::set<Revision> deletions;
  const auto row = view.NewIterator(Column::kHistory);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(row->value()));
    if (version.head.deleted) {
      deletions.insert(version.head.rev);
      continue;
    }
    // If the oldest version is an edit, the purge's store may have had the trimmed ones before it.
    const bool is_first = version.base.none() || deletions.contains(version.base);
    return version.head.rev > purge.head.rev && (is_first || purge.base.none());
  }
  RETURN_IF_ERROR(row->status());
  return false;
}

void ResendDocument(machine::StoreTransaction& store, const std::string& key, HubScope& counts,
                    HubDocument& document) {
  if (std::ranges::all_of(document.heads.all, &Head::deleted)) return;
  const std::string scope = ScopeOfKey(key);
  store.Delete(Column::kIndex, ChangeKey(scope, document.heads.sequence));
  document.heads.sequence = ++counts.last;
  store.Put(Column::kIndex, ChangeKey(scope, counts.last), key);
  store.Put(Column::kPrimary, key, EncodeHubDocument(document));
}

bool HasRoomForErasure(const HubDocument& document, const Erasure& erasure,
                       const std::vector<Document>& own_filters) {
  std::vector<Erasure> erasures = ErasuresOf(document);
  AddErasure(erasure, erasures);
  size_t bytes = 0;
  for (const Erasure& one : erasures) {
    for (const Document& filter : one.filters) bytes += filter.bytes().size();
  }
  if (std::ranges::is_permutation(erasure.filters, own_filters))
    return bytes <= kFilterBytesMax && erasures.size() <= kErasuresMax;
  return bytes <= kChosenFilterBytesMax && erasures.size() <= kChosenErasuresMax;
}

absl::Status DescribeErasedVersions(Fiber& fiber, const machine::StoreView& view,
                                    const std::string& key, Erasure& erasure) {
  if (erasure.filters.empty()) return absl::OkStatus();
  const std::string prefix = HubVersionPrefix(key);
  const auto row = view.NewIterator(Column::kHistory);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(row->value()));
    const std::string document = version.head.deleted ? "" : FromPortable(version.head.document);
    if (!Covers(erasure, document)) continue;
    NoteErased(version.head.rev, erasure);
    if (version.head.deleted) continue;
    for (const Document& filter : erasure.filters)
      erasure.is_shared = erasure.is_shared || MayMatchOtherValues(filter, document);
  }
  return row->status();
}

absl::Status NoteOvertakenPurges(Fiber& fiber, const machine::StoreView& view,
                                 const std::string& key, const Revision& purge,
                                 HubDocument& document) {
  const std::string prefix = HubVersionPrefix(key);
  const auto row = view.NewIterator(Column::kHistory);
  for (row->Seek(fiber, HubVersionKey(key, purge) + '\0');
       row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(row->value()));
    if (IsPurge({version.head, version.base, version.resolves}) ||
        version.head.rev == document.heads.erased)
      document.forgotten = std::max(document.forgotten, version.head.rev);
  }
  return row->status();
}

absl::Status FinishEarlierPurges(Fiber& fiber, machine::StoreTransaction& store,
                                 HubChanges& changes) {
  PossibleTokens tokens;
  const std::string prefix = HubDocumentPrefix("");
  const auto row = store.NewIterator(Column::kPrimary);
  for (row->Seek(fiber, prefix); row->Valid() && row->key().starts_with(prefix); row->Next(fiber)) {
    const std::string key(row->key());
    ASSIGN_OR_RETURN(HubDocument document, DecodeHubDocument(row->value()));
    ASSIGN_OR_RETURN(const auto purge, FindPurgeAmong(fiber, store, key, document.heads));
    if (!purge) continue;
    ASSIGN_OR_RETURN(const auto filters, tokens.FiltersOfPurge(fiber, store, key, *purge));
    if (!filters || !HasRoomForErasure(document, {purge->head.rev, *filters}, *filters)) continue;
    Erasure erasure{purge->head.rev, *filters};
    RETURN_IF_ERROR(DescribeErasedVersions(fiber, store, key, erasure));
    const std::string scope = ScopeOfKey(key);
    ASSIGN_OR_RETURN(HubScope counts, ReadScope(fiber, store, scope));
    counts.has_filtered_purges = counts.has_filtered_purges || !filters->empty();
    RETURN_IF_ERROR(NoteOvertakenPurges(fiber, store, key, purge->head.rev, document));
    RETURN_IF_ERROR(
        changes.Erase(fiber, scope, key, *purge, std::move(erasure), ++counts.last, document));
    store.Put(Column::kPrimary, ScopeKey(scope), EncodeHubScope(counts));
    RETURN_IF_ERROR(RequestFilePurge(fiber, store).status());
  }
  return row->status();
}

}  // namespace lockstep::docs
