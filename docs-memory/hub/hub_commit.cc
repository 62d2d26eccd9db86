#include "docs-memory/hub/hub_commit.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/compare.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/hub/hub_audit.h"
#include "docs-memory/hub/hub_catalog.h"
#include "docs-memory/hub/hub_merge.h"
#include "docs-memory/hub/hub_receipt.h"
#include "docs-memory/hub/hub_schema.h"
#include "docs-memory/hub/mutants.h"
#include "docs-memory/store/catalog.h"
#include "docs-memory/store/portable.h"
#include "docs-memory/sync/lists.h"
#include "framework/base/status_macros.h"

namespace lockstep::docs {
namespace {

std::string DescribeRev(const Revision& rev) { return rev.none() ? "no document" : rev.ToText(); }

// Runs one commit. It checks every edit before it writes any, because a command cannot roll back.
class Committer final {
 public:
  Committer(machine::StoreTransaction& store, HubChanges& changes, const ApiContext& context,
            const HubCommit& commit)
      : store_(store),
        changes_(changes),
        context_(context),
        commit_(commit),
        scope_(ScopeOf(commit.tenant, commit.space)) {}

  absl::StatusOr<Document> Run(Fiber& fiber);

 private:
  struct Target final {
    std::string key;
    HubDocument stored;
    Edit edit;  // without its revision
    bool existed = false;
    bool changes = true;
  };

  absl::StatusOr<Document> Replay(Fiber& fiber, const HubReceipt& receipt);
  absl::StatusOr<Document> CheckAndWrite(Fiber& fiber);
  absl::Status LoadRules(Fiber& fiber);
  absl::StatusOr<Target> Prepare(Fiber& fiber, const CommitEdit& wanted);
  absl::Status CheckRevision(const CommitEdit& wanted, const Revision& current) const;
  absl::Status CheckRules(const Target& target) const;
  int64_t ExpiryAfter(const Head* live) const;
  absl::Status Write(Fiber& fiber, Target& target);
  Document Summarize(const std::vector<Target>& targets) const;
  absl::StatusOr<Document> WithContent(Fiber& fiber, ValueRef entry);
  absl::StatusOr<Document> Answer(Fiber& fiber, const Document& summary, bool is_replay);
  absl::Status Record(Fiber& fiber, const absl::Status& outcome);

  machine::StoreTransaction& store_;
  HubChanges& changes_;
  const ApiContext& context_;
  const HubCommit& commit_;
  const std::string scope_;
  HubScope counts_;
  HubSchemas schemas_;
  const Schema* hub_schema_ = nullptr;
  CollectionInfo shared_;  // only its policy and schema
  std::vector<AuditedChange> audited_;
};

absl::StatusOr<Document> Committer::Run(Fiber& fiber) {
  if (absl::Status access = CheckCommitAccess(context_.claims, commit_); !access.ok()) {
    RETURN_IF_ERROR(Record(fiber, access));
    return access;
  }
  // Planted bug M411: a retry is a new write.
  const bool has_receipt =
      !commit_.request_id.empty() && !mutant::Enabled(mutant::kM411RetryAppliedAgain);
  const std::string key = HubReceiptKey(scope_, commit_.request_id);
  if (has_receipt) {
    ASSIGN_OR_RETURN(const auto receipt, ReadHubReceipt(fiber, store_, key));
    if (receipt) return Replay(fiber, *receipt);
  }
  const absl::StatusOr<Document> summary = CheckAndWrite(fiber);
  const std::string code(CodeOf(summary.status()));
  if (!summary.ok() && (code.empty() || code == "E_CONTENDED")) return summary.status();
  // A refusal gets a receipt too: an earlier attempt that is still under way must not succeed.
  if (has_receipt) {
    const HubReceipt receipt{commit_.fingerprint, code, summary.value_or(Document())};
    changes_.NoteDue(WriteHubReceipt(store_, key, receipt, context_.now_ms));
  }
  RETURN_IF_ERROR(Record(fiber, summary.status()));
  RETURN_IF_ERROR(summary.status());
  return Answer(fiber, *summary, false);
}

absl::StatusOr<Document> Committer::Replay(Fiber& fiber, const HubReceipt& receipt) {
  if (receipt.fingerprint != commit_.fingerprint)
    return ApiError("E_REQUEST_ID", "another request has used this request_id: choose a new one");
  if (receipt.code.empty()) return Answer(fiber, receipt.answer, true);
  return ApiError(receipt.code,
                  "this request was refused before; to try it again, use a new request_id");
}

absl::StatusOr<Document> Committer::CheckAndWrite(Fiber& fiber) {
  if (!commit_.error.empty()) return absl::InvalidArgumentError(commit_.error);
  const int64_t expiry = commit_.options.expires_at_ms.value_or(0);
  if (expiry != 0 && expiry <= context_.now_ms) {
    return ParseError("expires_at", absl::StrCat(expiry),
                      absl::StrCat("is in the past; the hub's time is ", context_.now_ms, " ms"));
  }
  RETURN_IF_ERROR(LoadRules(fiber));
  std::vector<Target> targets;
  for (const CommitEdit& wanted : commit_.edits) {
    ASSIGN_OR_RETURN(targets.emplace_back(), Prepare(fiber, wanted));
    // Planted bug M412: documents are written before the later ones are checked.
    if (mutant::Enabled(mutant::kM412CommitNotAtomic)) {
      RETURN_IF_ERROR(Write(fiber, targets.back()));
    }
  }
  if (mutant::Enabled(mutant::kM412CommitNotAtomic)) return Summarize(targets);
  for (Target& target : targets) RETURN_IF_ERROR(Write(fiber, target));
  return Summarize(targets);
}

absl::Status Committer::LoadRules(Fiber& fiber) {
  ASSIGN_OR_RETURN(counts_, ReadScope(fiber, store_, scope_));
  ASSIGN_OR_RETURN(hub_schema_, schemas_.Of(fiber, store_, scope_, commit_.collection));
  ASSIGN_OR_RETURN(CollectionPolicy policy,
                   ReadSharedPolicy(fiber, store_, scope_, commit_.collection));
  shared_.SetPolicy(std::move(policy));
  return absl::OkStatus();
}

absl::StatusOr<Committer::Target> Committer::Prepare(Fiber& fiber, const CommitEdit& wanted) {
  Target target;
  target.key = HubDocumentKey(scope_, commit_.collection, KeyOf(wanted.id));
  ASSIGN_OR_RETURN(const auto row, store_.Get(fiber, machine::Column::kPrimary, target.key));
  if (row) {
    ASSIGN_OR_RETURN(target.stored, DecodeHubDocument(*row));
  } else {
    target.stored.collection = commit_.collection;
    target.stored.id = wanted.id;
    target.stored.grave = counts_.grave;
  }
  const Heads& heads = target.stored.heads;
  const Head* const live = LiveHead(heads, context_.now_ms);
  RETURN_IF_ERROR(CheckRevision(wanted, live == nullptr ? Revision() : live->rev));
  Edit& edit = target.edit;
  if (heads.winner() != nullptr) edit.base = heads.winner()->rev;
  for (const Revision& rev : commit_.options.resolves) {
    if (rev != edit.base && heads.Find(rev) != nullptr) edit.resolves.push_back(rev);
  }
  // The versions that a merge has left are one document, so a deletion takes them all.
  for (const Head& head : heads.all) {
    if (!wanted.document && !target.stored.stamps.empty() && StoreOf(head.rev.node) == 0 &&
        head.rev != edit.base && std::ranges::count(edit.resolves, head.rev) == 0)
      edit.resolves.push_back(head.rev);
  }
  edit.head.time_ms = context_.now_ms;
  edit.head.deleted = !wanted.document;
  if (wanted.document) {
    edit.head.document = wanted.document->bytes();
    edit.head.expires_ms = ExpiryAfter(live);
  }
  target.existed = live != nullptr;
  target.changes = live == nullptr || live->document != edit.head.document ||
                   live->expires_ms != edit.head.expires_ms || !edit.resolves.empty();
  if (target.changes) RETURN_IF_ERROR(CheckRules(target));
  return target;
}

absl::Status Committer::CheckRevision(const CommitEdit& wanted, const Revision& current) const {
  if (wanted.seen.value_or(current) != current)
    return ApiError("E_CONTENDED", "other writers keep changing these documents: try again");
  const Revision expected = commit_.options.expect_rev.value_or(current);
  if (expected == current) return absl::OkStatus();
  return Error(ErrorCode::kRevMismatch, "_id", ToText(wanted.id),
               absl::StrCat("expected ", DescribeRev(expected), ", found ", DescribeRev(current),
                            ": read the document again"));
}

absl::Status Committer::CheckRules(const Target& target) const {
  if (shared_.policy.append_only && target.existed) {
    return Error(ErrorCode::kAppendOnly, "_id", ToText(target.stored.id),
                 "the collection is append-only: put a document with a new _id");
  }
  const Head& head = target.edit.head;
  if (head.deleted) return absl::OkStatus();
  absl::Status fits = hub_schema_ == nullptr ? absl::OkStatus() : hub_schema_->Check(head.document);
  if (shared_.schema != nullptr && !shared_.policy.schema_warns)
    fits.Update(shared_.schema->Check(FromPortable(head.document)));
  if (fits.ok()) return fits;
  return absl::InvalidArgumentError(
      absl::StrCat(fits.message(), " (_id ", ToText(target.stored.id), ")"));
}

int64_t Committer::ExpiryAfter(const Head* live) const {
  const std::optional<int64_t>& given = commit_.options.expires_at_ms;
  if (given.value_or(0) != 0) return *given;
  if (shared_.policy.expire_after_ms) return context_.now_ms + *shared_.policy.expire_after_ms;
  return given || live == nullptr ? 0 : live->expires_ms;
}

absl::Status Committer::Write(Fiber& fiber, Target& target) {
  if (!target.changes) return absl::OkStatus();
  const uint64_t sequence = ++counts_.last;
  Head& head = target.edit.head;
  // Stores' clocks may be ahead, and stores may still hold a tombstone that the hub has purged.
  // Planted bug M416: the hub's clock alone decides.
  const bool by_clock = mutant::Enabled(mutant::kM416RevisionFromClockAlone);
  const Revision floor = target.edit.base.none() ? counts_.grave : target.edit.base;
  head.rev =
      RevisionAfter(by_clock ? Revision() : floor, context_.now_ms + context_.revision_lead_ms);
  // The hub writes as store 0. The epoch keeps a restored hub from repeating a lost revision.
  head.rev.node = WriterOf(1, context_.epoch + sequence);
  audited_.push_back({commit_.collection, target.stored.id, head.rev,
                      head.deleted ? "delete" : "put", "applied", ""});
  store_.Put(machine::Column::kPrimary, ScopeKey(scope_), EncodeHubScope(counts_));
  if (context_.stamps_fields) {
    ASSIGN_OR_RETURN(target.stored.stamps,
                     StampOwnEdit(fiber, store_, scope_, target.stored, target.edit, context_.epoch,
                                  context_.now_ms));
  }
  return changes_.Apply(fiber, scope_, target.key, target.edit, sequence, target.stored);
}

Document Committer::Summarize(const std::vector<Target>& targets) const {
  int64_t matched = 0;
  int64_t modified = 0;
  int64_t deleted = 0;
  std::vector<Document> entries;
  for (const Target& target : targets) {
    const Edit& edit = target.edit;
    if (target.existed) ++matched;
    if (target.existed && target.changes) ++(edit.head.deleted ? deleted : modified);
    const Revision& rev = target.changes ? edit.head.rev : edit.base;
    entries.push_back(Document{{"id", target.stored.id}, {"rev", rev.ToText()}});
  }
  return Document{{"inserted", static_cast<int64_t>(targets.size()) - matched},
                  {"matched", matched},
                  {"modified", modified},
                  {"deleted", deleted},
                  {"more", commit_.has_more},
                  {"documents", EnvelopeArray(entries)}};
}

// Adds `doc` to {id, rev} if the history still has that version.
absl::StatusOr<Document> Committer::WithContent(Fiber& fiber, ValueRef entry) {
  Fields fields(entry.bytes);
  const Value id = fields.Any("id");
  const Revision rev = fields.RevOr("rev", {});
  const std::string key = HubVersionKey(HubDocumentKey(scope_, commit_.collection, KeyOf(id)), rev);
  ASSIGN_OR_RETURN(const auto row, store_.Get(fiber, machine::Column::kHistory, key));
  if (!row) return Document::FromBytes(std::string(entry.bytes));
  ASSIGN_OR_RETURN(const HubVersion version, DecodeHubVersion(*row));
  const Document content = Document::FromBytes(FromPortable(version.head.document));
  return Document{{"id", id}, {"rev", rev.ToText()}, {"doc", content}};
}

absl::StatusOr<Document> Committer::Answer(Fiber& fiber, const Document& summary, bool is_replay) {
  std::string bytes;
  Writer writer(bytes);
  ElementReader reader(summary.view());
  for (Element field; reader.Next(&field);) {
    if (field.name != "documents" || !commit_.options.returns_documents) {
      writer.Append(field);
      continue;
    }
    std::vector<Document> entries;
    ElementReader written(field.value);
    for (Element entry; written.Next(&entry);) {
      ASSIGN_OR_RETURN(entries.emplace_back(), WithContent(fiber, entry.value));
    }
    writer.Append(field.name, EnvelopeArray(entries));
  }
  writer.AppendBool("replayed", is_replay);
  writer.Finish();
  return Document::FromBytes(std::move(bytes));
}

absl::Status Committer::Record(Fiber& fiber, const absl::Status& outcome) {
  if (outcome.ok() && audited_.empty()) return absl::OkStatus();
  return AppendAudit(fiber, store_, context_.claims.tenant,
                     {.time_ms = context_.now_ms,
                      .actor = "token",
                      .token = context_.token_hint,
                      .action = commit_.action,
                      .space = commit_.space,
                      .code = std::string(CodeOf(outcome)),
                      .count = audited_.size(),
                      .changes = audited_});
}

}  // namespace

absl::Status CheckCommitAccess(const Claims& claims, const HubCommit& commit) {
  RETURN_IF_ERROR(CheckDirectAccess(claims, kMayPush, commit.tenant, commit.space));
  if (commit.action == "put") return absl::OkStatus();
  return CheckDirectAccess(claims, kMayRead, commit.tenant, commit.space);
}

absl::StatusOr<Document> ApplyCommit(Fiber& fiber, machine::StoreTransaction& store,
                                     HubChanges& changes, const ApiContext& context,
                                     const HubCommit& commit) {
  return Committer(store, changes, context, commit).Run(fiber);
}

}  // namespace lockstep::docs
