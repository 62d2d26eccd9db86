#include "docs-memory/hub/hub_merge.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "docs-memory/bson/compare.h"
#include "docs-memory/hub/field_merge.h"
#include "docs-memory/hub/hub_catalog.h"
#include "docs-memory/hub/hub_change.h"
#include "docs-memory/hub/hub_epoch.h"
#include "docs-memory/hub/hub_schema.h"
#include "docs-memory/hub/tombstone_marks.h"
#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/merge_request.h"
#include "docs-memory/store/portable.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// Of an upload's ancestors, so many are looked up.
constexpr size_t kAncestorLookupsMax = 64;

// LangGraph's store replaces an item whole, and derives its text from its value.
bool IsFrameworkItem(const Head& head) {
  return !head.deleted && FindField(head.document, "path") && FindField(head.document, "value") &&
         FindField(head.document, "updatedAt");
}

bool EndsBeforeItBegins(const Head& memory) {
  if (memory.deleted) return false;
  const auto begin = FindField(memory.document, "at");
  const auto end = FindField(memory.document, "validUntil");
  return begin && end && begin->is(Type::kDate) && end->is(Type::kDate) &&
         end->int64() < begin->int64();
}

bool IsNamedBy(const Edit& edit, const Head& head) {
  return head.rev == edit.base || std::ranges::count(edit.resolves, head.rev) > 0;
}

bool MayNeedMerge(const HubDocument& document, const Edit& edit) {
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

  absl::StatusOr<MergePlan> Run(Fiber& fiber, bool is_pushed) {
    if (IsSameWrite(edit_.head.rev, edit_.base)) return MergePlan{{}, input_.document.stamps};
    ASSIGN_OR_RETURN(const auto rules, LoadRules(fiber));
    // Node 0 is the hub's, for erasures.
    if ((!rules && input_.document.stamps.empty()) || edit_.head.rev.node == 0) return MergePlan();
    RETURN_IF_ERROR(LoadStamps(fiber, rules));
    if (merge_.rules == MergeRules::kMemory &&
        (IsFrameworkItem(edit_.head) || std::ranges::any_of(heads_.all, IsFrameworkItem)))
      return MergePlan();
    if (is_pushed && !input_.request.Find("base")) {
      ASSIGN_OR_RETURN(const bool is_upload, WasUploaded(fiber, edit_.head.rev));
      if (is_upload) merge_.viewpoint = {.doubt = TickOf(edit_.head.rev), .upload = edit_.head.rev};
    }
    merge_.viewpoint.versions = edit_.resolves;
    merge_.viewpoint.versions.push_back(edit_.base);
    merge_.is_on_winner = heads_.winner() != nullptr && heads_.winner()->rev == edit_.base;
    RETURN_IF_ERROR(LoadSeen(fiber));
    RETURN_IF_ERROR(LoadMissedDeletion(fiber));
    const bool is_concurrent = has_missed_deletion_ || MayNeedMerge(input_.document, edit_);
    if (is_pushed && rules && is_concurrent && !IsLoserOfEarlierMerge())
      RETURN_IF_ERROR(Plan(fiber));
    merge_.stamps.Record({edit_, merge_.viewpoint, merge_.seen, heads_, plan_, input_.now_ms});
    return MergePlan{std::move(plan_), EncodeFieldStamps(merge_.stamps)};
  }

 private:
  absl::StatusOr<std::optional<MergeRules>> LoadRules(Fiber& fiber) {
    const std::string& collection = input_.document.collection;
    ASSIGN_OR_RETURN(policy_, ReadSharedPolicy(fiber, view_, input_.scope, collection));
    if (const auto asked = RulesOfRequest(input_.request)) return asked;
    ASSIGN_OR_RETURN(const bool has_memories,
                     HasSharedIndex(fiber, view_, input_.scope, collection, kMemoryScopeIndex));
    if (has_memories) return std::optional(MergeRules::kMemory);
    return policy_.merge_fields ? std::optional(MergeRules::kFields) : std::nullopt;
  }

  // A change without rules is stamped too, if other stores merge the document.
  absl::Status LoadStamps(Fiber& fiber, std::optional<MergeRules> rules) {
    const HubDocument& document = input_.document;
    FieldStamps& stamps = merge_.stamps;
    if (!document.stamps.empty()) {
      ASSIGN_OR_RETURN(stamps, DecodeFieldStamps(document.stamps));
      stamps.EnterEpoch(input_.epoch, heads_, input_.now_ms);
    }
    merge_.rules = rules.value_or(stamps.rules);
    if (document.stamps.empty() || stamps.rules != merge_.rules)
      stamps = FieldStamps::Begin(merge_.rules, input_.epoch, heads_);
    if (!heads_.all.empty() || edit_.head.rev > document.grave) return absl::OkStatus();
    // An earlier document with this id may have had greater revisions.
    ASSIGN_OR_RETURN(const bool had_id,
                     MayHaveDroppedTombstone(fiber, view_, key_, edit_.head.rev));
    if (had_id) stamps.NoteLost(0, TickOf(document.grave));
    return absl::OkStatus();
  }

  // Uploads and the changes of older stores do not describe their base. Only the mark of a dropped
  // tombstone shows that they missed it, because the store may have pulled everything since.
  absl::Status LoadMissedDeletion(Fiber& fiber) {
    const bool lacks_base = merge_.is_upload() || (merge_.seen.empty() && !edit_.base.none());
    if (!heads_.all.empty() || !lacks_base) return absl::OkStatus();
    ASSIGN_OR_RETURN(const uint64_t tick, ReadTombstoneMark(fiber, view_, key_));
    has_missed_deletion_ =
        tick > TickOf(edit_.base) && std::ranges::count(edit_.resolves, tick, TickOf) == 0;
    if (tick == 0) {
      ASSIGN_OR_RETURN(has_missed_deletion_, MayHaveMissedUnmarkedDeletion(fiber));
    }
    if (has_missed_deletion_) merge_.seen.clear();
    return absl::OkStatus();
  }

  // Marks go too, and an older hub left none. A deletion that the author has missed follows an
  // ancestor of his change. For an upload it also follows the restore.
  absl::StatusOr<bool> MayHaveMissedUnmarkedDeletion(Fiber& fiber) const {
    Revision since = edit_.head.rev;
    for (const Revision& rev : merge_.viewpoint.versions) {
      if (!rev.none() && rev.node != kPurgeMark.node) since = std::min(since, rev);
    }
    ASSIGN_OR_RETURN(const uint64_t restored_ms, ReadEpochStart(fiber, view_));
    if (merge_.is_upload() && restored_ms != 0) since = std::min(since, {restored_ms, 0, 0});
    if (since >= input_.document.grave) return false;
    return MayHaveDroppedTombstone(fiber, view_, key_, since);
  }

  absl::Status Plan(Fiber& fiber) {
    shared_.SetPolicy(policy_);
    ASSIGN_OR_RETURN(hub_schema_,
                     schemas_.Of(fiber, view_, input_.scope, input_.document.collection));
    merge_.edited = edit_.head;
    const Head* const winner = heads_.winner();
    if (winner == nullptr || winner->deleted) return PlanOnDeleted(fiber);
    // As a whole version, an upload would win or lose by the last change of any field.
    merge_.lacks_ancestor = merge_.seen.empty() && merge_.is_upload() && !FollowsLostErasure();
    if (merge_.lacks_ancestor) merge_.seen.emplace_back();
    if (!merge_.seen.empty()) PlanOnLive();
    return absl::OkStatus();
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
    const auto is_its_winner = [this](const Revision& later) {
      return StoreOf(later.node) == 0 && (edit_.head.deleted || later.node == edit_.head.rev.node);
    };
    return merge_.is_upload() &&
           std::ranges::any_of(merge_.stamps.OpaqueAfter(edit_.head.rev), is_its_winner);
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
      RETURN_IF_ERROR(See(fiber, edit_.base));
    } else {
      RETURN_IF_ERROR(AddSeen(fiber, edit_.base));
    }
    if (merge_.seen.empty()) return absl::OkStatus();
    for (size_t i = 0; i < std::min(edit_.resolves.size(), kHeadsMax); ++i) {
      const Revision& rev = edit_.resolves[i];
      if (auto sent = ResolvedOfRequest(input_.request, edit_.head, rev)) {
        merge_.seen.push_back(*std::move(sent));
        RETURN_IF_ERROR(See(fiber, rev));
      } else if (heads_.Find(rev) != nullptr ||
                 (!merge_.is_upload() && rev != RestoredOfRequest(input_.request))) {
        // An upload also names the ancestors of its base, and a restore the version that it
        // repeats.
        RETURN_IF_ERROR(AddSeen(fiber, rev));
      }
    }
    return absl::OkStatus();
  }

  // A store that refills a restored hub names its ancestors, but no base if the hub has replaced
  // them all.
  absl::Status LoadAncestorOfUpload(Fiber& fiber) {
    // A stale upload must not undo a deletion, and a merge must not bring back erased fields.
    if (heads_.winner() == nullptr || heads_.winner()->deleted || FollowsLostErasure())
      return absl::OkStatus();
    return LoadNewestAncestor(fiber);
  }

  absl::Status LoadNewestAncestor(Fiber& fiber) {
    std::vector<Revision> named = edit_.resolves;
    std::ranges::sort(named, std::greater());
    for (size_t i = 0; i < std::min(named.size(), kAncestorLookupsMax) && merge_.seen.empty(); ++i)
      RETURN_IF_ERROR(AddSeen(fiber, named[i]));
    return absl::OkStatus();
  }

  absl::Status AddSeen(Fiber& fiber, const Revision& rev) {
    const Head* head = heads_.Find(rev);
    std::optional<HubVersion> version;
    if (head == nullptr) {
      ASSIGN_OR_RETURN(version, FindVersion(fiber, rev));
      if (version) head = &version->head;
    }
    if (head == nullptr || !input_.may_access(*head)) return absl::OkStatus();
    merge_.seen.emplace_back(merge_.rules, *head);
    return See(fiber, rev);
  }

  absl::Status See(Fiber& fiber, const Revision& rev) {
    const Head* const winner = heads_.winner();
    // No version of this trunk is above its winner.
    if (winner == nullptr || TickOf(rev) > TickOf(winner->rev)) return absl::OkStatus();
    bool is_known = rev == winner->rev;
    if (!is_known && TickOf(rev) <= merge_.stamps.lost_until) {
      ASSIGN_OR_RETURN(const auto version, FindVersion(fiber, rev));
      ASSIGN_OR_RETURN(const bool was_lost, WasUploaded(fiber, rev));
      is_known = version && !was_lost;
    }
    merge_.stamps.See(rev, edit_.head.rev.node, is_known, merge_.viewpoint);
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

  // One device has ended a fact, and another has let it begin anew after that.
  bool MakesEmptyPeriod(const Head& merged) const {
    return merge_.rules == MergeRules::kMemory && EndsBeforeItBegins(merged) &&
           !EndsBeforeItBegins(edit_.head) &&
           std::ranges::none_of(merge_.versions, EndsBeforeItBegins);
  }

  bool MayWrite(const Head& head) const {
    return Canonicalize(Document::FromBytes(head.document), kPortableRules).ok() &&
           input_.may_access(head) && !MakesEmptyPeriod(head) &&
           (hub_schema_ == nullptr || hub_schema_->Check(head.document).ok()) &&
           (shared_.schema == nullptr || shared_.policy.schema_warns ||
            shared_.schema->Check(FromPortable(head.document)).ok());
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
    if (edit_.head.deleted) return PlanDeletion();
    std::vector<Revision> replaced = RevisionsOfHeads(/*deleted=*/false);
    replaced.push_back(edit_.head.rev);
    Replace(replaced, Merge());
  }

  std::vector<Revision> RevisionsOfHeads(bool deleted) const {
    std::vector<Revision> revs;
    for (const Head& head : heads_.all) {
      if (head.deleted == deleted) revs.push_back(head.rev);
    }
    return revs;
  }

  // A memory that was inserted again has another date.
  static bool HasSameContentAndDate(const FieldDigest& a, const FieldDigest& b) {
    return a.content() == b.content() && a.Of({"text"}) == b.Of({"text"});
  }

  // Whether the author of the deletion saw what it would take from that version.
  Sight SightOfContent(const Head& version) const {
    const Viewpoint& viewpoint = merge_.viewpoint;
    const FieldDigest digest(merge_.rules, version);
    Sight sight = Sight::kSeen;
    bool may_follow = true;
    for (const FieldWrite* write : merge_.stamps.WritesOfContent(version)) {
      sight = std::max(sight, viewpoint.Of(*write));
      may_follow = may_follow && viewpoint.MayFollow(*write);
    }
    if (sight == Sight::kSeen &&
        std::ranges::count(merge_.seen, digest.content(), &FieldDigest::content) > 0)
      return sight;
    if (merge_.is_upload()) return may_follow ? Sight::kDoubtful : Sight::kUnseen;
    if (version.rev != heads_.winner()->rev) {
      // A loser that was kept only in doubt must not bring the document back.
      const bool had_doubts = merge_.stamps.lost_until != 0 || merge_.stamps.writes[0].is_opaque;
      if (sight != Sight::kSeen) return sight;
      return had_doubts ? Sight::kDoubtful : Sight::kUnseen;
    }
    return HasSameContentAndDate(digest, merge_.seen[0]) ? sight : Sight::kUnseen;
  }

  // A deletion of changed content stays as a conflict. One tombstone is enough to show that. In
  // doubt the deletion wins, and the live versions stay as the conflict.
  void PlanDeletion() {
    Sight sight = Sight::kSeen;
    for (const Head& version : merge_.versions) {
      if (!merge_.is_on_winner) sight = std::max(sight, SightOfContent(version));
    }
    std::vector<Revision> replaced;
    for (const Head& head : heads_.all) {
      if (head.deleted || sight != Sight::kDoubtful) replaced.push_back(head.rev);
    }
    if (sight == Sight::kUnseen) return Replace(replaced, Merge());
    replaced.push_back(edit_.head.rev);
    Replace(replaced, {Tombstone()});
  }

  // An upload may be a new insertion, so it stays. But it cannot follow a deletion that arrived
  // after the restore, and wins over that only if it is known to have other content.
  absl::Status PlanUploadOnDeleted(Fiber& fiber) {
    if (!merge_.viewpoint.Predates(merge_.stamps.deleted_ms) || merge_.rules != MergeRules::kMemory)
      return absl::OkStatus();
    ASSIGN_OR_RETURN(const bool has_expired, LoadLastLive(fiber));
    const auto is_same = [this](const Head& last) {
      return HasSameContentAndDate({merge_.rules, last}, {merge_.rules, edit_.head});
    };
    if (!has_expired && std::ranges::all_of(merge_.versions, is_same)) {
      Replace(RevisionsOfHeads(/*deleted=*/true), {Tombstone()});
      return absl::OkStatus();
    }
    if (has_expired || edit_.head.rev > heads_.winner()->rev || FollowsLostErasure())
      return absl::OkStatus();
    // A lost correction shows, as it would have if it had arrived first.
    RETURN_IF_ERROR(LoadNewestAncestor(fiber));
    if (!merge_.seen.empty() && merge_.seen[0].content() != ContentOf(edit_.head))
      Replace({edit_.head.rev}, {edit_.head});
    return absl::OkStatus();
  }

  absl::Status PlanOnDeleted(Fiber& fiber) {
    if (merge_.seen.empty()) {
      if (edit_.head.deleted) return absl::OkStatus();
      if (!heads_.all.empty()) return PlanUploadOnDeleted(fiber);
      // Nothing tells a tag from a correction, so the deletion shows as a conflict.
      if (has_missed_deletion_ || input_.has_missed_tombstones)
        Replace({edit_.head.rev}, {edit_.head, Tombstone()});
      return absl::OkStatus();
    }
    std::vector<Revision> replaced = RevisionsOfHeads(/*deleted=*/true);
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
    } else if (merge_.is_upload()) {
      return PlanUploadOnDeleted(fiber);
    } else if (heads_.Find(edit_.base) != nullptr) {
      // The base has lost against the deletion, and metadata does not change that.
      Replace(RevisionsOfHeads(/*deleted=*/true), {Tombstone()});
    } else if (heads_.all.empty() || TickOf(edit_.base) <= TickOf(heads_.winner()->rev)) {
      // A later base was lost in a restore, and may belong to a new insertion.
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
  CollectionPolicy policy_;
  CollectionInfo shared_;
  HubSchemas schemas_;
  const Schema* hub_schema_ = nullptr;
  FieldMerge merge_;
  bool has_missed_deletion_ = false;
  std::vector<Edit> plan_;
};

}  // namespace

absl::StatusOr<MergePlan> PlanMerge(Fiber& fiber, const machine::StoreView& view,
                                    const MergeInput& input) {
  return MergePlanner(view, input).Run(fiber, /*is_pushed=*/true);
}

absl::StatusOr<std::string> StampOwnEdit(Fiber& fiber, const machine::StoreView& view,
                                         std::string_view scope, const HubDocument& document,
                                         const Edit& edit, uint64_t epoch, int64_t now_ms) {
  const Document request;
  const auto may_access = [](const Head&) { return true; };
  const MergeInput input{scope, document, edit, request, 0, epoch, now_ms, false, may_access};
  ASSIGN_OR_RETURN(MergePlan plan, MergePlanner(view, input).Run(fiber, /*is_pushed=*/false));
  return std::move(plan.stamps);
}

}  // namespace lockstep::docs
