#include "docs-memory/sync/lost_versions.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/algorithm/container.h"
#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/document_past.h"
#include "docs-memory/store/erasure.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

// An upload names this many of the versions that it replaces, besides the hub's heads, so that
// stores that are further behind do not upload them as conflicts.
constexpr size_t kAncestorsMax = 32;

class VersionComparison final {
 public:
  VersionComparison(const RefillRules& rules, const KnownVersions& known, const DocumentPast& past,
                    PulledDocument& pulled)
      : rules_(rules), known_(known), past_(past), pulled_(pulled) {
    for (const Revision& rev : known.revs) {
      if (rev.node != kPurgeMark.node) {
        at_hub_.insert(rev);
      } else {
        reported_erasure_ = std::max(reported_erasure_, rev);
      }
    }
    for (const Head& head : pulled.heads.all) at_hub_.insert(head.rev);
    if (!at_hub_.empty()) newest_ = *at_hub_.rbegin();
    for (const QueuedChange& change : past.queued) {
      if (!absl::c_linear_search(pulled.dropped, change.number)) continue;
      at_hub_.insert(change.mutation.base);
      at_hub_.insert(change.mutation.resolves.begin(), change.mutation.resolves.end());
    }
  }

  // A purge that the hub has lost goes before the document's other uploads. It keeps its revision,
  // by which the hub judges what it has covered. A greater erasure that includes it makes it
  // needless: the purge's author had not seen that erasure, and so no version that followed it.
  void PlanPurges() {
    for (const Erasure& erasure : past_.erasures) {
      const Revision& rev = erasure.rev;
      if (!rules_.may_push || rev.node == 0 || IsSurpassed(erasure, hub_erasures_) || IsQueued(rev))
        continue;
      const Head* const kept = past_.confirmed.Find(rev);
      const int64_t time_ms = kept != nullptr ? kept->time_ms : static_cast<int64_t>(rev.ms);
      Edit& purge = pulled_.lost.emplace_back(UploadOf({rev, true, time_ms, 0, ""}, {}));
      if (!erasure.filters.empty()) purge.resolves.push_back(MarkOfErasure(rev));
      purge.resolves.push_back(kPurgeMark);
      repeats_purge_ = rev == past_.erased;
    }
  }

  // Takes what the store's own erasures have covered out of the hub's state. True if the hub has
  // such text, and the store cannot repeat the erasure.
  bool ApplyLostErasures() {
    bool is_lost = false;
    bool is_repeated = rules_.may_push;
    for (const Erasure& own : past_.erasures) {
      if (own.filters.empty()) pulled_.heads.erased = std::max(pulled_.heads.erased, own.rev);
      std::erase_if(pulled_.filtered_purges, [&](const Erasure& purge) {
        return purge.rev < own.rev && Includes(own, purge);
      });
      if (IsSurpassed(own, hub_erasures_)) continue;
      is_lost = true;
      is_repeated = is_repeated && own.rev.node != 0;
    }
    if (!is_lost) return false;
    const size_t erased = std::erase_if(
        pulled_.heads.all, [&](const Head& head) { return !head.deleted && WasErased(head); });
    return erased > 0 && !is_repeated;
  }

  bool IsLost(const Head& head) const {
    return IsMissing(head.rev) && !IsCoveredByNewErasure(head);
  }

  // `seen`: the revisions in the local history. `node`: this store's. False: the user must decide.
  bool PlanUploads(std::set<Revision> seen, uint64_t node) {
    const auto is_own_loss = [&](const Revision& rev) {
      return StoreOf(rev.node) == StoreOf(node) && rev > known_.forgotten && IsMissing(rev) &&
             !rules_.rejected.contains(rev);
    };
    const bool has_own_loss = absl::c_any_of(seen, is_own_loss) ||
                              absl::c_any_of(past_.confirmed.all, [&](const Head& head) {
                                return is_own_loss(head.rev);
                              });
    std::erase_if(seen, [&](const Revision& rev) {
      return past_.confirmed.Find(rev) != nullptr || IsQueued(rev) || rules_.rejected.contains(rev);
    });
    for (const Head& head : past_.confirmed.all) {
      if (!IsLost(head) || (repeats_purge_ && head.rev == past_.erased)) continue;
      if (HubKnowsWriteOf(head)) {
        PlanBookkeeping(head);
        continue;
      }
      Edit edit = UploadOf(head, seen);
      const bool is_visible = &head == past_.confirmed.winner() && !IsHiddenByQueue(head);
      const bool expires_early = is_visible && HubExpiredAnOlderVersion(head);
      const bool is_displaced = IsDisplaced(head);
      // A conflict cannot be written again. Nor may a version that a store reports as purged, even
      // if its token could not repeat the whole purge: a new revision would bring the text back for
      // good. If the hub rejects the version, its dead letter keeps it, until a purge covers that.
      const bool must_try =
          is_displaced && (&head != past_.confirmed.winner() || head.rev < reported_erasure_);
      if (rules_.may_push && (must_try || (!MayHaveBeenForgotten(edit) && !expires_early))) {
        pulled_.lost.push_back(std::move(edit));
        continue;
      }
      // An upload would have merged it with the hub's later version, or kept it as a conflict.
      const bool is_unsent = !rules_.may_push && !MayHaveBeenForgotten(edit) &&
                             ((has_own_loss && !head.deleted) || IsConcurrentWithHub(head));
      const bool is_unmerged = IsBetweenErasureAndLaterWrite(head) && IsConcurrentWithHub(head);
      const bool is_loss = expires_early || is_displaced ||
                           (is_visible && (is_unsent || is_unmerged || WouldGoBack(head)));
      if (!is_loss || rules_.missing == MissingAtHub::kDrop) continue;
      if (IsUseCount(pulled_.collection, pulled_.id)) continue;
      if (rules_.missing == MissingAtHub::kRefuse || !rules_.may_push) return false;
      if (IsHiddenByQueue(head)) {
        // The hub will reject the queued changes, so the new version includes them.
        seen.insert(head.rev);
        edit = UploadOf(Current(), seen);
      }
      Reissue(std::move(edit));
    }
    return true;
  }

 private:
  bool IsMissing(const Revision& rev) const {
    const bool was_erased = !known_.is_taken && rev <= reported_erasure_;
    // Unlike IsQueued, this ignores queued bookkeeping, such as an expiry with the same revision.
    // The hub drops bookkeeping whose base it lacks, so the version still needs an upload.
    const bool will_be_pushed = absl::c_any_of(past_.queued, [&](const QueuedChange& change) {
      return change.mutation.rev == rev && !KeepsTimeOfBase(change.mutation);
    });
    return !at_hub_.contains(rev) && !was_erased && !will_be_pushed;
  }

  bool WasErased(const Head& head) const {
    const auto has_erased = [&](const Erasure& erasure) {
      return head.rev < erasure.rev && Covers(erasure, head.document);
    };
    return absl::c_any_of(past_.erasures, has_erased) &&
           past_.confirmed.Find(head.rev) == nullptr && !IsQueued(head.rev);
  }

  // An erasure that is news to the store takes every version here that it covers. But a purge that
  // was repeated after a restore may be older than they are. And a store knows only its last
  // erasures: one with a greater revision may have reached the hub before those, and be no news.
  bool IsCoveredByNewErasure(const Head& head) const {
    const Head& own = *past_.confirmed.winner();
    return absl::c_any_of(hub_erasures_, [&](const Erasure& erasure) {
      if (IsSurpassed(erasure, past_.erasures) || !Covers(erasure, head.document)) return false;
      if (own.deleted || own.rev <= NewestErased(erasure)) return true;
      return past_.erasures.empty() &&
             !IsPurgeAfterRestore({{erasure.rev, true, 0, 0, ""}, {}, known_.revs});
    });
  }

  // Whether another user's document may have taken the place of this lost version.
  bool IsDisplaced(const Head& head) const {
    if (!known_.is_taken || head.deleted) return false;
    return &head == past_.confirmed.winner() ? !Current().deleted
                                             : !Covers(hub_erasures_, head.document);
  }

  Head Current() const {
    return past_.queued.empty() ? *past_.confirmed.winner()
                                : EditOf(past_.queued.back().mutation).head;
  }

  bool HubKnowsWriteOf(const Head& head) const {
    return absl::c_any_of(at_hub_, [&](const Revision& rev) { return IsSameWrite(rev, head.rev); });
  }

  // Whether the hub shows a document whose authors cannot have seen this lost version.
  bool IsConcurrentWithHub(const Head& head) const {
    const Head* const theirs = pulled_.heads.winner();
    return known_.uploaded && head.rev > *known_.uploaded && theirs != nullptr &&
           !theirs->deleted && theirs->document != head.document;
  }

  // The hub lacks at most bookkeeping, which is never worth a failed sync.
  void PlanBookkeeping(const Head& head) {
    const Head* const theirs = HeadOfWrite(pulled_.heads, head.rev);
    if (rules_.may_push && theirs != nullptr && theirs->rev < head.rev)
      pulled_.lost.push_back({head, theirs->rev, {}});
  }

  bool IsHiddenByQueue(const Head& head) const {
    return absl::c_any_of(
        past_.queued, [&](const QueuedChange& change) { return change.mutation.rev > head.rev; });
  }

  bool IsQueued(const Revision& rev) const {
    return absl::c_any_of(past_.queued,
                          [&](const QueuedChange& change) { return change.mutation.rev == rev; });
  }

  Edit UploadOf(const Head& head, const std::set<Revision>& replaced) const {
    Edit edit;
    edit.head = head;
    std::set<Revision> named;
    for (auto rev = replaced.lower_bound(head.rev);
         rev != replaced.begin() && named.size() < kAncestorsMax;)
      named.insert(*--rev);
    for (const Head& theirs : pulled_.heads.all) {
      // If the hub refuses the purge, its versions may be later writes, and must stay.
      const bool is_erased = !repeats_purge_ && WasErased(theirs);
      if (theirs.rev > head.rev || (!replaced.contains(theirs.rev) && !is_erased)) continue;
      named.insert(theirs.rev);
      edit.base = std::max(edit.base, theirs.rev);
    }
    const bool hub_has_purge =
        repeats_purge_ || (edit.base.none() && pulled_.heads.Find(past_.erased) != nullptr);
    if (hub_has_purge && head.rev > past_.erased) edit.base = past_.erased;
    named.erase(edit.base);
    named.erase(kPurgeMark);
    // Other stores give up all versions before the mark, which a filtered purge must not cause.
    if (!past_.erasures.empty() && past_.erasures[0].filters.empty())
      named.insert(MarkOfErasure(past_.erasures[0].rev));
    edit.resolves.assign(named.begin(), named.end());
    return edit;
  }

  // The rule by which the hub rejects a copy's change (HubPush::LatenessOf).
  bool MayHaveBeenForgotten(const Edit& edit) const {
    // Only an upgraded hub takes a store's purge, and an upload's word that it follows an erasure.
    if (past_.erased.node != 0 && IsBetweenErasureAndLaterWrite(edit.head)) return false;
    return edit.head.rev <= known_.forgotten || (edit.base.none() && edit.head.rev <= known_.grave);
  }

  // An erasure puts the grave above all revisions. But the hub cannot have dropped a version that
  // followed its last erasure, so its later write has not replaced this lost one.
  bool IsBetweenErasureAndLaterWrite(const Head& head) const {
    if (hub_erasures_.empty() || hub_erasures_.back().rev != past_.erased) return false;
    // The last erasure may be another user's, which the hub does not report.
    if (known_.is_taken && !head.deleted) return false;
    const Head* const theirs = pulled_.heads.winner();
    return theirs != nullptr && head.rev < theirs->rev &&
           head.rev > std::max(past_.erased, known_.forgotten);
  }

  bool WouldGoBack(const Head& head) const {
    const Head* const theirs = pulled_.heads.winner();
    return head.rev > newest_ && (!head.deleted || (theirs != nullptr && !theirs->deleted));
  }

  // The backup had a version with an expiry that `head` has extended. The hub's tombstone would
  // win.
  bool HubExpiredAnOlderVersion(const Head& head) const {
    const bool is_alive =
        !head.deleted && (head.expires_ms == 0 || head.expires_ms > rules_.hub_ms);
    const auto later = at_hub_.upper_bound(head.rev);
    return is_alive && later != at_hub_.end() && later != at_hub_.begin() && *later == newest_ &&
           newest_.node == 0;
  }

  void Reissue(Edit edit) {
    // The hub also reports revisions that a client has only named, and has not checked their time.
    const Revision newest = std::min(newest_, Revision{RevisionMsLimit(rules_.hub_ms), 0, 0});
    pulled_.reissue_after = std::max({edit.head.rev, newest, known_.forgotten});
    // The greatest possible grave stands for an erasure or for an unknown one.
    if (known_.grave.ms != kRevisionMsMax)
      pulled_.reissue_after = std::max(pulled_.reissue_after, known_.grave);
    edit.resolves.push_back(std::exchange(edit.head.rev, Revision()));
    const Head* const theirs = pulled_.heads.winner();
    if (edit.base.none() && theirs != nullptr && theirs->deleted) edit.base = theirs->rev;
    pulled_.lost.push_back(std::move(edit));
  }

  const RefillRules& rules_;
  const KnownVersions& known_;
  const DocumentPast& past_;
  PulledDocument& pulled_;
  const std::vector<Erasure> hub_erasures_ =
      JoinErasures(pulled_.heads.erased, pulled_.filtered_purges);
  std::set<Revision> at_hub_;  // versions that the hub has, or knows to be replaced
  Revision newest_;
  Revision reported_erasure_;  // the greatest MarkOfErasure among the uploads
  bool repeats_purge_ = false;
};

}  // namespace

absl::StatusOr<RefillVerdict> FindLostVersions(Fiber& fiber, const ReadState& state,
                                               const RefillRules& rules, const KnownVersions& known,
                                               PulledDocument& pulled) {
  RefillVerdict verdict;
  const CollectionInfo* const info = state.catalog->Find(pulled.collection);
  if (info == nullptr) return verdict;
  ASSIGN_OR_RETURN(const DocumentPast past, ReadDocumentPast(fiber, state, *info, pulled.id));
  VersionComparison comparison(rules, known, past, pulled);
  comparison.PlanPurges();
  if (absl::c_any_of(past.confirmed.all,
                     [&](const Head& head) { return comparison.IsLost(head); })) {
    ASSIGN_OR_RETURN(std::set<Revision> seen, ReadSeenRevisions(fiber, state, *info, pulled.id));
    verdict.is_undecided = !comparison.PlanUploads(std::move(seen), state.state.node);
  }
  verdict.hub_has_erased_text = comparison.ApplyLostErasures();
  return verdict;
}

}  // namespace lockstep::docs
