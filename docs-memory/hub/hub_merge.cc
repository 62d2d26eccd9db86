#include "docs-memory/hub/hub_merge.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/hub/field_merge.h"
#include "docs-memory/hub/hub_catalog.h"
#include "docs-memory/hub/hub_change.h"
#include "docs-memory/hub/hub_schema.h"
#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/merge_request.h"
#include "docs-memory/store/portable.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// Of the history that a merge reads.
constexpr size_t kPastWritesMax = 64;
constexpr size_t kPastBytesMax = size_t{1} << 20;

// LangGraph's store replaces an item whole, and derives its text from its value.
bool IsFrameworkItem(const Head& head) {
  return !head.deleted && FindField(head.document, "path") && FindField(head.document, "value") &&
         FindField(head.document, "updatedAt");
}

bool IsNamedBy(const Edit& edit, const Head& head) {
  return head.rev == edit.base || std::ranges::count(edit.resolves, head.rev) > 0;
}

bool MayNeedMerge(const HubDocument& document, const Edit& edit) {
  // Node 0 is the hub's, for erasures.
  if (IsSameWrite(edit.head.rev, edit.base) || edit.head.rev.node == 0) return false;
  const Head* const winner = document.heads.winner();
  if (winner == nullptr) return !edit.base.none() && edit.base < document.grave;
  if (winner->rev != edit.base) return true;
  // Only with a winner from the hub has the author surely pulled the losers too.
  if (edit.head.deleted && StoreOf(winner->rev.node) != 0) return false;
  // The losers get the edit too, so that they keep differing only where they conflict.
  return !winner->deleted && std::ranges::any_of(document.heads.all, [&](const Head& head) {
    return !head.deleted && !IsNamedBy(edit, head);
  });
}

class MergePlanner final {
 public:
  MergePlanner(const machine::StoreView& view, const MergeInput& input)
      : view_(view),
        input_(input),
        edit_(input.edit),
        heads_(input.document.heads),
        key_(HubDocumentKey(input.scope, input.document.collection, KeyOf(input.document.id))) {}

  absl::StatusOr<std::vector<Edit>> Run(Fiber& fiber) {
    ASSIGN_OR_RETURN(const bool merges, LoadRules(fiber));
    if (!merges) return plan_;
    ASSIGN_OR_RETURN(const bool is_uploaded, WasUploaded(fiber, edit_.head.rev));
    merge_.is_upload = is_uploaded && !input_.request.Find("base");
    merge_.is_on_winner = heads_.winner() != nullptr && heads_.winner()->rev == edit_.base;
    if (!merge_.is_on_winner) RETURN_IF_ERROR(LoadHistory(fiber));
    if (merge_.is_upload && IsLoserOfEarlierMerge()) return plan_;
    RETURN_IF_ERROR(LoadSeen(fiber));
    if (merge_.is_upload && merge_.seen.empty()) DoWithoutAncestor();
    if (merge_.seen.empty()) {
      // Nothing tells a tag from a correction, so the deletion shows as a conflict.
      if (heads_.all.empty() && !edit_.head.deleted && input_.has_missed_tombstones)
        Replace({edit_.head.rev}, {edit_.head, Tombstone()});
      return plan_;
    }
    merge_.edited = edit_.head;
    if (heads_.winner() == nullptr || heads_.winner()->deleted) {
      RETURN_IF_ERROR(PlanOnDeleted(fiber));
    } else {
      PlanOnLive();
    }
    return plan_;
  }

 private:
  absl::StatusOr<bool> LoadRules(Fiber& fiber) {
    const std::string& collection = input_.document.collection;
    ASSIGN_OR_RETURN(auto policy, ReadSharedPolicy(fiber, view_, input_.scope, collection));
    ASSIGN_OR_RETURN(const bool has_memories,
                     HasSharedIndex(fiber, view_, input_.scope, collection, kMemoryScopeIndex));
    const auto asked = RulesOfRequest(input_.request);
    if (!asked && !has_memories && !policy.merge_fields) return false;
    merge_.rules = asked.value_or(has_memories ? MergeRules::kMemory : MergeRules::kFields);
    if (merge_.rules == MergeRules::kMemory &&
        (IsFrameworkItem(edit_.head) || std::ranges::any_of(heads_.all, IsFrameworkItem)))
      return false;
    shared_.SetPolicy(std::move(policy));
    ASSIGN_OR_RETURN(hub_schema_, schemas_.Of(fiber, view_, input_.scope, collection));
    return true;
  }

  // For bookkeeping that the hub has refused, finds the version that it was made on.
  absl::StatusOr<std::optional<HubVersion>> FindVersion(Fiber& fiber, const Revision& rev) const {
    const std::string first = HubVersionKey(key_, {rev.ms, rev.counter, 0});
    const auto row = view_.NewIterator(machine::Column::kHistory);
    for (row->SeekBefore(fiber, HubVersionKey(key_, rev) + '\0');
         row->Valid() && row->key() >= first; row->Previous(fiber)) {
      ASSIGN_OR_RETURN(HubVersion version, DecodeHubVersion(row->value()));
      if (IsSameWrite(version.head.rev, rev)) return std::optional(std::move(version));
    }
    RETURN_IF_ERROR(row->status());
    return std::optional<HubVersion>();
  }

  absl::StatusOr<bool> WasUploaded(Fiber& fiber, const Revision& rev) const {
    ASSIGN_OR_RETURN(const auto newest, view_.Get(fiber, machine::Column::kPrimary,
                                                  CopiedKey(input_.scope, StoreOf(rev.node))));
    return newest && newest->size() == kRevisionBytes && rev <= Revision::FromBytes(*newest);
  }

  // A store uploads the winner first. A loser names the same ancestors, but has not replaced the
  // winner's values.
  bool IsLoserOfEarlierMerge() const {
    const auto& writes = merge_.history.writes();
    return std::any_of(writes.upper_bound(edit_.head.rev), writes.end(), [this](const auto& later) {
      return later.second.is_upload && StoreOf(later.first.node) == 0 &&
             (edit_.head.deleted || later.first.node == edit_.head.rev.node);
    });
  }

  // As a whole version, the upload would win or lose by the last change of any field.
  void DoWithoutAncestor() {
    const Head* const winner = heads_.winner();
    if (winner == nullptr || winner->deleted || edit_.head.deleted || FollowsLostErasure()) return;
    merge_.lacks_ancestor = true;
    merge_.seen.emplace_back();
  }

  // Whether a restore has lost that version. Bookkeeping differs from its write only in the node.
  bool IsLost(const Revision& rev) const {
    const Revision first{rev.ms, rev.counter, 0};
    return first > forgotten_ && (first > input_.document.grave || !heads_.erased.none()) &&
           std::ranges::none_of(known_, [&](const Revision& one) { return IsSameWrite(one, rev); });
  }

  // An edit that seems to change only metadata may belong to a later insertion of the same content.
  bool MayFollowInsertion() const {
    return merge_.is_upload || heads_.Find(edit_.base) != nullptr || IsLost(edit_.base);
  }

  enum class Insertion { kNone, kPossible, kCertain };

  // Whether the document was inserted again, unseen by the author of this deletion.
  Insertion FindUnseenInsertion() const {
    std::vector<Revision> named = edit_.resolves;
    named.push_back(edit_.base);
    bool is_possible = merge_.is_upload && edit_.head.rev < forgotten_;
    for (const auto& [rev, write] : merge_.history.writes()) {
      // An upload may descend from any older version.
      if (merge_.is_upload ? rev < edit_.head.rev : merge_.history.MayDescend(named, rev)) continue;
      const Revision& base = write.parents.back();
      const bool is_merged = StoreOf(rev.node) == 0 && write.parents.size() > 1;
      if (!is_merged && deletions_.contains(base)) return Insertion::kCertain;
      is_possible = is_possible || write.is_upload || IsLost(base) ||
                    (base.none() && write.parents.size() == 1);
    }
    return is_possible ? Insertion::kPossible : Insertion::kNone;
  }

  bool FollowsLostErasure() const {
    return std::ranges::any_of(edit_.resolves, [this](const Revision& rev) {
      return rev.node == kPurgeMark.node && Revision{rev.ms, rev.counter, 0} > heads_.erased;
    });
  }

  // Leaves `merge_.seen` empty if the ancestor is unknown.
  absl::Status LoadSeen(Fiber& fiber) {
    if (edit_.base.none() && !edit_.resolves.empty()) return LoadAncestorOfUpload(fiber);
    if (edit_.base.none()) {
      const auto is_same = [&](const Head& head) {
        return ContentOf(head) == ContentOf(edit_.head);
      };
      if (std::ranges::all_of(heads_.all, is_same)) merge_.seen.emplace_back();
      return absl::OkStatus();
    }
    if (auto sent = BaseOfRequest(input_.request, edit_.head); sent && !merge_.is_on_winner) {
      merge_.seen.push_back(*std::move(sent));
    } else {
      RETURN_IF_ERROR(AddSeen(fiber, edit_.base));
    }
    if (merge_.seen.empty()) return absl::OkStatus();
    for (size_t i = 0; i < std::min(edit_.resolves.size(), kHeadsMax); ++i)
      RETURN_IF_ERROR(AddSeen(fiber, edit_.resolves[i]));
    return absl::OkStatus();
  }

  // A store that refills a restored hub names its ancestors, but no base if the hub has replaced
  // them all.
  absl::Status LoadAncestorOfUpload(Fiber& fiber) {
    // A stale upload must not undo a deletion, and a merge must not bring back erased fields.
    if (heads_.winner() == nullptr || heads_.winner()->deleted || FollowsLostErasure())
      return absl::OkStatus();
    std::vector<Revision> named = edit_.resolves;
    std::ranges::sort(named, std::greater());
    for (size_t i = 0; i < std::min(named.size(), kPastWritesMax) && merge_.seen.empty(); ++i)
      RETURN_IF_ERROR(AddSeen(fiber, named[i]));
    return absl::OkStatus();
  }

  absl::Status AddSeen(Fiber& fiber, const Revision& rev) {
    ASSIGN_OR_RETURN(const auto version, FindVersion(fiber, rev));
    if (version && input_.may_access(version->head))
      merge_.seen.emplace_back(merge_.rules, version->head);
    return absl::OkStatus();
  }

  uint64_t ContentOf(const Head& head) const { return FieldDigest(merge_.rules, head).content(); }

  // Two users may have chosen the same id, and must not get each other's fields.
  bool MayMix(const Head& head) const {
    const Head& own = edit_.head.deleted ? *heads_.winner() : edit_.head;
    const auto is_same = [&](std::string_view name) {
      return FindField(head.document, name) == FindField(own.document, name);
    };
    return input_.may_access(head) &&
           (merge_.rules != MergeRules::kMemory || (is_same("user") && is_same("agent")));
  }

  bool MayWrite(const Head& head) const {
    return Canonicalize(Document::FromBytes(head.document), kPortableRules).ok() &&
           input_.may_access(head) &&
           (hub_schema_ == nullptr || hub_schema_->Check(head.document).ok()) &&
           (shared_.schema == nullptr || shared_.policy.schema_warns ||
            shared_.schema->Check(FromPortable(head.document)).ok());
  }

  absl::Status LoadHistory(Fiber& fiber) {
    ASSIGN_OR_RETURN(const HubScope scope, ReadScope(fiber, view_, input_.scope));
    forgotten_ = std::max(scope.forgotten, input_.document.forgotten);
    const std::string prefix = HubVersionPrefix(key_);
    const auto row = view_.NewIterator(machine::Column::kHistory);
    std::map<Revision, PastWrite> writes;
    row->SeekBefore(fiber, KeyAfterPrefix(prefix));
    for (size_t count = 0, bytes = 0; count < kPastWritesMax && bytes < kPastBytesMax; ++count) {
      if (!row->Valid() || !row->key().starts_with(prefix)) break;
      bytes += row->value().size();
      ASSIGN_OR_RETURN(HubVersion version, DecodeHubVersion(row->value()));
      version.resolves.push_back(version.base);
      known_.insert(version.head.rev);
      if (const Head& head = version.head; head.deleted) {
        // A mere refresh may be stored with an expiry as its base.
        if (!IsSameWrite(head.rev, version.base)) deletions_.insert(head.rev);
        known_.insert(version.resolves.begin(), version.resolves.end());
      } else {
        ASSIGN_OR_RETURN(const bool is_upload, WasUploaded(fiber, head.rev));
        writes[head.rev] = {
            {merge_.rules, head}, head.time_ms, std::move(version.resolves), is_upload};
      }
      row->Previous(fiber);
    }
    if (row->Valid() && row->key().starts_with(prefix))
      forgotten_ = std::max(forgotten_, RevisionIn(row->key()));
    std::vector<Revision> seen = edit_.resolves;
    // An upload may descend from any older version.
    seen.push_back(merge_.is_upload ? edit_.head.rev : edit_.base);
    merge_.history = WriteHistory(std::move(writes), seen);
    return row->status();
  }

  // Empty if the versions cannot be merged.
  std::vector<Head> Merge() const {
    if (merge_.versions.empty()) return {};
    auto merged = MergeFields(merge_);
    // Room for a tombstone and for the next change, so that no head is evicted.
    if (!merged || merged->size() + 2 > kHeadsMax ||
        !std::ranges::all_of(*merged, [this](const Head& head) { return MayWrite(head); }))
      return {};
    return *std::move(merged);
  }

  void PlanOnLive() {
    for (const Head& head : heads_.all) {
      if (!head.deleted && !MayMix(head)) return;
      if (!head.deleted) merge_.versions.push_back(head);
    }
    const auto was_seen = [this](const Head& head) {
      return HasSeenContent(merge_, ContentOf(head));
    };
    const bool deletes = edit_.head.deleted &&
                         (merge_.is_on_winner || std::ranges::all_of(merge_.versions, was_seen));
    // A deletion of changed content stays as a conflict. One tombstone is enough to show that.
    std::vector<Revision> replaced;
    for (const Head& head : heads_.all) {
      if (!head.deleted || edit_.head.deleted) replaced.push_back(head.rev);
    }
    if (edit_.head.deleted && std::ranges::any_of(merge_.versions, was_seen)) {
      if (const Insertion insertion = FindUnseenInsertion(); insertion != Insertion::kNone) {
        // In doubt the revisions choose the winner: an insertion's is above its deletion's.
        const bool must_win = insertion == Insertion::kCertain || !deletes;
        if (must_win && merge_.versions.size() < kHeadsMax) Replace(replaced, merge_.versions);
        return;
      }
    }
    if (deletes || !edit_.head.deleted) replaced.push_back(edit_.head.rev);
    Replace(replaced, deletes ? std::vector{Tombstone()} : Merge());
  }

  absl::Status PlanOnDeleted(Fiber& fiber) {
    std::vector<Revision> replaced;
    for (const Head& head : heads_.all) {
      if (head.deleted) replaced.push_back(head.rev);
    }
    replaced.push_back(edit_.head.rev);
    const FieldDigest& base = merge_.seen[0];
    if (edit_.head.deleted || base.is_deleted()) {
      Replace(replaced, {edit_.head});
      return absl::OkStatus();
    }
    ASSIGN_OR_RETURN(const bool has_expired, LoadLastLive(fiber));
    merge_.is_text_forgotten = !has_expired;
    std::vector<Head> merged = Merge();
    if (merged.empty()) merged = {edit_.head};
    if (has_expired) {
      Replace(replaced, std::move(merged));
    } else if (ContentOf(edit_.head) != base.content()) {
      if (heads_.all.empty()) merged.push_back(Tombstone());
      Replace({edit_.head.rev}, std::move(merged));
    } else if (!MayFollowInsertion()) {
      // The merged fields go into the history, for a correction that may still arrive.
      Replace(replaced, {merged[0]});
      Replace({plan_.back().head.rev}, {Tombstone()});
    }
    return absl::OkStatus();
  }

  // Loads the version before the deletion, if the history has it. True if no user deleted it.
  absl::StatusOr<bool> LoadLastLive(Fiber& fiber) {
    if (heads_.winner() == nullptr) {
      const int64_t expiry = merge_.seen[0].expires_ms();
      return expiry != 0 && expiry <= input_.now_ms && expiry != edit_.head.expires_ms;
    }
    ASSIGN_OR_RETURN(auto version, FindVersion(fiber, heads_.winner()->rev));
    const bool has_expired = version && IsSameWrite(version->head.rev, version->base);
    for (size_t i = 0; i < kHeadsMax && version && version->head.deleted; ++i) {
      ASSIGN_OR_RETURN(version, FindVersion(fiber, version->base));
    }
    if (version && !version->head.deleted && MayMix(version->head))
      merge_.versions.push_back(std::move(version->head));
    return has_expired;
  }

  static Head Tombstone() { return {.rev = {}, .deleted = true, .document = ""}; }

  // The first of `versions` gets the greatest revision, so it wins in stores of any release.
  void Replace(const std::vector<Revision>& replaced, std::vector<Head> versions) {
    CHECK(!replaced.empty());
    const Head* const winner = heads_.winner();
    const Head& newest = winner != nullptr && winner->rev > edit_.head.rev ? *winner : edit_.head;
    for (; !versions.empty(); versions.pop_back()) {
      Head& head = versions.back();
      head.rev = RevisionAfter(plan_.empty() ? newest.rev : plan_.back().head.rev, 0);
      head.rev.node = input_.writer;
      head.time_ms = newest.time_ms;
      plan_.push_back({std::move(head), replaced[0], {replaced.begin() + 1, replaced.end()}});
    }
  }

  const machine::StoreView& view_;
  const MergeInput& input_;
  const Edit& edit_;
  const Heads& heads_;
  const std::string key_;
  CollectionInfo shared_;
  HubSchemas schemas_;
  const Schema* hub_schema_ = nullptr;
  FieldMerge merge_;
  // From LoadHistory.
  std::set<Revision> deletions_;
  std::set<Revision> known_;  // kept, or named by a deletion
  Revision forgotten_;        // versions up to it may be trimmed or unread
  std::vector<Edit> plan_;
};

}  // namespace

absl::StatusOr<std::vector<Edit>> PlanMerge(Fiber& fiber, const machine::StoreView& view,
                                            const MergeInput& input) {
  if (!MayNeedMerge(input.document, input.edit)) return std::vector<Edit>();
  return MergePlanner(view, input).Run(fiber);
}

}  // namespace lockstep::docs
