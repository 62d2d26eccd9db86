#include "docs-memory/hub/user_sweep.h"

#include <algorithm>
#include <vector>

#include "docs-memory/bson/parse.h"
#include "docs-memory/hub/hub_audit.h"
#include "docs-memory/hub/hub_catalog.h"
#include "docs-memory/hub/hub_change.h"
#include "docs-memory/hub/hub_keys.h"
#include "docs-memory/hub/hub_receipt.h"
#include "docs-memory/hub/hub_schema.h"
#include "docs-memory/hub/space_trimmer.h"
#include "docs-memory/hub/suspended_tokens.h"
#include "docs-memory/hub/token.h"
#include "docs-memory/hub/tombstone_marks.h"
#include "docs-memory/store/record.h"
#include "framework/base/status_macros.h"
#include "framework/base/tunable.h"

namespace lockstep::docs {
namespace {

using machine::Column;

// Rows that one step looks at. Each KiB of a value counts as one more.
constexpr limits::Tunable<size_t> kSweptRowsMax{"hub.erasure_step", 4000, 4, 64};

enum class Swept { kRow, kDocument, kDevice, kTimedEntry, kToken, kAuditRecord };

struct SweepPhase final {
  Swept what;
  Column column;
  std::string prefix;
  std::string target{};  // of a kTimedEntry: how the key after its time begins
};

// The order is part of the state machine's version. The scope's row goes after the lists from which
// retention would write it again, and the audit trail late, when nothing is added to it any more.
std::vector<SweepPhase> SweepPhasesOf(const std::string& scope) {
  const std::string documents = HubDocumentPrefix(scope);
  std::vector<SweepPhase> phases = {{Swept::kDocument, Column::kPrimary, documents},
                                    {Swept::kDevice, Column::kPrimary, NodePrefix(scope)},
                                    {Swept::kToken, Column::kPrimary, TokenKey("")},
                                    {Swept::kTimedEntry, Column::kIndex,
                                     std::string(kReplacedPrefix), HubVersionPrefix(documents)},
                                    {Swept::kTimedEntry, Column::kIndex,
                                     std::string(kReceiptDuePrefix), HubReceiptKey(scope, "")}};
  for (const std::string& key : {ScopeKey(scope), VerdictPrefix(scope, 0), RefusedKey(scope, 0, {}),
                                 CopiedKey(scope, 0), FilterKey(scope, 0), SchemaKey(scope, ""),
                                 DefinitionPrefix(scope), HubReceiptKey(scope, "")})
    phases.push_back({Swept::kRow, Column::kPrimary, key.substr(0, 1 + scope.size())});
  phases.push_back({Swept::kAuditRecord, Column::kHistory, HubAuditPrefix(TenantOf(scope))});
  const std::string marks = std::string(kTombstoneMarkPrefix) + scope;
  for (const std::string& prefix : {TrimQueuePrefix(scope), UnmarkedTombstoneKey(scope), marks})
    phases.push_back({Swept::kRow, Column::kIndex, prefix});
  return phases;
}

// A token for further namespaces stays valid for those.
absl::Status SweepToken(Fiber& fiber, const std::string& scope, const machine::Row& row,
                        machine::StoreTransaction& store) {
  ASSIGN_OR_RETURN(const Document stored, ParseDocument(row.value));
  ASSIGN_OR_RETURN(Claims claims, DecodeClaims(stored.view()));
  if (claims.tenant != TenantOf(scope) || std::erase(claims.spaces, SpaceOf(scope)) == 0)
    return absl::OkStatus();
  const std::string hash = row.key.substr(1);
  store.Put(Column::kPrimary, ErasedTokenKey(scope, hash), "");
  if (claims.spaces.empty()) {
    store.Delete(Column::kPrimary, row.key);
    return DropAuditQueue(fiber, store, claims.tenant, hash);
  }
  store.Put(Column::kPrimary, row.key, Encode(claims).bytes());
  return IsSuspended(stored) ? SetSuspended(fiber, hash, true, store).status() : absl::OkStatus();
}

absl::Status SweepRow(Fiber& fiber, const std::string& scope, const SweepPhase& phase,
                      const machine::Row& row, machine::StoreTransaction& store) {
  switch (phase.what) {
    case Swept::kDocument: {
      ASSIGN_OR_RETURN(const HubDocument document, DecodeHubDocument(row.value));
      return HubChanges(store, HubPolicy(), 0).Forget(fiber, scope, row.key, document);
    }
    case Swept::kToken:
      return SweepToken(fiber, scope, row, store);
    case Swept::kAuditRecord:
      if (const auto redacted = RedactAuditRow(row.value, SpaceOf(scope)))
        store.Put(phase.column, row.key, *redacted);
      return absl::OkStatus();
    case Swept::kTimedEntry:
      if (!row.key.substr(phase.prefix.size() + 8).starts_with(phase.target))
        return absl::OkStatus();
      break;
    case Swept::kDevice:
      store.Put(Column::kPrimary,
                ErasedDeviceKey(scope, FromBigEndian(row.key.substr(phase.prefix.size()))), "");
      break;
    case Swept::kRow:
      break;
  }
  store.Delete(phase.column, row.key);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<bool> SweepUser(Fiber& fiber, UserSweep& sweep, machine::StoreTransaction& store) {
  const std::vector<SweepPhase> phases = SweepPhasesOf(sweep.scope);
  for (size_t work = 0; sweep.phase < phases.size(); ++sweep.phase, sweep.from.clear()) {
    const SweepPhase& phase = phases[sweep.phase];
    const auto at = store.NewIterator(phase.column);
    for (at->Seek(fiber, std::max(sweep.from, phase.prefix));
         at->Valid() && at->key().starts_with(phase.prefix); at->Next(fiber)) {
      const machine::Row row{std::string(at->key()), std::string(at->value())};
      if (work >= kSweptRowsMax()) {
        sweep.from = row.key;
        return false;
      }
      work += 1 + row.value.size() / 1024;
      RETURN_IF_ERROR(SweepRow(fiber, sweep.scope, phase, row, store));
    }
    RETURN_IF_ERROR(at->status());
  }
  // All JWTs of a user have this hash.
  RETURN_IF_ERROR(DropAuditQueue(fiber, store, TenantOf(sweep.scope), TokenHash(sweep.scope)));
  return true;
}

absl::StatusOr<bool> IsKnownUser(Fiber& fiber, const machine::StoreView& view,
                                 const std::string& scope) {
  const auto row = view.NewIterator(Column::kPrimary);
  for (const SweepPhase& phase : SweepPhasesOf(scope)) {
    if (phase.column != Column::kPrimary || phase.what == Swept::kToken) continue;
    row->Seek(fiber, phase.prefix);
    RETURN_IF_ERROR(row->status());
    if (row->Valid() && row->key().starts_with(phase.prefix)) return true;
  }
  const std::string tokens = TokenKey("");
  for (row->Seek(fiber, tokens); row->Valid() && row->key().starts_with(tokens); row->Next(fiber)) {
    ASSIGN_OR_RETURN(const Document stored, ParseDocument(std::string(row->value())));
    ASSIGN_OR_RETURN(const Claims claims, DecodeClaims(stored.view()));
    if (claims.tenant == TenantOf(scope) && std::ranges::count(claims.spaces, SpaceOf(scope)) > 0)
      return true;
  }
  RETURN_IF_ERROR(row->status());
  return false;
}

}  // namespace lockstep::docs
