#include "workloads/documents/reference/client.h"

#include <algorithm>
#include <utility>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "docs-memory/bson/json.h"
#include "docs-memory/update/diff.h"
#include "framework/base/marks.h"
#include "framework/base/status_macros.h"
#include "sim/cluster/exemptions.h"
#include "workloads/documents/reference/bad_input.h"
#include "workloads/documents/reference/write_checks.h"
#include "workloads/documents/sealed_disk.h"

namespace lockstep::docs::reference {
namespace {

constexpr Duration kPollPause = Milliseconds(5);
constexpr Duration kBackgroundWorkLimit = Seconds(20);

bool IsBuilding(const Catalog& catalog) {
  return std::ranges::any_of(catalog.collections, [](const auto& named) {
    return std::ranges::count(named.second->indexes, IndexState::kBuilding,
                              &IndexDefinition::state) > 0;
  });
}

void NoteChanges(const Prediction& prediction, Ledger& ledger) {
  for (Ledger::Past& past : ledger.pasts) {
    for (const ChangeEvent& change : prediction.changes) past.changed.insert(change.collection);
  }
}

}  // namespace

void SetWallClock(sim::SimNode& node, int64_t ms) {
  sim::NodeClock& clock = node.clock();
  clock.FreezeWall(Seconds(0));
  clock.StepWall(Milliseconds(ms) - Nanoseconds(clock.Wall().ns));
  clock.FreezeWall(Seconds(1'000'000));
}

absl::Status Client::Compare(Fiber& fiber) {
  return CompareState(fiber, ReadStateRef(store_.state()), model(), store_.now_ms());
}

absl::Status Client::Recover(Fiber& fiber) {
  RETURN_IF_ERROR(AwaitIndexes(fiber));
  const ReadStateRef state = store_.state();
  RETURN_IF_ERROR(VerifyStore(fiber, *state));
  for (;; ledger_.states.pop_back()) {
    const absl::Status same = Compare(fiber);
    if (same.ok()) break;
    RETURN_IF_ERROR(
        Expect(ledger_.states.size() > 1, absl::StrCat("after a restart ", same.message())));
    marks::Reach({"docs.unacknowledged_write_lost"});
  }
  NoteDurable();
  return absl::OkStatus();
}

absl::Status Client::AwaitSweep(Fiber& fiber) {
  const MonoTime deadline = fiber.now() + kBackgroundWorkLimit;
  for (const auto& [name, collection] : model().collections) {
    for (;; fiber.SleepFor(kPollPause)) {
      ASSIGN_OR_RETURN(const uint64_t stored,
                       CountDocuments(fiber, store_.state(), name, {}, kBeforeAllExpiry));
      if (stored <= collection.rows.size()) break;
      marks::Reach({"docs.sweep_awaited"});
      RETURN_IF_ERROR(Expect(fiber.now() < deadline, "expired documents are not removed"));
    }
  }
  return absl::OkStatus();
}

absl::Status Client::AwaitIndexes(Fiber& fiber) {
  const MonoTime deadline = fiber.now() + kBackgroundWorkLimit;
  while (IsBuilding(*store_.state()->catalog) && fiber.now() < deadline) fiber.SleepFor(kPollPause);
  return Expect(!IsBuilding(*store_.state()->catalog), "an index is never built");
}

absl::Status Client::Populate(Fiber& fiber, Generator& draw) {
  const std::string name = kCollections[0];
  Request inserts{{}, BatchMode::kUnordered};
  for (int32_t id = 0; id < kIds; ++id)
    inserts.operations.push_back(InsertOp(name, {draw.DrawDocument(name, id)}));
  RETURN_IF_ERROR(Write(fiber, draw, std::move(inserts)));
  for (int i = 0; i < 4; ++i) RETURN_IF_ERROR(ChangeIndex(fiber, draw, name));
  return absl::OkStatus();
}

absl::Status Client::TakeTurn(Fiber& fiber, Generator& draw) {
  const std::string name = draw.DrawCollection();
  const int32_t choice = draw.Below(100);
  if (choice < 22) return Write(fiber, draw, {{draw.DrawWrite()}});
  if (choice < 34) return Write(fiber, draw, draw.DrawBatch());
  if (choice < 37) return WriteConditionally(fiber, draw, name);
  if (choice < 45) return ChangeIndex(fiber, draw, name);
  if (choice < 48) {
    const CollectionPolicy policy = draw.DrawPolicy(options_.limits_versions);
    if (policy.history_ms) ledger_.short_histories.insert(name);
    return Write(fiber, draw, {{*SetPolicyOp(name, policy)}});
  }
  if (choice < 52) {
    const std::string snapshot = draw.OneOf({"s", "s", "t"});
    return Write(fiber, draw, {{draw.OneIn(3) ? SnapshotOp(snapshot) : DropSnapshotOp(snapshot)}});
  }
  if (choice < 53) return Drop(fiber, draw, name);
  if (choice < 55) return Purge(fiber, name, draw.Below(kIds / 2));
  if (choice < 58) return Restore(fiber, name, draw.Below(3));
  if (choice < 66) return AdvanceClock(fiber, kTickMs * (1 + draw.Below(2)));
  if (choice < 68) return CheckBadInput(fiber, store_, draw);
  if (choice < 70) return CheckMetrics(fiber);
  if (choice < 76) return ReadPast(fiber, draw, name);
  return Read(fiber, draw, name);
}

absl::StatusOr<WriteResult> Client::Send(Fiber& fiber, const Request& request) {
  const Durability durability = request.operations[0].options.durability;
  const bool is_guest = handle_.hosted() == nullptr;
  auto result = is_guest ? handle_.Write(fiber, request.operations, request.batch, durability)
                         : SendDirectly(fiber, store_, request);
  if (result.ok() && (is_guest || durability == Durability::kSync)) NoteDurable();
  return result;
}

absl::Status Client::Write(Fiber& fiber, Generator& draw, Request request) {
  const Durability durability = draw.OneIn(3) ? Durability::kAsync : Durability::kSync;
  bool needs_sweep = false;
  for (Operation& operation : request.operations) {
    operation.options.durability = durability;
    operation.options.actor = "client";
    // Until it is swept, an expired document keeps its unique keys, and counts for a new index.
    needs_sweep |= operation.kind > Operation::Kind::kExpect ||
                   model().collections.at(operation.collection).HasUniqueIndex();
  }
  if (needs_sweep) RETURN_IF_ERROR(AwaitSweep(fiber));
  StoreModel next = model();
  const Prediction prediction = next.Apply(request, store_.now_ms());
  if (sim::Exempts(prediction.is_ambiguous, {"exemption.write_depends_on_plan"}))
    return absl::OkStatus();
  NoteChanges(prediction, ledger_);
  marks::Sometimes(Is(prediction.status, ErrorCode::kUnique), {"docs.unique_key_refused"});
  ledger_.states.push_back(std::move(next));
  const StoreState before = store_.state()->state;
  RETURN_IF_ERROR(CheckResult(Send(fiber, request), prediction));
  // A batch can exceed the limit of versions by itself.
  const WatchOptions watch{draw.OneIn(3) ? draw.DrawFilter() : Document(),
                           options_.limits_versions || draw.OneIn(4)};
  RETURN_IF_ERROR(CheckEvents(fiber, store_, before.sequence, watch, prediction));
  if (options_.audits)
    RETURN_IF_ERROR(CheckAudit(fiber, store_.state(),
                               {.actor = "client", .after = before.audit.count}, prediction));
  return Compare(fiber);
}

absl::Status Client::WriteConditionally(Fiber& fiber, Generator& draw, const std::string& name) {
  const int32_t id = draw.Below(kIds);
  ASSIGN_OR_RETURN(const auto read, Collection(store_, name).Get(fiber, Value(id)));
  const Revision current = read ? read->meta.rev : Revision();
  return Write(fiber, draw,
               {{ExpectOp(name, Value(id), draw.OneIn(3) ? kStaleRevision : current),
                 FindAnd(ReplaceOp(name, {{"_id", id}}, draw.DrawDocument(name, id),
                                   {.expect_rev = current, .upsert = true}))},
                BatchMode::kAtomic});
}

absl::Status Client::ChangeIndex(Fiber& fiber, Generator& draw, const std::string& name) {
  Operation change = draw.DrawIndex(name);
  const auto before = model().collections[name].indexes;
  if (const auto known = before.find(change.index); known != before.end() && draw.OneIn(4)) {
    ASSIGN_OR_RETURN(change, CreateIndexOp(name, known->second.Key(), known->second.options));
  } else if ((known != before.end()) != draw.OneIn(8)) {
    change = IndexOp(draw.OneIn(3) ? Operation::Kind::kRebuildIndex : Operation::Kind::kDropIndex,
                     name, change.index);
  }
  RETURN_IF_ERROR(Write(fiber, draw, {{change}}));
  const auto& indexes = model().collections[name].indexes;
  if (!indexes.contains(change.index)) return absl::OkStatus();
  const IndexDefinition& index = indexes.at(change.index);
  marks::Sometimes(index.state == IndexState::kFailed, {"docs.index_failed"});
  // The next writes race with the build only if they cannot change its outcome.
  if (!index.options.unique && index.state == IndexState::kReady) return absl::OkStatus();
  RETURN_IF_ERROR(AwaitIndexes(fiber));
  return Compare(fiber);
}

// The steps of the command `drop`, with crashes between them.
absl::Status Client::Drop(Fiber& fiber, Generator& draw, const std::string& name) {
  const CollectionModel dropped = model().collections[name];
  if (dropped.policy.append_only) return absl::OkStatus();
  for (const auto& [index, definition] : dropped.indexes)
    RETURN_IF_ERROR(Write(fiber, draw, {{IndexOp(Operation::Kind::kDropIndex, name, index)}}));
  RETURN_IF_ERROR(Write(fiber, draw, {{DeleteOp(name, {}, /*many=*/true)}}));
  RETURN_IF_ERROR(Write(fiber, draw, {{*SetPolicyOp(name, {.is_dropped = true})}}));
  return draw.OneIn(3) ? absl::OkStatus() : Populate(fiber, draw);
}

absl::Status Client::Purge(Fiber& fiber, const std::string& name, int32_t id) {
  const Request request{{PurgeOp(name, Value(id))}};
  ledger_.states.push_back(model());
  model().Apply(request, store_.now_ms());
  // After a crash it would be unknown whether the past has the document.
  std::vector<Ledger::Past> pasts = std::exchange(ledger_.pasts, {});
  const auto result = Send(fiber, request);
  if (sim::Exempts(options_.lacks_room && absl::IsResourceExhausted(result.status()),
                   {"exemption.purge_lacks_room"}))
    return Compare(fiber);
  RETURN_IF_ERROR(result.status());
  for (Ledger::Past& past : pasts) past.collections[name].rows.erase(id);
  ledger_.pasts = std::move(pasts);
  ASSIGN_OR_RETURN(const auto history, Collection(store_, name).History(fiber, Value(id)));
  RETURN_IF_ERROR(Expect(history.empty(), "a purged document has a history"));
  RETURN_IF_ERROR(ExpectSame("a purged document is on the disk",
                             SealedDisk({SecretOf(name, id)}).Check(node_), ""));
  marks::Sometimes(result->deleted > 0, {"docs.purged"});
  return Compare(fiber);
}

absl::Status Client::Restore(Fiber& fiber, const std::string& name, int32_t id) {
  RETURN_IF_ERROR(AwaitSweep(fiber));
  Collection collection(store_, name);
  ASSIGN_OR_RETURN(const auto history, collection.History(fiber, Value(id)));
  if (history.empty()) return absl::OkStatus();
  const auto& rows = model().collections[name].rows;
  const Document current = rows.contains(id) ? rows.at(id).document : Document();
  RETURN_IF_ERROR(
      ExpectSame("wrong end of a history", ToJson(history.back().document), ToJson(current)));
  const ChangeEvent& oldest = history.front();
  if (oldest.op != MutationOp::kPut) return absl::OkStatus();
  ASSIGN_OR_RETURN(const Document diff,
                   collection.Diff(fiber, Value(id), oldest.rev, history.back().rev));
  RETURN_IF_ERROR(ExpectSame("wrong diff", ToJson(diff), ToJson(*Diff(oldest.document, current))));

  StoreModel next = model();
  const Prediction prediction = next.Apply(
      {{ReplaceOp(name, {{"_id", id}}, oldest.document, {.upsert = true})}}, store_.now_ms());
  if (sim::Exempts(prediction.is_ambiguous, {"exemption.write_depends_on_plan"}))
    return absl::OkStatus();
  NoteChanges(prediction, ledger_);
  ledger_.states.push_back(std::move(next));
  RETURN_IF_ERROR(CheckResult(collection.Restore(fiber, Value(id), oldest.rev), prediction));
  return Compare(fiber);
}

absl::Status Client::AdvanceClock(Fiber& fiber, int64_t ms) {
  constexpr size_t kPastsMax = 5;
  RETURN_IF_ERROR(AwaitSweep(fiber));
  RETURN_IF_ERROR(store_.Sync(fiber));
  NoteDurable();
  ASSIGN_OR_RETURN(const ReadStateRef durable, store_.DurableState(fiber));
  if (ledger_.pasts.size() == kPastsMax) ledger_.pasts.erase(ledger_.pasts.begin());
  ledger_.pasts.push_back({durable->state.sequence, store_.now_ms(), model().collections});
  SetWallClock(node_, store_.now_ms() + ms);
  model().Expire(store_.now_ms());
  RETURN_IF_ERROR(Compare(fiber));
  // Background writes with the old time must precede the start of the next watch.
  return store_.Sync(fiber);
}

absl::Status Client::Read(Fiber& fiber, Generator& draw, const std::string& name) {
  const int32_t choice = draw.Below(8);
  if (choice < 3) RETURN_IF_ERROR(AwaitIndexes(fiber));
  if (choice == 3) RETURN_IF_ERROR(AwaitSweep(fiber));
  auto local = std::make_shared<ReadState>(*store_.state());
  local->vectors = &vectors_;
  ReadChecks checks{draw, local, name, model().collections[name], store_.now_ms()};
  for (int i = 0; i < 4; ++i) RETURN_IF_ERROR(checks.CheckFind(fiber));
  for (int i = 0; i < 3 && choice < 3; ++i)
    RETURN_IF_ERROR(checks.CheckRecall(fiber, recall_cache_));
  if (handle_.hosted() == nullptr) {
    ASSIGN_OR_RETURN(checks.state, handle_.Newest(fiber));
    RETURN_IF_ERROR(checks.CheckFind(fiber));
  }
  if (choice < 3) return checks.CheckText(fiber);
  if (choice == 3) return checks.CheckViolations(fiber, {store_, name});
  if (choice == 4) return checks.CheckSummaries(fiber, {store_, name});
  return choice == 5 ? checks.CheckAggregation(fiber) : checks.CheckNear(fiber);
}

absl::Status Client::ReadPast(Fiber& fiber, Generator& draw, const std::string& name) {
  // A TTL index also hides documents at times when it did not exist.
  const bool has_ttl_index = std::ranges::any_of(
      model().collections[name].indexes,
      [](const auto& named) { return named.second.options.expire_after_seconds.has_value(); });
  const bool was_short = ledger_.had_short_history || ledger_.short_histories.contains(name);
  for (const Ledger::Past& past : ledger_.pasts) {
    const bool is_recent = past.ms > store_.now_ms() - kShortHistoryMs;
    const FindOptions options =
        draw.OneIn(2) ? FindOptions{.show_expired = has_ttl_index, .as_of_ms = past.ms}
                      : FindOptions{.show_expired = true, .as_of = past.sequence};
    const ReadChecks checks{draw, store_.state(), name, past.collections.at(name), store_.now_ms()};
    const absl::Status status = checks.CheckFind(fiber, options);
    const bool may_be_gone =
        (was_short && !is_recent) || (options_.limits_versions && past.changed.contains(name));
    if (!sim::Exempts(may_be_gone && Is(status, ErrorCode::kHistoryTruncated),
                      {"exemption.past_trimmed"}))
      RETURN_IF_ERROR(status);
  }
  return absl::OkStatus();
}

absl::Status Client::CheckMetrics(Fiber& fiber) {
  int failed = 0;
  for (const auto& [name, collection] : model().collections) {
    for (const auto& [index, definition] : collection.indexes)
      failed += definition.state == IndexState::kFailed ? 1 : 0;
  }
  ASSIGN_OR_RETURN(const StoreStatus status, handle_.Ask(fiber, share::GetStatus{}));
  ASSIGN_OR_RETURN(const std::string metrics, handle_.Ask(fiber, share::GetMetrics{}));
  std::vector<std::string> lines{absl::StrCat("indexes{state=\"failed\"} ", failed),
                                 absl::StrCat("inserted_total ", status.counters.inserted),
                                 "read_only 0"};
  if (status.state.sync.scope != nullptr)
    lines.push_back(absl::StrCat("sync_pending ", status.state.sync.queued));
  for (const std::string& line : lines)
    RETURN_IF_ERROR(Expect(absl::StrContains(metrics, absl::StrCat("\ndocs_", line, "\n")),
                           "a metric is wrong: expected " + line));
  return status.health;
}

}  // namespace lockstep::docs::reference
