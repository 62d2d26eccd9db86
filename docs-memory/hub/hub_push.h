// What a push does to the hub: each change of a node is processed once, in the node's order, and
// has a verdict for ever.
#ifndef LOCKSTEP_DOCS_MEMORY_HUB_HUB_PUSH_H_
#define LOCKSTEP_DOCS_MEMORY_HUB_HUB_PUSH_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "docs-memory/hub/hub_audit.h"
#include "docs-memory/hub/hub_change.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_schema.h"
#include "docs-memory/hub/revision_clock.h"
#include "docs-memory/hub/token_filters.h"
#include "docs-memory/sync/protocol.h"
#include "framework/machine/ordered_store.h"

namespace lockstep::docs {

// The machine version from which a push obeys its token's filters, and bookkeeping leaves no
// conflicts (docs-memory/store/bookkeeping.h).
inline constexpr uint32_t kHubPushRulesVersion = 3;

// A refusal that changed nothing, or what was processed.
struct PushOutcome final {
  WireError refusal;  // no code: none
  PushAnswer answer;
  uint64_t processed = 0;              // changes, for the first time
  std::vector<AuditedChange> audited;  // the first of them
  int64_t due_ms = kNeverMs;           // when the first of what was written falls due
};

// One push, in one transaction. Pure but for the transaction.
//
// Invariants:
//   1. A number is processed once: again, it has the same verdict, or the node is not what it was.
//   2. A change that is refused has a number and a verdict, too: it never blocks those behind it.
//   3. A change that is applied has the next sequence of its scope; the document is found under
//      that sequence and under no earlier one.
class HubPush final {
 public:
  // `now_ms`: the leader's, from the entry. `filters`: nothing before kHubPushRulesVersion.
  HubPush(machine::StoreTransaction& store, const HubPolicy& policy, uint64_t epoch, int64_t now_ms,
          std::optional<TokenFilters> filters)
      : store_(store),
        epoch_(epoch),
        now_ms_(now_ms),
        filters_(std::move(filters)),
        changes_(store, policy, now_ms) {}

  // From kHubMergeVersion on. REQUIRES: `filters`.
  void MergeConcurrentChanges() { merges_ = true; }

  absl::StatusOr<PushOutcome> Run(Fiber& fiber, const PushRequest& request,
                                  RevisionClock& revisions);
  // Otherwise a purge is a plain deletion. REQUIRES: `filters`.
  void AllowPurges() { allows_purges_ = true; }
  // Changes of ids that the hub lacks get E_QUOTA.
  void RejectNewIds() { rejects_new_ids_ = true; }
  // After Run: whether the files, or this push in the log, may hold an erased document.
  bool needs_file_purge() const { return needs_file_purge_; }
  const std::vector<AuditedPurge>& purges() const { return purges_; }

 private:
  absl::Status LoadNode(Fiber& fiber, const PushRequest& request);
  absl::Status Confirm(Fiber& fiber, uint64_t confirmed);
  absl::StatusOr<bool> Recall(Fiber& fiber, const PushChange& change, PushOutcome& outcome);
  absl::Status Process(Fiber& fiber, const PushChange& change, ChangeVerdict& verdict);
  // Applies it, or finds out why not; `document` becomes what it is afterwards.
  absl::Status Apply(Fiber& fiber, const PushChange& change, const std::string& key,
                     HubDocument& document, ChangeVerdict& verdict);
  absl::StatusOr<std::string> RefusalOf(Fiber& fiber, const PushChange& change,
                                        std::string* detail);
  // What was processed before, if it was: under another number, or by another node.
  absl::StatusOr<bool> IsKnown(Fiber& fiber, const PushChange& change, const std::string& key,
                               const HubDocument& document, ChangeVerdict& verdict);
  absl::StatusOr<bool> RestoresErasedVersion(Fiber& fiber, const PushChange& change,
                                             const HubDocument& document);
  // Whether the change may be one that the hub knew and has forgotten: then why it is refused.
  absl::StatusOr<std::string> LatenessOf(Fiber& fiber, const PushChange& change,
                                         const HubDocument& document, bool is_base_unknown);
  absl::StatusOr<bool> HasCopies(Fiber& fiber, const Revision& rev);
  bool Purges(const Edit& edit) const;
  absl::Status NoteCopy(Fiber& fiber, const PushChange& change);
  absl::StatusOr<bool> MayBeForgottenPurge(Fiber& fiber, const Edit& edit, const std::string& key,
                                           const HubDocument& document);
  absl::StatusOr<bool> TryPurge(Fiber& fiber, const PushChange& change, const std::string& key,
                                HubDocument& document, ChangeVerdict& verdict);
  absl::Status Purge(Fiber& fiber, const PushChange& change, const std::string& key,
                     Erasure erasure, HubDocument& document, ChangeVerdict& verdict);
  absl::StatusOr<bool> TryPurgeBeforeReuse(Fiber& fiber, const PushChange& change,
                                           const std::string& key, Erasure erasure,
                                           HubDocument& document, ChangeVerdict& verdict);
  void AcceptPurge(const PushChange& change, const Erasure& erasure, HubDocument& document,
                   ChangeVerdict& verdict);
  void RejectPurge(const char* why, const std::string& key, HubDocument& document,
                   ChangeVerdict& verdict);
  absl::Status NoteTakenId(Fiber& fiber, const PushChange& change, HubDocument& document);
  void NoteUnapplied(const PushChange& change, const HubDocument& document);
  bool IsBookkeeping(const Edit& edit) const;
  std::string KeyOfDocument(const PushChange& change) const;
  absl::StatusOr<HubDocument> Load(Fiber& fiber, const std::string& key);

  machine::StoreTransaction& store_;
  const uint64_t epoch_;
  const int64_t now_ms_;
  const std::optional<TokenFilters> filters_;
  bool merges_ = false;
  std::string scope_;
  uint64_t node_id_ = 0;
  bool allows_purges_ = false;
  bool rejects_new_ids_ = false;
  bool needs_file_purge_ = false;
  std::vector<AuditedPurge> purges_;
  HubNode node_;
  HubScope counts_;
  HubChanges changes_;
  HubSchemas schemas_;
};

}  // namespace lockstep::docs

#endif  // LOCKSTEP_DOCS_MEMORY_HUB_HUB_PUSH_H_
