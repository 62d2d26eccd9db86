#include "workloads/documents/sync_oracle.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/parse.h"
#include "docs-memory/query/filter.h"
#include "docs-memory/store/bookkeeping.h"
#include "docs-memory/store/sync_reader.h"
#include "docs-memory/store/violations.h"
#include "framework/base/check.h"
#include "framework/base/status_macros.h"
#include "sim/cluster/exemptions.h"

namespace lockstep::docs {

std::string MarkOf(std::string_view document) {
  if (document.empty()) return {};
  const auto mark = FindField(document, "w");
  return mark && mark->is(Type::kString) ? std::string(mark->string()) : std::string();
}

Document SchemaOf(int64_t n_max) {
  const Document n{{"maximum", Value(n_max)}};
  const Document body{{"properties", Value(Document{{"n", Value(n)}})}};
  return Document{{"properties", Value(Document{{"body", Value(body)}})}};
}

bool BreaksSchemaOf(int64_t n_max, std::string_view document) {
  const auto body = FindField(document, "body");
  const auto n = body ? FindField(*body, "n") : std::nullopt;
  return n && n->int64() > n_max;
}

absl::StatusOr<std::string> FindMark(Fiber& fiber, const machine::StoreView& view,
                                     const std::set<std::string>& marks) {
  // As BSON begins a field of that name: there may be documents in whatever holds them.
  const std::string_view field("\x02w\0", 3);
  using machine::Column;
  for (const Column column :
       {Column::kSystem, Column::kPrimary, Column::kIndex, Column::kHistory}) {
    const auto rows = view.NewIterator(column);
    for (rows->Seek(fiber, ""); rows->Valid(); rows->Next(fiber)) {
      if (rows->key().substr(0, kRejectedPrefix.size()) == kRejectedPrefix) continue;
      const std::string_view row = rows->value();
      for (size_t at = row.find(field); at != row.npos; at = row.find(field, at + 1)) {
        const std::string_view text = row.substr(std::min(at + field.size() + 4, row.size()));
        std::string mark(text.substr(0, text.find('\0')));
        if (marks.count(mark) != 0) return mark;
      }
    }
    RETURN_IF_ERROR(rows->status());
  }
  return std::string();
}

namespace {

std::string ToText(const Heads& heads) {
  std::string text;
  for (const Head& head : heads.all) {
    absl::StrAppend(&text, text.empty() ? "" : ", ", head.rev.ToText(), " ",
                    head.deleted ? "deleted" : MarkOf(head.document));
  }
  return absl::StrCat("[", text, "] evicted ", heads.evicted);
}

std::string ToText(const HubTruth::One& ever) {
  std::string text;
  for (const auto& [rev, version] : ever.versions) {
    absl::StrAppend(&text, "\n  at ", version.sequence, ": ", rev.ToText(), " ",
                    version.head.deleted ? "deleted" : MarkOf(version.head.document), " replaces ",
                    version.base.ToText());
    for (const Revision& other : version.resolves) absl::StrAppend(&text, " ", other.ToText());
  }
  return text;
}

bool SameHeads(const Heads& a, const Heads& b) {
  if (a.all.size() != b.all.size()) return false;
  for (size_t i = 0; i < a.all.size(); ++i) {
    const Head& x = a.all[i];
    const Head& y = b.all[i];
    if (x.rev != y.rev || x.deleted != y.deleted || x.document != y.document) return false;
  }
  return true;
}

// Whether the hub may have made `head` because `version` expired.
bool IsExpiryOf(const Head* head, const Head* version) {
  return head != nullptr && version != nullptr && version->expires_ms != 0 &&
         (head->rev.node == 0 || head->rev == ExpiryRevision(version->rev));
}

// A change that names a version or its expiry replaces either.
void AddReplacedByExpiryRule(const HubTruth::One& ever, std::set<Revision>& replaced) {
  for (const auto& version : ever.versions) {
    const auto names = [&](const Revision& rev) {
      return rev != version.first && IsSameWrite(rev, version.first);
    };
    for (const auto& [rev, later] : ever.versions) {
      if (later.follows_bookkeeping && later.sequence > version.second.sequence &&
          (names(rev) || names(later.base) || std::ranges::any_of(later.resolves, names)))
        replaced.insert(version.first);
    }
  }
}

bool Says(const Mutation& mutation, std::string_view field) {
  const auto value = FindField(mutation.document, field);
  return value && value->boolean();
}

// The revisions that a store made for a mutation: its own, and those that mended ones get.
std::vector<Revision> MadeBy(const Mutation& mutation) {
  std::vector<Revision> made;
  if (!mutation.is_remote) made.push_back(mutation.rev);
  if (mutation.op != MutationOp::kSyncRestamp) return made;
  ElementReader reader(*FindField(mutation.document, "revs"));
  Element element;
  while (reader.Next(&element))
    made.push_back(*Revision::FromText(FindField(element.value, "rev")->string()));
  return made;
}

}  // namespace

void SyncOracle::WillWrite(const std::string& tenant, const Document& document) {
  const auto canonical = Canonicalize(document, {.depth_max = 200});
  CHECK_OK(canonical.status());
  const bool is_new =
      written_.emplace(MarkOf(document.view()), std::make_pair(tenant, canonical->bytes())).second;
  CHECK(is_new);
}

void SyncOracle::Acknowledged(const Document& document) {
  acknowledged_.insert(MarkOf(document.view()));
}

void SyncOracle::Lost(const Head& head) { lost_.insert(MarkOf(head.document)); }

void SyncOracle::Carries(const std::string& store, std::string_view document) {
  const std::string mark = MarkOf(document);
  if (!mark.starts_with(store + "-")) carried_[store].insert(mark);
}

void SyncOracle::Forgive(const std::string& store, uint64_t after) {
  forgiven_.merge(carried_[store]);
  const std::string own = store + "-";
  for (auto mark = acknowledged_.lower_bound(own);
       mark != acknowledged_.end() && mark->substr(0, own.size()) == own; ++mark) {
    if (std::stoull(mark->substr(own.size())) > after) forgiven_.insert(*mark);
  }
}

bool SyncOracle::MayRejoin(uint64_t node) const {
  return sim::Exempts(IsShared(node), {"exemption.sync_copy_rejoined"}) ||
         sim::Exempts(past_.was_restored, {"exemption.sync_rejoined_after_restore"});
}

void SyncOracle::NoteDeadLetter(const std::string& tenant, const RejectedChange& letter) {
  const Mutation& change = letter.mutation;
  if (change.op != MutationOp::kPut) return;
  if (const std::string mark = MarkOf(change.document); !mark.empty()) {
    rejected_[mark].insert(letter.why.code);
  } else if (past_.refusals.WasErased(tenant, std::string(change.id.ref().string()))) {
    emptied_[absl::StrCat(tenant, "/", KeyOf(change.id))].insert(change.rev);
  }
}

bool SyncOracle::WasRefusedForCause(const std::string& mark) const {
  const auto codes = rejected_.find(mark);
  if (codes == rejected_.end()) return false;
  return std::ranges::any_of(codes->second, [&](const std::string& code) {
    const auto exemption = past_.refusals.ExemptionOf(mark, code);
    return sim::Exempts(exemption.has_value(), exemption.value_or(marks::Mark()));
  });
}

std::string SyncOracle::CheckBody(const std::string& tenant, std::string_view document) const {
  const auto found = written_.find(MarkOf(document));
  if (found == written_.end())
    return absl::StrCat("nobody wrote ", ToJson(Document::FromBytes(std::string(document))));
  if (found->second.first != tenant)
    return absl::StrCat("a document of another tenant: ", found->first);
  if (found->second.second != document) return absl::StrCat("not as written: ", found->first);
  return {};
}

std::string SyncOracle::CheckStore(Fiber& fiber, const ReadState& state,
                                   const std::string& tenant) {
  if (const absl::Status verified = VerifyStore(fiber, state); !verified.ok())
    return verified.ToString();
  const auto rejected = ReadRejected(fiber, state, SIZE_MAX);
  if (!rejected.ok()) return rejected.status().ToString();
  std::set<Revision> refused;
  for (const RejectedChange& one : *rejected) {
    refused.insert({one.mutation.rev, ExpiryRevision(one.mutation.rev)});
    NoteDeadLetter(tenant, one);
  }
  const auto& scope = state.state.sync.scope;
  const bool is_filtered = scope != nullptr && !scope->filter.empty();
  std::map<std::string, std::pair<Revision, bool>> newest;  // by collection and id
  std::set<Revision> made;
  // What was there before is still there, and the hub may say something else than it did then.
  bool is_reconciling = false;
  for (Sequence sequence = state.state.history_from; sequence <= state.state.sequence; ++sequence) {
    const auto row = state.view->Get(fiber, machine::Column::kHistory, OplogKey(sequence));
    if (!row.ok() || !*row)
      return absl::StrCat("sequence ", sequence, " cannot be read: ", row.status().ToString());
    const auto mutation = DecodeOplogRow(**row);
    if (!mutation.ok()) return mutation.status().ToString();
    // (Before, tombstones were nobody's business; and revisions that nobody has seen were mended.)
    const bool is_progress = mutation->op == MutationOp::kSyncProgress;
    if (mutation->op == MutationOp::kSyncEnable || mutation->op == MutationOp::kSyncRestamp) {
      newest.clear();
    }
    if (is_progress) is_reconciling = Says(*mutation, "reconciling");
    for (const Revision& rev : MadeBy(*mutation)) {
      if (!made.insert(rev).second)
        return absl::StrCat("at sequence ", sequence, " ", rev.ToText(), " is made once more");
    }
    if (!mutation->of_document()) continue;
    if (mutation->op == MutationOp::kPut) {
      const std::string wrong = CheckBody(tenant, mutation->document);
      if (!wrong.empty()) return wrong;
    }
    auto& [last, is_deleted] = newest[absl::StrCat(mutation->collection, "/", KeyOf(mutation->id))];
    // (What was refused is taken back.)
    const bool forgets = past_.purged_ids.contains(std::string(mutation->id.ref().string()));
    // (That life may be over, too, before this store hears of it.)
    const bool may_begin_anew = forgets && is_deleted;
    // A store that cannot upload its tombstone to a restored hub takes the hub's older tombstone.
    const bool stays_deleted = is_deleted && mutation->op == MutationOp::kDelete;
    const bool may_differ = (forgets || stays_deleted) && is_reconciling && mutation->is_remote;
    // (What leaves the filter goes, but for changes that are still queued.)
    const bool left = is_filtered && mutation->is_remote;
    // A pulled erasure takes this store's queued changes before the hub rejects them.
    const bool is_erased =
        mutation->is_remote && made.contains(last) &&
        past_.refusals.WasErased(tenant, std::string(mutation->id.ref().string()));
    // An expiry is undone if the hub does not take it.
    if (mutation->rev < last && last != ExpiryRevision(mutation->rev) && refused.count(last) == 0 &&
        !sim::Exempts(may_begin_anew || may_differ, {"exemption.sync_tombstone_dropped"}) &&
        !sim::Exempts(left, {"exemption.sync_left_filter"}) &&
        !sim::Exempts(is_erased, {"exemption.sync_queued_change_erased"})) {
      return absl::StrCat(
          "at sequence ", sequence, " ", docs::ToText(mutation->id), " went back from ",
          last.ToText(), is_deleted ? " (deleted)" : "", " to ", mutation->rev.ToText(),
          mutation->op == MutationOp::kPut ? "" : " (deleted)",
          mutation->is_remote ? ", pulled" : "", is_reconciling ? ", while reconciling" : "",
          forgets ? ", after a purge" : "");
    }
    // A removal has the revision of the version that it removes.
    const bool vanishes =
        mutation->op == MutationOp::kDelete && mutation->rev == last && !is_deleted;
    if (vanishes && is_reconciling && refused.count(last) == 0 &&
        !sim::Exempts(forgets, {"exemption.sync_tombstone_dropped"}) &&
        !sim::Exempts(left, {"exemption.sync_left_filter"})) {
      return absl::StrCat("at sequence ", sequence, " ", docs::ToText(mutation->id),
                          " vanished, although nobody deleted it");
    }
    is_deleted = mutation->op != MutationOp::kPut;
    last = mutation->rev;
  }
  return {};
}

// [reference: I5, I17] What nothing has replaced, highest first. What was deleted may be forgotten,
// and then nothing of before may come back.
std::string SyncOracle::CheckHeads(const std::string& id, const Heads& heads,
                                   const HubTruth::One& ever) const {
  std::set<Revision> replaced;
  for (const auto& [rev, version] : ever.versions) {
    replaced.insert(version.base);
    replaced.insert(version.resolves.begin(), version.resolves.end());
  }
  // (What a restored hub hears of once more, after what has replaced it, is a head once more.)
  for (const auto& [rev, version] : ever.versions) {
    const HubTruth::Version* by = nullptr;
    for (const auto& [other, one] : ever.versions) {
      const bool replaces = one.base == rev || std::find(one.resolves.begin(), one.resolves.end(),
                                                         rev) != one.resolves.end();
      if (replaces && (by == nullptr || one.sequence > by->sequence)) by = &one;
    }
    if (by != nullptr && by->sequence < version.sequence &&
        sim::Exempts(past_.undone_ids.contains(id), {"exemption.sync_head_returned"}))
      replaced.erase(rev);
  }
  AddReplacedByExpiryRule(ever, replaced);
  Heads wanted;
  for (auto version = ever.versions.rbegin(); version != ever.versions.rend(); ++version) {
    if (replaced.count(version->first) == 0) wanted.all.push_back(version->second.head);
  }
  if (SameHeads(wanted, heads)) return {};
  const bool may_have_evicted = heads.evicted > 0 && ever.versions.size() > kHeadsMax;
  if (sim::Exempts(may_have_evicted || wanted.all.size() > kHeadsMax,
                   {"exemption.sync_heads_evicted"}))
    return {};
  // (The hub itself has deleted it, since it was asked.)
  const Head* const last = wanted.winner();
  if (sim::Exempts(last != nullptr && last->rev.node == 0 && !ever.versions.at(last->rev).erases,
                   {"exemption.sync_expired_meanwhile"}))
    return {};
  if (sim::Exempts(IsExpiryOf(last, heads.winner()) && !ever.versions.at(last->rev).erases,
                   {"exemption.sync_expired_meanwhile"}))
    return {};
  const std::string wrong = absl::StrCat("the heads of ", id, " are ", ToText(heads),
                                         ", should be ", ToText(wanted), ToText(ever));
  for (const Head& head : heads.all) {
    if (wanted.Find(head.rev) == nullptr) return wrong;
  }
  for (const Head& head : wanted.all) {
    if (heads.Find(head.rev) != nullptr) continue;
    if (!sim::Exempts(head.deleted && past_.purged_ids.contains(id),
                      {"exemption.sync_tombstone_dropped"}))
      return wrong;
    if (heads.all.empty() || head.rev < heads.all[0].rev) continue;
    // Only who knew nothing of the document may begin it anew.
    const HubTruth::Version* root = &ever.versions.at(heads.all[0].rev);
    for (auto base = ever.versions.find(root->base); base != ever.versions.end();
         base = ever.versions.find(root->base)) {
      root = &base->second;
    }
    if (!root->base.none() || root->sequence < ever.versions.at(head.rev).sequence)
      return absl::StrCat("came back after it was deleted: ", wrong);
  }
  return {};
}

std::string SyncOracle::CheckVersion(const std::string& tenant, const HubTruth::Version& version,
                                     const HubTruth::One& ever) const {
  const Revision& rev = version.head.rev;
  if (static_cast<int64_t>(rev.ms) - revision_lead_ms_ - version.time_ms >
      static_cast<int64_t>(kClockSkewMsMax) + 1)
    return absl::StrCat("the hub took ", rev.ToText(), " at ", version.time_ms, " ms");
  if (version.erases) return {};
  if (rev.node == 0 && !version.is_returned) {
    // [reference: I20]
    const auto base = ever.versions.find(version.base);
    const int64_t expires = base == ever.versions.end() ? 0 : base->second.head.expires_ms;
    if (version.head.deleted && expires != 0 && expires <= version.time_ms) return {};
    return absl::StrCat("the hub deleted ", version.base.ToText(), " at ", version.time_ms,
                        " ms, which ends at ", expires, " ms");
  }
  if (version.head.deleted) return {};
  const std::string wrong = CheckBody(tenant, version.head.document);
  return wrong.empty() ? "" : absl::StrCat("hub: ", wrong);
}

absl::Status SyncOracle::NoteCopiedQueue(Fiber& fiber, const ReadState& state) {
  const auto queued = ReadQueue(fiber, state, 0, SIZE_MAX, SIZE_MAX);
  if (!queued.ok()) return queued.status();
  for (const QueuedChange& change : *queued) {
    if (change.mutation.op == MutationOp::kPut)
      copied_while_queued_.insert(MarkOf(change.mutation.document));
  }
  if (state.state.sync.enqueued) return absl::OkStatus();
  // The first sync has yet to queue the rows.
  for (const auto& [name, info] : state.catalog->collections) {
    RETURN_IF_ERROR(VisitRows(fiber, state, *info, [this](std::string_view, const Record& record) {
      copied_while_queued_.insert(MarkOf(record.document));
    }));
  }
  return absl::OkStatus();
}

void SyncOracle::WillWriteAtHub(const std::string& tenant, const Document& document) {
  WillWrite(tenant, document);
  hub_writes_[MarkOf(document.view())] = false;
}

// (A version that is written once more has another mark.)
std::string SyncOracle::CheckArrival(const std::string& id, const HubTruth::Version& version) {
  const Head& head = version.head;
  if (head.deleted) return {};
  const auto [first, is_new] = arrived_.emplace(MarkOf(head.document), head.rev);
  // A restore also undoes the request id. The retry then writes again, and a store that had pulled
  // the first version uploads it.
  if (const auto write = hub_writes_.find(first->first); write != hub_writes_.end()) {
    write->second = write->second || version.is_returned;
    if (sim::Exempts(write->second, {"exemption.sync_receipt_restored"})) return {};
  }
  // Of what was copied while it was queued, each copy may have to give it another revision.
  if (is_new ||
      sim::Exempts(copied_while_queued_.contains(first->first), {"exemption.sync_queue_copied"}))
    return {};
  // MissingAtHub::kUpload gives new revisions to versions that the hub may have forgotten. It
  // cannot tell them from those that the restore took.
  const bool was_missing =
      past_.purged_ids.contains(id) || past_.undone_marks.contains(first->first);
  if (sim::Exempts(past_.was_restored && has_retention_ && was_missing,
                   {"exemption.sync_version_reissued"}))
    return {};
  return absl::StrCat("applied twice: ", first->first, ", as ", first->second.ToText(), " and ",
                      head.rev.ToText());
}

std::string SyncOracle::CheckTruth(const std::string& tenant, const HubTruth& truth,
                                   const HubTruth& ever) {
  for (const auto& [id, one] : ever.documents) {
    for (const auto& [rev, version] : one.versions) {
      std::string wrong = CheckVersion(tenant, version, one);
      if (wrong.empty()) wrong = CheckArrival(id, version);
      if (!wrong.empty()) return wrong;
    }
    const auto there = truth.documents.find(id);
    const std::string wrong =
        CheckHeads(id, there == truth.documents.end() ? Heads() : there->second.heads, one);
    if (!wrong.empty()) return wrong;
  }
  for (const auto& [id, one] : truth.documents) {
    if (one.heads.all.size() > 1) ++conflicts_;
    const auto known = ever.documents.find(id);
    if (known == ever.documents.end()) return absl::StrCat("nobody has pushed ", id);
    for (const auto& [rev, version] : one.versions) {
      const auto same = known->second.versions.find(rev);
      if (same == known->second.versions.end() ||
          same->second.head.document != version.head.document) {
        return absl::StrCat("nobody has pushed ", rev.ToText(), " of ", id);
      }
    }
  }
  return {};
}

std::string SyncOracle::CheckConverged(Fiber& fiber, const ReadState& state, const HubTruth& truth,
                                       const Document& filter,
                                       absl::FunctionRef<bool(const std::string& id)> is_gone) {
  auto fits = Filter::Parse(filter.view());
  CHECK_OK(fits.status());
  for (const auto& [id, one] : truth.documents) {
    const auto heads = ReadHeads(fiber, state, "facts", Value(id));
    if (!heads.ok()) return heads.status().ToString();
    const Head& winner = one.heads.all[0];
    // (The hub has deleted it meanwhile: it was its time.)
    if (sim::Exempts(IsExpiryOf(heads->winner(), &winner), {"exemption.sync_expired_meanwhile"}))
      continue;
    // A store that began anew after the purge hears nothing of the document. It may keep a
    // tombstone from before the hub was restored.
    const bool is_deleted = heads->all.size() == 1 && heads->all[0].deleted;
    if ((heads->all.empty() || is_deleted) &&
        sim::Exempts(is_gone(id), {"exemption.sync_tombstone_dropped"}))
      continue;
    const bool is_seen = winner.deleted || fits->Matches(std::string_view(winner.document));
    if (!is_seen && heads->all.empty()) continue;
    if (!is_seen) return absl::StrCat("outside of the filter, and there: ", id);
    if (!SameHeads(*heads, one.heads)) {
      return absl::StrCat("did not converge: ", id, " is ", ToText(*heads), ", at the hub ",
                          ToText(one.heads));
    }
  }
  const CollectionInfo* const info = state.catalog->Find("facts");
  if (info == nullptr) return truth.documents.empty() ? "" : "did not converge: nothing there";
  std::string stray;
  const absl::Status visited =
      VisitRows(fiber, state, *info, [&](std::string_view, const Record& record) {
        if (record.meta.deleted) return;
        const std::string id(FindField(record.document, "_id")->string());
        if (truth.documents.count(id) == 0) stray = id;
      });
  if (!visited.ok()) return visited.ToString();
  return stray.empty() ? "" : absl::StrCat("did not converge: the hub has no ", stray);
}

std::string SyncOracle::CheckViolations(Fiber& fiber, const ReadState& state, int64_t n_max) {
  const CollectionInfo* const info = state.catalog->Find("facts");
  const auto violations = ReadViolations(fiber, state, "facts", SIZE_MAX);
  if (info == nullptr || !violations.ok()) return std::string(violations.status().message());
  std::set<std::string> told;
  for (const Violation& violation : *violations) told.insert(ToText(violation.id));
  std::set<std::string> broken;
  const absl::Status visited =
      VisitRows(fiber, state, *info, [&](std::string_view, const Record& record) {
        if (!record.meta.deleted && BreaksSchemaOf(n_max, record.document))
          broken.insert(ToText(*FindField(record.document, "_id")));
      });
  if (!visited.ok()) return visited.ToString();
  if (told == broken) return {};
  return absl::StrCat("breaking the schema are ", absl::StrJoin(broken, " "), ", told are ",
                      absl::StrJoin(told, " "));
}

std::string SyncOracle::CheckNothingLost() const {
  std::map<std::string, size_t> excused;
  for (const std::string& mark : acknowledged_) {
    if (!arrived_.contains(mark) && !WasRefusedForCause(mark) &&
        !sim::Exempts(forgiven_.contains(mark), {"exemption.sync_disk_replaced"}) &&
        !sim::Exempts(lost_.contains(mark), {"exemption.sync_lost_in_restore"})) {
      const auto& [tenant, body] = written_.at(mark);
      const auto letters = emptied_.find(absl::StrCat(tenant, "/", KeyOf(*FindField(body, "_id"))));
      if (letters != emptied_.end() &&
          sim::Exempts(++excused[letters->first] <= letters->second.size(),
                       {"exemption.sync_dead_letter_erased"}))
        continue;
      std::string lost = absl::StrCat("an acknowledged write is lost: ", mark);
      if (const auto codes = rejected_.find(mark); codes != rejected_.end())
        absl::StrAppend(&lost, ", refused without a cause: ", absl::StrJoin(codes->second, " "));
      return lost;
    }
  }
  return {};
}

}  // namespace lockstep::docs
