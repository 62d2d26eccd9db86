// A synced store, with the check in the place of its syncer.
#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "docs-memory/store/document_past.h"
#include "docs-memory/store/scope_change.h"
#include "workloads/documents/language/query_model.h"
#include "workloads/documents/parts/checks.h"

namespace lockstep::docs::queries {
namespace {

Term WriteInsisting(Rig& rig, ScratchStore& store, const Operation& operation) {
  return store.Insist([&] { return Term::Of(store.store().Write(rig.fiber, operation).status()); });
}

Term SetScope(Rig& rig, ScratchStore& store, const Texts& collections) {
  Operation enable = IndexOp(Operation::Kind::kSyncEnable, "", "");
  enable.sync_scope = std::make_shared<const SyncScope>(SyncScope{"t", "s", collections, {}});
  Term outcome = WriteInsisting(rig, store, enable);
  while (!outcome.is_refusal() && !store.state()->state.sync.enqueued)
    outcome = WriteInsisting(rig, store, IndexOp(Operation::Kind::kSyncEnqueue, "", ""));
  return outcome;
}

Operation PullOp(int32_t id, const Term& document, uint64_t sequence) {
  PulledDocument pulled;
  pulled.collection = "c";
  pulled.id = id;
  pulled.heads.sequence = sequence;
  pulled.heads.all = {{{sequence, 0, 1},
                       !document.exists(),
                       0,
                       0,
                       document.exists() ? document.document().bytes() : ""}};
  Operation apply = IndexOp(Operation::Kind::kSyncApply, "", "");
  apply.sync_input = std::make_shared<const SyncInput>(SyncInput{.documents = {pulled}});
  return apply;
}

// First the documents with two arrays in one index, then those that share a unique key.
void CheckViolations(Rig& rig, ScratchStore& store, const Terms& documents) {
  Terms expected =
      Where(documents, [](const Term& one) { return one["a"].is_array() && one["b"].is_array(); });
  for (int32_t key = 0; key < 3; ++key) {
    const Terms sharing = Where(documents, [&](const Term& one) { return one["u"] == key; });
    if (sharing.size() > 1) expected = Joined(expected, sharing);
  }
  const int32_t limit = 1 + rig.Below(8);
  const Term found = store.Insist([&] {
    const auto violations =
        ReadViolations(rig.fiber, *store.state(), "c", static_cast<size_t>(limit));
    if (!violations.ok()) return Term::Of(violations.status());
    Terms ids;
    for (const Violation& one : *violations) ids.emplace_back(one.id);
    return Term::Array(ids);
  });
  rig.trial.Same(
      "violations", found,
      Term::Array(Mapped(Take(expected, limit), [](const Term& one) { return one["_id"]; })));
}

void CheckQueue(Rig& rig, ScratchStore& store, const Terms& expected) {
  const auto queue = ReadQueue(rig.fiber, *store.state(), 0, 100, SIZE_MAX).value();
  Terms ids;
  for (const QueuedChange& change : queue) ids.emplace_back(change.mutation.id);
  rig.trial.Same("queue", Term::Array(Sorted(ids)), Term::Array(expected));
  rig.Ok(VerifyStore(rig.fiber, *store.state()));
}

// After its user was erased, a store takes documents only outside its scope.
void CheckErasedStore(Rig& rig, ScratchStore& store, bool syncs_all) {
  Operation erase = IndexOp(Operation::Kind::kSyncApply, "", "");
  erase.sync_input = std::make_shared<const SyncInput>(
      SyncInput{.progress = SyncProgress{.lineage = HubLineage{1, kErasedLineage}}});
  store.Write(erase);
  const Term erased = Term::Of(ErasedStoreError());
  rig.trial.Same("write to an erased store",
                 WriteInsisting(rig, store, InsertOp("d", {Document()})),
                 syncs_all ? erased : Term(true));
  SyncScope other = *store.state()->state.sync.scope;
  (rig.trial.OneIn(2) ? other.tenant : other.space) = "other";
  Operation enable = IndexOp(Operation::Kind::kSyncEnable, "", "");
  enable.sync_scope = std::make_shared<const SyncScope>(other);
  rig.trial.Same("new user of an erased store", WriteInsisting(rig, store, enable), erased);
}

}  // namespace

// A store takes what others wrote, even if it does not fit its indexes.
void CheckPulledDocuments(Rig& rig) {
  Trial& trial = rig.trial;
  ScratchStore store(rig);
  trial.Same("pull without a hub", WriteInsisting(rig, store, PullOp(0, {}, 1)),
             Term::Refusal("E_SYNCED"));
  store.Write(*CreateIndexOp("c", {{"a", 1}, {"b", 1}}, {}));
  store.Write(*CreateIndexOp("c", {{"u", 1}}, {.unique = true}));
  store.AwaitIndexes();
  trial.Same("start of sync", SetScope(rig, store, {}), true);
  Terms by_id(5);
  for (uint64_t sequence = 1; sequence <= 12; ++sequence) {
    const int32_t id = rig.Below(by_id.size());
    Term& document = by_id[static_cast<size_t>(id)];
    document = trial.Draw("{'_id': 0, 'a': <one-or-two>, 'b': <one-or-two>}").With("_id", id);
    document = trial.OneIn(5) ? Term() : document.With("u", rig.Below(3));
    trial.Same("pull", WriteInsisting(rig, store, PullOp(id, document, sequence)), true);
    rig.Ok(VerifyStore(rig.fiber, *store.state()));
    const Terms documents = Where(by_id, &Term::exists);
    CheckViolations(rig, store, documents);
    const Term filter = trial.Draw("{'a': <positive>} | {'a': {'$gt': 3, '$lt': 3}} | {'u': 1}");
    trial.Same("documents", Term::Array(Sorted(store.Find(filter).items())),
               Term::Array(Where(
                   documents, [&](const Term& one) { return QueryModel().Matches(filter, one); })));
  }
}

// A scope can only grow. Each document that enters it is queued once, unless one is too large.
void CheckScopeChanges(Rig& rig) {
  Trial& trial = rig.trial;
  const auto sized = [](const std::string& id, size_t bytes) {
    return Document{{"_id", id}, {"t", std::string(bytes, 't')}};
  };
  StoreOptions options;
  options.synced_bytes_max = sized("a1", 200).bytes().size();
  ScratchStore store(rig, options);
  const Texts names{"a", "b", "c"};
  const std::string oversized = trial.Text("b | c | none");
  for (const std::string& name : names) {
    store.Write(InsertOp(name, {sized(name + "0", 300), sized(name + "1", 1),
                                sized(name + "2", name == oversized ? 201 : 200)}));
    store.Write(DeleteOp(name, {{"_id", name + "0"}}, false));
  }
  Texts scope;
  Terms queued;
  for (int turn = 0; turn < 4; ++turn) {
    Texts wanted = names;
    std::erase_if(wanted, [&](const auto&) { return trial.OneIn(2); });
    const Texts& covered = wanted.empty() ? names : wanted;
    const bool shrinks = std::ranges::any_of(queued, [&](const Term& id) {
      return std::ranges::count(covered, id.text().substr(0, 1)) == 0;
    });
    Term outcome =
        std::ranges::count(covered, oversized) > 0 ? Term::Refusal("E_DOC_TOO_LARGE") : Term(true);
    if (shrinks || (wanted.empty() && !scope.empty())) outcome = Term::Refusal("E_SYNCED");
    trial.Same("change of scope", SetScope(rig, store, wanted), outcome);
    if (!outcome.is_refusal()) {
      scope = wanted;
      queued.clear();
      for (const std::string& name : covered) queued = Joined(queued, {name + "1", name + "2"});
    }
    CheckQueue(rig, store, queued);
  }
  if (!queued.empty()) CheckErasedStore(rig, store, scope.empty());
}

// The deletion keeps the time of its base, so that it loses against any write, until a hub rejects
// that.
void CheckSyncedExpiry(Rig& rig) {
  Trial& trial = rig.trial;
  ScratchStore store(rig);
  const int64_t seconds = rig.Below(3);
  store.Write(*CreateIndexOp("c", {{"at", 1}}, {.expire_after_seconds = seconds}));
  store.AwaitIndexes();
  trial.Same("start of sync", SetScope(rig, store, {}), true);
  store.Write(PullOp(1, Document{{"_id", 1}, {"at", Value::Date(50)}}, 7));
  Operation sweep = IndexOp(Operation::Kind::kSweep, "", "");
  for (const int64_t late_ms : {-1, 0, 1}) {
    sweep.hub_ms = 50 + 1000 * seconds + late_ms;
    trial.Same("sweep", WriteInsisting(rig, store, sweep), true);
    CheckQueue(rig, store, Terms(late_ms < 0 ? 0 : 1, 1));
    const auto queue = ReadQueue(rig.fiber, *store.state(), 0, 1, SIZE_MAX).value();
    for (const auto& [number, expiry] : queue) {
      trial.Same("expiry", Term::Array({NameOfChange(expiry.op), expiry.rev.ms == 7}),
                 Term::Array({"expire", late_ms == 0}));
      Operation reject = IndexOp(Operation::Kind::kSyncApply, "", "");
      reject.sync_input =
          std::make_shared<const SyncInput>(SyncInput{.rejections = {{number, "E_CLOCK", ""}}});
      trial.Same("rejection", WriteInsisting(rig, store, reject), true);
    }
  }
  for (const size_t limit : {1U, 2U})
    trial.Expect(ReadRejected(rig.fiber, *store.state(), limit).value().size() == limit,
                 "wrong number of dead letters");
  CheckErasedStore(rig, store, true);
}

// Without its history, a tombstone has only the key of its id.
void CheckDeletedIds(Rig& rig) {
  ScratchStore store(rig);
  rig.trial.Same("start of sync", SetScope(rig, store, {}), true);
  const Terms plain = Distinct(rig.trial.Draw("[<invertible-id+>, <invertible-id+>]").items());
  const Terms all = Joined(plain, {Document{{"a", 1}}});
  for (const Term& id : all) store.Write(InsertOp("c", {Document{{"_id", id.ref()}}}));
  store.Write(DeleteOp("c", {}, true));
  store.Write(InsertOp("c", {Document{{"_id", "alive"}}}));
  for (const Terms& expected : {all, plain}) {
    const ReadStateRef state = store.state();
    const Term found = store.Insist([&] {
      const auto ids = ReadDeletedIds(rig.fiber, *state, *state->catalog->Find("c"));
      return ids.ok() ? Term::List(*ids) : Term::Of(ids.status());
    });
    rig.trial.Expect(Order(found, Term::Array(Sorted(expected))) == 0,
                     "wrong deleted ids: " + found.Show());
    store.Trim();
  }
}

}  // namespace lockstep::docs::queries
