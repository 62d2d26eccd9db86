#include "workloads/documents/reference/bad_input.h"

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "docs-memory/bson/error.h"
#include "framework/base/status_macros.h"
#include "workloads/documents/reference/read_checks.h"

namespace lockstep::docs::reference {
namespace {

constexpr char kFixed[] = "fixed";

Document FixedDocument() { return Json("{'_id': 0, 'v': [1, 2], 'text': 'tea'}"); }

absl::Status ExpectCode(const absl::Status& status, const char* code) {
  return ExpectSame("wrong answer to bad input: " + status.ToString(), std::string(CodeOf(status)),
                    code);
}

absl::Status CheckBadWrite(Fiber& fiber, Store& store, Generator& draw) {
  const Document by_id{{"_id", 0}};
  const Document other{{"_id", -1}};
  const Document set = Json("{'$set': {'a': 1}}");
  const Document positional = Json("{'v.$': 1}");
  const Document unknown = Json("{'$x': 1}");
  const Document mixed = Json("{'a': 1, 'b': 0}");
  std::vector<std::pair<Operation, const char*>> cases{
      {InsertOp("no name", {by_id}), "E_COLLECTION_NAME"},
      {InsertOp(kFixed, {Json("{'_id': [1]}")}), "E_ID_INVALID"},
      {ReplaceOp(kFixed, by_id, set), "E_UPDATE"},
      {ReplaceOp(kFixed, by_id, other), "E_ID_IMMUTABLE"},
      {ReplaceOp(kFixed, other, by_id, {.upsert = true}), "E_ID_IMMUTABLE"},
      {UpdateOp(kFixed, {}, set, true, {.pick = {.sort = other}}), "E_QUERY"},
      {UpdateOp(kFixed, {}, set, false, {.pick = {PickOptions::Returns::kAfter, {}, positional}}),
       "E_PROJECTION"},
      {DeleteOp(kFixed, {}, false, {.pick = {.projection = positional}}), "E_PROJECTION"},
      {DeleteOp(kFixed, {}, false, {.resolves = std::vector(kHeadsMax, kStaleRevision)}),
       "E_BATCH"},
      {ReplaceOp(kFixed, other, set, {.upsert = true}), "E_UPDATE"},
      {UpdateOp(kFixed, unknown, set, false), "E_QUERY"},
      {UpdateOp(kFixed, by_id, unknown, false), "E_UPDATE"},
      {UpdateOp(kFixed, by_id, set, false, {.resolves = {kStaleRevision}, .is_bookkeeping = true}),
       "E_BATCH"},
      {DeleteOp(kFixed, unknown, false), "E_QUERY"},
      {DeleteOp(kFixed, {}, false, {.pick = {.sort = Json("{'a': 2}")}}), "E_QUERY"},
      {DeleteOp(kFixed, {}, false, {.pick = {.projection = mixed}}), "E_PROJECTION"},
      {PurgeOp(kFixed, Value::Array({1})), "E_ID_INVALID"},
      {ExpectOp("no name", Value(0), {}), "E_COLLECTION_NAME"},
      {*CreateIndexOp("no name", {{"a", 1}}, {}), "E_COLLECTION_NAME"},
      {*SetPolicyOp("no name", {}), "E_COLLECTION_NAME"},
      {DropSnapshotOp("no name"), "E_SNAPSHOT"},
      {SnapshotOp("no name"), "E_SNAPSHOT"}};
  if (store.state()->state.sync.Covers(kFixed)) {
    cases.emplace_back(InsertOp(kFixed, {Document{{"a", std::string(kSyncedBytesMax, 'a')}}}),
                       "E_DOC_TOO_LARGE");
  }
  const auto& [operation, code] =
      cases[static_cast<size_t>(draw.Below(static_cast<int32_t>(cases.size())))];
  RETURN_IF_ERROR(ExpectCode(store.Write(fiber, operation).status(), code));
  std::vector<Operation> batch;
  if (draw.OneIn(2)) batch = {DeleteOp(kFixed, by_id, false), SnapshotOp("s")};
  return ExpectCode(store.WriteBatch(fiber, batch, Durability::kSync).status(), "E_BATCH");
}

absl::Status CheckBadReads(Fiber& fiber, Store& store, Generator& draw) {
  Collection fixed(store, kFixed);
  const Document near = Json("{'v': [1, 1]}");
  const std::pair<FindOptions, const char*> cases[] = {
      {{.skip = -1}, "E_QUERY"},
      {{.limit = -1}, "E_QUERY"},
      {{.sort = Json("{'a': 2}")}, "E_QUERY"},
      {{.sort = Json("{'a': {'$meta': 'textScore'}}")}, "E_QUERY"},
      {{.near = Json("{'v': 1}")}, "E_QUERY"},
      {{.projection = Json("{'a': true, 'b': false}")}, "E_PROJECTION"},
      {{.projection = Json("{'a': 1, 'b': 0, 's': {'$meta': 'textScore'}}")}, "E_PROJECTION"},
      {{.projection = Json("{'v.$': 1}")}, "E_PROJECTION"},
      {{.highlight = true}, "E_QUERY"},
      {{.sort = Json("{'a': 1}"), .near = near}, "E_QUERY"},
      {{.near = Json("{'v': [1, 2, 3]}")}, "E_QUERY"},
      {{.near = near, .no_scan = true}, "E_NO_INDEX"},
      {{.no_scan = true}, "E_NO_INDEX"},
      {{.as_of = Sequence{1} << 40}, "E_QUERY"},
      {{.as_of_ms = store.now_ms() / 1000}, "E_QUERY"},
      {{.as_of_ms = store.now_ms() * 1000}, "E_QUERY"},
      {{.snapshot = "unknown"}, "E_SNAPSHOT"}};
  for (const auto& [options, code] : cases)
    RETURN_IF_ERROR(ExpectCode(fixed.Find(fiber, {}, options).status(), code));
  const Document search{{"$text", draw.Fill({"{'$search': '&', '$language': 'german'}",
                                             "{'$search': '&', '$diacriticSensitive': false}"})}};
  RETURN_IF_ERROR(ExpectCode(fixed.Find(fiber, search).status(), "E_QUERY"));
  return ExpectCode(fixed.WatchFromNow({.filter = search}).Next(fiber, fiber.now()).status(),
                    "E_QUERY");
}

absl::Status CheckBadDefinitions(Fiber& fiber, Collection& fixed) {
  const std::pair<const char*, IndexOptions> cases[] = {
      {"{}", {}},
      {"{'a': 'text'}", {.unique = true}},
      {"{'a': 'vector'}", {.sparse = true}},
      {"{'a': 1, 'b': 1}", {.expire_after_seconds = 1}},
      {"{'a': 1}", {.sparse = true, .only = Json("{'a': 1}")}},
      {"{'a': 1}", {.only = Json("{'a': {'$ne': 1}}")}}};
  for (const auto& [key, options] : cases)
    RETURN_IF_ERROR(ExpectCode(fixed.CreateIndex(fiber, Json(key), options), "E_INDEX"));
  RETURN_IF_ERROR(ExpectCode(fixed.SetPolicy(fiber, {.versions_max = -1}), "E_POLICY"));
  return ExpectCode(fixed.SetPolicy(fiber, {.history_ms = -1}), "E_POLICY");
}

}  // namespace

absl::Status PrepareFixedCollection(Fiber& fiber, Store& store, bool is_synced) {
  Collection fixed(store, kFixed);
  if (!fixed.Indexes().empty()) return absl::OkStatus();
  std::vector<Operation> writes{ReplaceOp(kFixed, {{"_id", 0}}, FixedDocument(), {.upsert = true})};
  if (is_synced) {
    Operation enable;
    enable.kind = Operation::Kind::kSyncEnable;
    enable.sync_scope =
        std::make_shared<const SyncScope>(SyncScope{"tenant", "space", {kFixed}, {}});
    RETURN_IF_ERROR(store.Write(fiber, enable).status());
    enable.kind = Operation::Kind::kSyncEnqueue;
    while (!store.state()->state.sync.enqueued)
      RETURN_IF_ERROR(store.Write(fiber, enable).status());
    for (int32_t id = 1; id < 10; ++id)
      writes.push_back(InsertOp(kFixed, {Document{{"_id", id}}}, {.expires_at_ms = 1}));
  }
  RETURN_IF_ERROR(store.WriteBatch(fiber, writes, Durability::kSync).status());
  return fixed.CreateIndex(fiber, Json("{'text': 'text'}"));
}

absl::Status CheckBadInput(Fiber& fiber, Store& store, Generator& draw) {
  Collection fixed(store, kFixed);
  RETURN_IF_ERROR(CheckBadWrite(fiber, store, draw));
  RETURN_IF_ERROR(CheckBadReads(fiber, store, draw));
  RETURN_IF_ERROR(CheckBadDefinitions(fiber, fixed));
  RETURN_IF_ERROR(
      ExpectCode(fixed.Restore(fiber, Value(0), kStaleRevision).status(), "E_HISTORY_TRUNCATED"));
  ASSIGN_OR_RETURN(const uint64_t all, fixed.Count(fiber));
  ASSIGN_OR_RETURN(const auto found, fixed.Get(fiber, Value(0)));
  return Expect(all == 1 && found && found->document == FixedDocument(),
                "a refused call changed a document");
}

}  // namespace lockstep::docs::reference
