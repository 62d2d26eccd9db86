#include "docs-memory/hub/hub_push.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/document_purge.h"
#include "docs-memory/hub/hub_epoch.h"
#include "docs-memory/hub/hub_merge.h"
#include "docs-memory/hub/mutants.h"
#include "docs-memory/hub/tombstone_marks.h"
#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/catalog.h"
#include "docs-memory/store/erasure.h"
#include "docs-memory/store/merge_request.h"
#include "docs-memory/store/portable.h"
#include "docs-memory/store/synced_purge.h"
#include "framework/base/check.h"
#include "framework/base/costly_checks.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// Who wants to know more finds it by the sequences.
constexpr size_t kAuditedMax = 100;

constexpr std::string_view kDeleted = "E_DELETED";
constexpr std::string_view kForgotten = "E_FORGOTTEN";
constexpr std::string_view kDependsOnRejected = "E_DEPENDS_ON_REJECTED";
constexpr std::string_view kForbiddenPurge =
    "a document outside the token's filters has this _id, so the hub keeps all its versions. If "
    "they must go, purge it with a token without filters, or have the administrator POST /v1/erase";

WireError Refusal(int status, std::string_view code, std::string_view message) {
  WireError error;
  error.status = status;
  error.code = code;
  error.message = message;
  return error;
}

// A document that no store would have written as it is.
absl::Status CheckBody(const PushChange& change) {
  if (change.edit.head.deleted) return absl::OkStatus();
  const Document given = Document::FromBytes(change.edit.head.document);
  ASSIGN_OR_RETURN(const Document canonical, Canonicalize(given, kPortableRules));
  const auto id = canonical.Find("_id");
  if (!id || !Equal(*id, change.id))
    return Error(ErrorCode::kIdInvalid, "_id", ToText(change.id), "is not the document's");
  if (canonical == given) return absl::OkStatus();
  return Error(ErrorCode::kBson, "doc", "", "is not in canonical form");
}

// Stores drop the body of a change that gets E_DELETED, so a put that the last purge does not cover
// gets another code.
void ExplainLateness(const Head& head, const HubDocument& document, ChangeVerdict& verdict) {
  if (verdict.code != kDeleted) {
    verdict.detail =
        "this version is older than those that the hub has forgotten, and may have been one of "
        "them";
  } else if (head.deleted || document.erasures.empty() ||
             Covers(document.erasures.back(), FromPortable(head.document))) {
    verdict.detail = "the document was deleted, and this is older than the newest purge";
  } else {
    verdict.code = kForgotten;
    verdict.detail =
        "a token whose filters do not cover this version has purged a document with its _id; write "
        "it again to keep it. If it was that document, purge it with a token without filters";
  }
}

// Whether narrower tokens have repeated this purge first, and nothing has followed it.
bool WidensLastPurge(const HubDocument& document, const Erasure& repeated) {
  if (document.erasures.empty() || document.heads.all.size() != 1) return false;
  const Erasure& last = document.erasures.back();
  return last.rev == repeated.rev && document.heads.winner()->rev == last.rev &&
         !Includes(last, repeated);
}

void AnswerDuplicatePurge(const HubDocument& document, ChangeVerdict& verdict) {
  verdict.verdict = Verdict::kDuplicate;
  verdict.detail.clear();
  verdict.sequence = document.heads.sequence;
}

// The winner, as it is now.
void Complete(const HubDocument& document, ChangeVerdict& verdict) {
  if (document.heads.winner() == nullptr) return;
  verdict.winner = document.heads.winner()->rev;
  verdict.conflicts = document.heads.all.size() - 1;
}

void Audit(const PushChange& change, const ChangeVerdict& verdict, PushOutcome& outcome) {
  if (outcome.audited.size() == kAuditedMax) return;
  outcome.audited.push_back({change.collection, change.id, change.edit.head.rev,
                             change.edit.head.deleted ? "delete" : "put",
                             std::string(NameOf(verdict.verdict)), verdict.code});
  if (verdict.detail == kPurgedDetail) outcome.audited.back().what = "erase";
}

}  // namespace

absl::StatusOr<PushOutcome> HubPush::Run(Fiber& fiber, const PushRequest& request,
                                         RevisionClock& revisions) {
  RETURN_IF_ERROR(LoadNode(fiber, request));
  PushOutcome outcome;
  // What the node believes to be with the hub may not be there.
  if (request.epoch != 0 && request.epoch != epoch_) {
    outcome.refusal = Refusal(409, "E_EPOCH", absl::StrCat("the hub's epoch is ", HexOf(epoch_)));
    return outcome;
  }
  // All or nothing, and no number is used up: the node mends its clock and pushes again.
  const uint64_t limit = RevisionMsLimit(revisions.now_ms());
  for (const PushChange& change : request.changes) {
    if (change.number <= node_.last || change.edit.head.rev.ms <= limit) continue;
    outcome.refusal = Refusal(409, "E_CLOCK_SKEW",
                              absl::StrCat("field 'rev', value ", change.edit.head.rev.ToText(),
                                           ": more than 120 s ahead of the hub"));
    outcome.refusal.retryable = true;
    outcome.refusal.server_ms = revisions.now_ms();
    return outcome;
  }
  outcome.answer.epoch = epoch_;
  outcome.answer.server_ms = revisions.now_ms();
  for (const PushChange& change : request.changes) {
    ASSIGN_OR_RETURN(const bool known, Recall(fiber, change, outcome));
    if (!outcome.refusal.code.empty()) {
      // What is before it was processed; the answer to that comes with the next push.
      if (!outcome.answer.verdicts.empty()) outcome.refusal = WireError();
      break;
    }
    if (known) continue;
    ChangeVerdict& verdict = outcome.answer.verdicts.emplace_back();
    RETURN_IF_ERROR(Process(fiber, change, verdict));
    ++outcome.processed;
    revisions.Note(static_cast<int64_t>(change.edit.head.rev.ms));
    Audit(change, verdict, outcome);
  }
  if (!outcome.refusal.code.empty()) return outcome;
  RETURN_IF_ERROR(Confirm(fiber, std::min(request.confirmed, node_.last)));
  node_.checkpoint = std::max(node_.checkpoint, request.checkpoint);
  node_.seen_ms = now_ms_;
  if (base::AreCostlyChecksOn()) {
    CHECK_LE(node_.confirmed, node_.last);
  }
  outcome.answer.last_number = node_.last;
  store_.Put(Column::kPrimary, NodeKey(scope_, node_id_), EncodeHubNode(node_));
  store_.Put(Column::kPrimary, ScopeKey(scope_), EncodeHubScope(counts_));
  outcome.due_ms = changes_.due_ms();
  return outcome;
}

absl::Status HubPush::LoadNode(Fiber& fiber, const PushRequest& request) {
  scope_ = ScopeOf(request.tenant, request.space);
  node_id_ = request.node;
  ASSIGN_OR_RETURN(const auto row, store_.Get(fiber, Column::kPrimary, NodeKey(scope_, node_id_)));
  if (row) {
    ASSIGN_OR_RETURN(node_, DecodeHubNode(*row));
  }
  ASSIGN_OR_RETURN(counts_, ReadScope(fiber, store_, scope_));
  return absl::OkStatus();
}

// Whether the change was processed before: then its verdict is that of then.
absl::StatusOr<bool> HubPush::Recall(Fiber& fiber, const PushChange& change, PushOutcome& outcome) {
  if (change.number > node_.last + 1) {
    outcome.refusal = Refusal(
        409, "E_GAP",
        absl::StrCat("field 'nseq', value ", change.number, ": the next is ", node_.last + 1));
    outcome.refusal.expected_number = node_.last + 1;
    return false;
  }
  if (change.number == node_.last + 1) return false;
  // Planted bug M105: nothing is remembered of the past.
  if (mutant::Enabled(mutant::kM105PushAppliedTwice)) return false;
  ASSIGN_OR_RETURN(const auto row, store_.Get(fiber, Column::kPrimary,
                                              VerdictKey(scope_, node_id_, change.number)));
  HubVerdict known;
  if (row) {
    ASSIGN_OR_RETURN(known, DecodeHubVerdict(*row, change.number));
  }
  if (!row || known.rev != change.edit.head.rev) {
    outcome.refusal =
        Refusal(409, "E_NODE_REGRESSED",
                absl::StrCat("field 'nseq', value ", change.number,
                             ": the node has used it for another change; is this a copy of it?"));
    return false;
  }
  ASSIGN_OR_RETURN(const HubDocument document, Load(fiber, KeyOfDocument(change)));
  Complete(document, known.verdict);
  NoteUnapplied(change, document);
  outcome.answer.verdicts.push_back(std::move(known.verdict));
  return true;
}

absl::Status HubPush::Process(Fiber& fiber, const PushChange& change, ChangeVerdict& verdict) {
  verdict.number = change.number;
  const Revision& rev = change.edit.head.rev;
  if (StoreOf(rev.node) != StoreOf(node_id_) && !IsBookkeeping(change.edit))
    RETURN_IF_ERROR(NoteCopy(fiber, change));
  const std::string key = KeyOfDocument(change);
  ASSIGN_OR_RETURN(HubDocument document, Load(fiber, key));
  ASSIGN_OR_RETURN(verdict.code, RefusalOf(fiber, change, &verdict.detail));
  if (verdict.code.empty() && rejects_new_ids_ && document.heads.all.empty()) {
    verdict.code = "E_QUOTA";
    verdict.detail = "the hub has no such document, and the quota has no room for its tombstone";
  }
  if (verdict.code.empty()) {
    RETURN_IF_ERROR(Apply(fiber, change, key, document, verdict));
  } else {
    verdict.verdict = Verdict::kRejected;
  }
  // (What comes too late is no reason to refuse what was made of it later.)
  const bool is_late =
      verdict.code == kDeleted || verdict.code == kForgotten || verdict.code == "E_QUOTA";
  // Nor is bookkeeping, unless the write under it was refused.
  const bool is_dispensable = verdict.code == kSuperseded ||
                              (IsBookkeeping(change.edit) && verdict.code != kDependsOnRejected);
  if (verdict.verdict == Verdict::kRejected && !is_late && !is_dispensable) {
    store_.Put(Column::kPrimary, RefusedKey(scope_, node_id_, rev), "");
    ++node_.refused;
  }
  if (base::AreCostlyChecksOn()) {
    CHECK_EQ(verdict.verdict == Verdict::kRejected, !verdict.code.empty());
    CHECK_LE(verdict.sequence, counts_.last)
        << "the store would wait for a sequence that no pull reaches";
  }
  node_.last = std::max(node_.last, change.number);
  Complete(document, verdict);
  if (verdict.verdict != Verdict::kApplied) NoteUnapplied(change, document);
  store_.Put(Column::kPrimary, VerdictKey(scope_, node_id_, change.number),
             EncodeHubVerdict({rev, verdict}));
  return absl::OkStatus();
}

absl::Status HubPush::NoteCopy(Fiber& fiber, const PushChange& change) {
  const Revision& rev = change.edit.head.rev;
  const std::string key = CopiedKey(scope_, StoreOf(rev.node));
  std::string newest_upload;
  if (merges_) {
    // Only a change that is still in its first queue describes its base.
    if (!change.merge.Find("base")) rev.AppendTo(newest_upload);
    ASSIGN_OR_RETURN(const auto row, store_.Get(fiber, Column::kPrimary, key));
    newest_upload = std::max(newest_upload, row.value_or(""));
  }
  store_.Put(Column::kPrimary, key, newest_upload);
  return absl::OkStatus();
}

// Whether the hub may have applied the purge before, perhaps as a plain deletion.
absl::StatusOr<bool> HubPush::MayBeForgottenPurge(Fiber& fiber, const Edit& edit,
                                                  const std::string& key,
                                                  const HubDocument& document) {
  if (document.heads.all.empty()) return false;
  const Revision& rev = edit.head.rev;
  const Revision& erased = document.heads.erased;
  // A restore may have lost it, and stores repeat only the last purge before their writes.
  const auto is_later = [&](const Head& head) { return !head.deleted && head.rev > rev; };
  if (!erased.none() && std::ranges::any_of(document.heads.all, is_later)) return true;
  // An earlier application would have replaced its base.
  if (HeadOfWrite(document.heads, edit.base) != nullptr) return false;
  if (rev <= std::max({document.forgotten, counts_.forgotten, erased})) return true;
  // An erasure overwrites the document's grave. The scope's is at least what that was.
  if (rev > (erased.none() ? document.grave : counts_.grave)) return false;
  return MayHaveDroppedTombstone(fiber, store_, key, rev);
}

bool HubPush::Purges(const Edit& edit) const { return allows_purges_ && IsPurge(edit); }

// False if the token may only delete.
absl::StatusOr<bool> HubPush::TryPurge(Fiber& fiber, const PushChange& change,
                                       const std::string& key, HubDocument& document,
                                       ChangeVerdict& verdict) {
  const std::optional<TokenFilters> filters = filters_->ForPurge(change.merge);
  if (!filters) {
    RejectPurge("this token cannot repeat the purge of a token with other filters", key, document,
                verdict);
    return true;
  }
  Erasure erasure{change.edit.head.rev, filters->texts()};
  // Every store that pulls this revision sets its clock by it.
  const Revision limit{RevisionMsLimit(now_ms_), 0, 0};
  NoteErased(std::min(NewestErasedIn(change.merge.view()), limit), erasure);
  if (!HasRoomForErasure(document, erasure, filters_->texts())) return false;
  ASSIGN_OR_RETURN(const bool may_purge, filters->AllowsPurge(fiber, store_, key, change.edit));
  if (!may_purge)
    return TryPurgeBeforeReuse(fiber, change, key, std::move(erasure), document, verdict);
  RETURN_IF_ERROR(Purge(fiber, change, key, std::move(erasure), document, verdict));
  return true;
}

// Leaves the document as it would be if the repetition had reached the restored hub first.
absl::StatusOr<bool> HubPush::TryPurgeBeforeReuse(Fiber& fiber, const PushChange& change,
                                                  const std::string& key, Erasure erasure,
                                                  HubDocument& document, ChangeVerdict& verdict) {
  if (!RepeatsErasure(change.edit) || erasure.filters.empty()) return false;
  // Any client can claim a repetition, and the note makes the hub reject some of the owner's edits.
  ASSIGN_OR_RETURN(const bool is_restored, FollowsRestore(fiber, store_, epoch_));
  if (!is_restored) return false;
  if (IsSurpassed(erasure, ErasuresOf(document))) {
    AnswerDuplicatePurge(document, verdict);
    return true;
  }
  ASSIGN_OR_RETURN(const auto versions,
                   FindVersionsBeforeReuse(fiber, store_, key, erasure, document.heads));
  if (!versions) return false;
  AcceptPurge(change, erasure, document, verdict);
  RETURN_IF_ERROR(DescribeErasedVersions(fiber, store_, key, erasure));
  changes_.EraseEarlierVersions(scope_, key, std::move(erasure), *versions, counts_.last, document);
  return true;
}

// It also takes versions that its author has not seen, because they may quote the others.
absl::Status HubPush::Purge(Fiber& fiber, const PushChange& change, const std::string& key,
                            Erasure erasure, HubDocument& document, ChangeVerdict& verdict) {
  const Revision& rev = change.edit.head.rev;
  const bool widens = WidensLastPurge(document, erasure);
  const bool is_included = IsSurpassed(erasure, ErasuresOf(document));
  // A store that repeats more of the purge than the hub has must hear if that is too late.
  const bool adds_filters = widens || (!is_included && IsPurgeAfterRestore(change.edit));
  bool is_done = document.heads.erased == rev && !adds_filters;
  ASSIGN_OR_RETURN(const bool has_copies, HasCopies(fiber, rev));
  bool may_be_repeated = has_copies && !widens;
  // A copy may repeat a purge after a later one, and must not erase what was written since.
  if (may_be_repeated && document.heads.erased > rev) {
    const auto oldest = store_.NewIterator(Column::kHistory);
    oldest->Seek(fiber, HubVersionPrefix(key));
    RETURN_IF_ERROR(oldest->status());
    is_done = is_included && (!oldest->Valid() || oldest->key() > HubVersionKey(key, rev));
    // After another user's purge, stores still have what this one covers.
    const bool is_unwritten =
        document.heads.all.size() == 1 && document.heads.winner()->rev == document.heads.erased;
    may_be_repeated = is_included || !is_unwritten;
  }
  if (is_done) {
    AnswerDuplicatePurge(document, verdict);
    return absl::OkStatus();
  }
  ASSIGN_OR_RETURN(bool is_unsafe, WouldEraseLaterWrite(fiber, store_, key, change.edit));
  if (may_be_repeated && !is_unsafe) {
    ASSIGN_OR_RETURN(is_unsafe, MayBeForgottenPurge(fiber, change.edit, key, document));
  }
  ASSIGN_OR_RETURN(const bool is_early,
                   PrecedesDocument(fiber, store_, key, change.edit, document.heads));
  if (is_unsafe || is_early) {
    RejectPurge(is_unsafe ? "this purge may be a repetition, after a restore or by a copied store, "
                            "and the document may have changed since"
                          : "the hub's document was inserted after this purge",
                key, document, verdict);
    return absl::OkStatus();
  }
  AcceptPurge(change, erasure, document, verdict);
  RETURN_IF_ERROR(DescribeErasedVersions(fiber, store_, key, erasure));
  RETURN_IF_ERROR(NoteOvertakenPurges(fiber, store_, key, rev, document));
  return changes_.Erase(fiber, scope_, key, change.edit, std::move(erasure), counts_.last,
                        document);
}

// Takes the next sequence.
void HubPush::AcceptPurge(const PushChange& change, const Erasure& erasure, HubDocument& document,
                          ChangeVerdict& verdict) {
  const Revision& rev = change.edit.head.rev;
  purges_.push_back(
      {{change.collection, change.id, rev, "erase", "", ""}, !document.heads.erased.none()});
  document.collection = change.collection;
  document.id = change.id;
  verdict.verdict = Verdict::kApplied;
  verdict.detail = kPurgedDetail;
  verdict.sequence = ++counts_.last;
  counts_.has_filtered_purges = counts_.has_filtered_purges || !erasure.filters.empty();
  needs_file_purge_ = true;
  if (document.heads.erased > rev)
    document.overtaken_purge = std::max(document.overtaken_purge, document.heads.erased);
  // The lost hub had this erasure before all that follows. ReadKnownVersions reports it from here,
  // because a repetition may leave no tombstone, and a tombstone may be trimmed or erased.
  if (RepeatsErasure(change.edit))
    document.overtaken_purge = std::max(document.overtaken_purge, rev);
}

void HubPush::RejectPurge(const char* why, const std::string& key, HubDocument& document,
                          ChangeVerdict& verdict) {
  verdict.verdict = Verdict::kRejected;
  verdict.sequence = 0;
  verdict.code = kForgotten;
  verdict.detail =
      absl::StrCat(why, ". The hub keeps it with its history: purge it again if it must go");
  ResendDocument(store_, key, counts_, document);
}

// A restore may have freed the id of another user's document.
absl::Status HubPush::NoteTakenId(Fiber& fiber, const PushChange& change, HubDocument& document) {
  // Release 0.5.0 does not say what is an upload, but only an upload has the mark of an erasure.
  const bool is_upload =
      change.merge.Find("upload") ||
      std::ranges::contains(change.edit.resolves, kPurgeMark.node, &Revision::node);
  const bool is_insertion = !change.edit.head.deleted && !is_upload &&
                            std::ranges::all_of(document.heads.all, &Head::deleted);
  if (!merges_ || !filters_->is_limited() || !is_insertion) return absl::OkStatus();
  ASSIGN_OR_RETURN(const bool is_restored, FollowsRestore(fiber, store_, epoch_));
  if (is_restored) document.taken_in_epoch = epoch_;
  return absl::OkStatus();
}

void HubPush::NoteUnapplied(const PushChange& change, const HubDocument& document) {
  if (allows_purges_ && !change.edit.head.deleted && !document.heads.erased.none())
    needs_file_purge_ = true;
}

bool HubPush::IsBookkeeping(const Edit& edit) const {
  return filters_ && IsSameWrite(edit.head.rev, edit.base);
}

std::string HubPush::KeyOfDocument(const PushChange& change) const {
  return HubDocumentKey(scope_, change.collection, KeyOf(change.id));
}

absl::StatusOr<HubDocument> HubPush::Load(Fiber& fiber, const std::string& key) {
  ASSIGN_OR_RETURN(const auto row, store_.Get(fiber, Column::kPrimary, key));
  if (!row) return HubDocument();
  return DecodeHubDocument(*row);
}

absl::StatusOr<std::string> HubPush::RefusalOf(Fiber& fiber, const PushChange& change,
                                               std::string* detail) {
  const Edit& edit = change.edit;
  const auto refuse = [&](std::string_view code, std::string_view why) {
    *detail = why;
    return std::string(code);
  };
  if (change.is_skipped) return refuse("E_SKIPPED", "the store has no change of this number");
  if (change.is_oversized)
    return refuse("E_DOC_TOO_LARGE", "the hub takes documents of at most 1 MiB");
  if (change.is_lossy) return refuse("E_WIRE_LOSSY", "the document is not what its author hashed");
  if (edit.head.rev <= edit.base) return refuse("E_REV_NOT_AFTER_BASE", edit.base.ToText());
  for (const absl::Status& wrong :
       {CheckCollectionName(change.collection), CheckId(change.id), CheckBody(change)}) {
    if (!wrong.ok()) return refuse(CodeOf(wrong), std::string(wrong.message()));
  }
  ASSIGN_OR_RETURN(const Schema* schema, schemas_.Of(fiber, store_, scope_, change.collection));
  if (schema != nullptr && !edit.head.deleted) {
    const absl::Status broken = schema->Check(edit.head.document);
    if (!broken.ok()) return refuse(CodeOf(broken), std::string(broken.message()));
  }
  if (node_.refused == 0 || Purges(edit)) return std::string();
  std::vector<Revision> needed = edit.resolves;
  if (!edit.base.none()) needed.push_back(edit.base);
  for (const Revision& rev : needed) {
    ASSIGN_OR_RETURN(const auto refused,
                     store_.Get(fiber, Column::kPrimary, RefusedKey(scope_, node_id_, rev)));
    if (refused) return refuse(kDependsOnRejected, rev.ToText());
  }
  return std::string();
}

absl::StatusOr<bool> HubPush::IsKnown(Fiber& fiber, const PushChange& change,
                                      const std::string& key, const HubDocument& document,
                                      ChangeVerdict& verdict) {
  // (Versions go with their document.)
  if (document.heads.all.empty() || mutant::Enabled(mutant::kM105PushAppliedTwice)) return false;
  const Head& head = change.edit.head;
  ASSIGN_OR_RETURN(const auto row,
                   store_.Get(fiber, Column::kHistory, HubVersionKey(key, head.rev)));
  if (!row) return false;
  ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(*row));
  const bool same = version.head.document == head.document && version.head.deleted == head.deleted;
  verdict.verdict = same ? Verdict::kDuplicate : Verdict::kRejected;
  verdict.sequence = same ? version.sequence : 0;
  if (!same) verdict.code = "E_REV_TAKEN";
  // An erasure leaves only its own version, so this one has erased nothing.
  if (same && Purges(change.edit) && document.heads.erased != head.rev)
    verdict.detail = kOnlyDeletedDetail;
  return true;
}

// Whether other nodes have pushed changes of the store that made this revision: copies of it, or
// itself after it had become another node. Then any of them may have been the first to push this.
absl::StatusOr<bool> HubPush::HasCopies(Fiber& fiber, const Revision& rev) {
  // Planted bug M205: whoever pushes something is the first to.
  if (mutant::Enabled(mutant::kM205AgainTakenForNew)) return false;
  ASSIGN_OR_RETURN(const auto row,
                   store_.Get(fiber, Column::kPrimary, CopiedKey(scope_, StoreOf(rev.node))));
  return row.has_value();
}

// An author who has not heard of an erasure that covers the put may only restore a version that the
// hub took since.
absl::StatusOr<bool> HubPush::RestoresErasedVersion(Fiber& fiber, const PushChange& change,
                                                    const HubDocument& document) {
  const auto rev = RestoredOfRequest(change.merge);
  if (!merges_ || !rev || document.heads.Find(*rev) != nullptr) return false;
  const auto heard = FindField(*change.merge.Find(kRestoresField), "erased");
  const Head& head = change.edit.head;
  bool is_erased = false;
  for (const Erasure& erasure : ErasuresOf(document)) {
    is_erased = is_erased || head.deleted || Covers(erasure, FromPortable(head.document));
    if (heard == Value(erasure.rev.ToText()).ref()) is_erased = false;
  }
  if (!is_erased) return false;
  ASSIGN_OR_RETURN(const auto kept,
                   store_.Get(fiber, Column::kHistory, HubVersionKey(KeyOfDocument(change), *rev)));
  return !kept.has_value();
}

// The hub does not know any more what was deleted and purged, and which versions a document had
// long ago. It knows the greatest revisions among them: what is later is new.
absl::StatusOr<std::string> HubPush::LatenessOf(Fiber& fiber, const PushChange& change,
                                                const HubDocument& document, bool is_base_unknown) {
  if (IsBookkeeping(change.edit)) return std::string();  // its version is still a head
  const Revision& rev = change.edit.head.rev;
  const bool is_new = document.heads.all.empty();
  // An erasure puts the grave above all revisions, so only the author can tell what came later.
  const Revision& erased = document.heads.erased;
  const bool is_first = change.edit.base.none() || (merges_ && !erased.none() && is_base_unknown &&
                                                    change.merge.Find(kInsertsField));
  const bool follows_erasure =
      merges_ && !erased.none() && change.merge.Find("erased") == Value(erased.ToText()).ref();
  // Planted bug M200: only what is not there is watched.
  bool may_be_deleted = !follows_erasure && rev <= document.grave &&
                        (is_first || is_base_unknown) &&
                        (is_new || !mutant::Enabled(mutant::kM200NewLifeTakesOldChanges));
  if (may_be_deleted && document.grave.ms != kRevisionMsMax) {
    ASSIGN_OR_RETURN(may_be_deleted,
                     MayHaveDroppedTombstone(fiber, store_, KeyOfDocument(change), rev));
  }
  // The erasure would have taken an insertion that had arrived before it.
  const bool precedes_erasure = merges_ && rev < std::max(erased, document.overtaken_purge);
  ASSIGN_OR_RETURN(const bool restores_erased, RestoresErasedVersion(fiber, change, document));
  if (restores_erased || (may_be_deleted && (!is_first || precedes_erasure)))
    return std::string(kDeleted);
  // (Of what is not there, nothing but a purge has taken versions away.)
  const bool may_be_forgotten = !is_new && rev <= std::max(document.forgotten, counts_.forgotten);
  if (!may_be_deleted && !may_be_forgotten) return std::string();
  ASSIGN_OR_RETURN(const bool has_copies, HasCopies(fiber, rev));
  if (!has_copies) return std::string();
  return std::string(may_be_deleted ? kDeleted : kForgotten);
}

absl::Status HubPush::Apply(Fiber& fiber, const PushChange& change, const std::string& key,
                            HubDocument& document, ChangeVerdict& verdict) {
  ASSIGN_OR_RETURN(const bool known, IsKnown(fiber, change, key, document, verdict));
  bool may_finish = false;
  if (known && verdict.verdict == Verdict::kDuplicate && allows_purges_ &&
      IsPurgeAfterRestore(change.edit)) {
    const std::optional<TokenFilters> filters = filters_->ForPurge(change.merge);
    // A store that was told only of a deletion may have uploaded the purge's tombstone first, and
    // a narrower token may have repeated a part of the purge.
    may_finish =
        verdict.detail == kOnlyDeletedDetail ||
        (filters && !IsSurpassed({change.edit.head.rev, filters->texts()}, ErasuresOf(document)));
  }
  if (known ? may_finish : Purges(change.edit)) {
    ASSIGN_OR_RETURN(const bool is_judged, TryPurge(fiber, change, key, document, verdict));
    if (is_judged) return absl::OkStatus();
    // A plain duplicate would tell the store that its part of the purge is done.
    if (known) verdict.detail = kOnlyDeletedDetail;
  }
  if (known) return absl::OkStatus();
  Edit edit = change.edit;
  if (filters_) {
    const bool is_current = FollowBookkeeping(document.heads, edit);
    const auto forbidden = filters_->RefusalOf(edit, document.heads);
    if (forbidden || !is_current) {
      verdict.verdict = Verdict::kRejected;
      verdict.code = forbidden ? "E_FORBIDDEN" : kSuperseded;
      verdict.detail = forbidden.value_or("this is bookkeeping for a version that was replaced");
      if (forbidden && Purges(change.edit)) verdict.detail = kForbiddenPurge;
      return absl::OkStatus();
    }
  }
  const bool is_new = document.heads.all.empty();
  if (!edit.base.none() && document.heads.Find(edit.base) == nullptr) {
    ASSIGN_OR_RETURN(const auto base,
                     store_.Get(fiber, Column::kHistory, HubVersionKey(key, edit.base)));
    verdict.base_unknown = is_new || !base.has_value();
  }
  if (is_new) {
    document.collection = change.collection;
    document.id = change.id;
    document.grave = counts_.grave;
  }
  ASSIGN_OR_RETURN(verdict.code, LatenessOf(fiber, change, document, verdict.base_unknown));
  bool may_merge = merges_ && verdict.code.empty();
  // A change that describes its base needs no tombstone, unless a copy may have pushed it before.
  if (merges_ && is_new && verdict.code == kDeleted && BaseOfRequest(change.merge, edit.head)) {
    ASSIGN_OR_RETURN(const bool has_copies, HasCopies(fiber, edit.head.rev));
    may_merge = !has_copies;
  }
  std::vector<Edit> merged;
  if (may_merge) {
    const auto may_access = [this](const Head& head) {
      return !filters_->RefusalOf({head, {}, {}}, {});
    };
    const uint64_t writer = WriterOf(1, epoch_ + counts_.last + 1);  // as for the JSON API
    ASSIGN_OR_RETURN(MergePlan plan,
                     PlanMerge(fiber, store_,
                               {scope_, document, edit, change.merge, writer, epoch_, now_ms_,
                                node_.checkpoint < counts_.floor, may_access}));
    merged = std::move(plan.edits);
    document.stamps = std::move(plan.stamps);
    if (!merged.empty()) verdict.code.clear();
  }
  if (!verdict.code.empty()) {
    verdict.verdict = Verdict::kRejected;
    ExplainLateness(edit.head, document, verdict);
    return absl::OkStatus();
  }
  verdict.verdict = Verdict::kApplied;
  if (Purges(change.edit)) verdict.detail = kOnlyDeletedDetail;
  verdict.sequence = ++counts_.last;
  RETURN_IF_ERROR(NoteTakenId(fiber, change, document));
  const bool is_upload = merges_ && change.merge.Find("upload").has_value();
  RETURN_IF_ERROR(changes_.Apply(fiber, scope_, key, edit, counts_.last, document, is_upload));
  for (const Edit& next : merged)
    RETURN_IF_ERROR(changes_.Apply(fiber, scope_, key, next, ++counts_.last, document));
  if (base::AreCostlyChecksOn() && !merged.empty() && !merged.back().head.deleted) {
    CHECK(*document.heads.winner() == merged.back().head) << "the result of a merge must win";
  }
  return absl::OkStatus();
}

absl::Status HubPush::Confirm(Fiber& fiber, uint64_t confirmed) {
  if (confirmed <= node_.confirmed) return absl::OkStatus();
  const std::string prefix = VerdictPrefix(scope_, node_id_);
  const auto iterator = store_.NewIterator(Column::kPrimary);
  // (Not from the prefix: what was deleted before would be walked over again and again.)
  for (iterator->Seek(fiber, VerdictKey(scope_, node_id_, node_.confirmed + 1)); iterator->Valid();
       iterator->Next(fiber)) {
    if (iterator->key().substr(0, prefix.size()) != prefix) break;
    if (FromBigEndian(iterator->key().substr(prefix.size())) > confirmed) break;
    store_.Delete(Column::kPrimary, std::string(iterator->key()));
  }
  node_.confirmed = confirmed;
  return iterator->status();
}

}  // namespace lockstep::docs
