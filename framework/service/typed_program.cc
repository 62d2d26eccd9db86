#include "framework/service/typed_program.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/status_macros.h"
#include "framework/service/backfills.h"
#include "framework/service/function_samples.h"
#include "framework/service/leader_duties.h"
#include "framework/service/leader_types.h"
#include "framework/service/manifest_file.h"
#include "framework/service/restore_marks.h"
#include "framework/service/routing_evidence.h"
#include "framework/service/service_format.h"
#include "framework/service/slot_keys.h"
#include "framework/service/tables.h"
#include "framework/service/undeclared_tables.h"
#include "framework/service/value_check.h"
#include "framework/service/value_json.h"
#include "google/protobuf/message.h"

namespace lockstep::service {
namespace {

absl::Status CheckRowsOfTable(Fiber& fiber, const Rows& rows, std::string_view table,
                              const internal::RowType& type) {
  internal::RowCursor cursor(
      {}, [&](const internal::RowRange& part) { return ScanTable(rows, table, part); });
  while (const machine::Row* const row = cursor.Next()) {
    auto flaw = ValueFlaw(*type.key, row->key, std::nullopt);
    if (!flaw) flaw = ValueFlaw(*type.value, row->value, std::nullopt);
    if (!flaw) continue;
    return absl::FailedPreconditionError(
        absl::StrCat("this program cannot read the row ",
                     ValueJson(fiber).Render(TypeGraph::Of(type), ValueJson::Part::kKey, row->key),
                     " of the table ", Quoted(table), ": a field ", flaw->reason));
  }
  return absl::OkStatus();
}

// A member tries only the rows at the ends of a table.
absl::Status CheckEntriesOfAllRows(Fiber& fiber, const machine::StoreView& view, Handlers handlers,
                                   uint32_t version) {
  RunContext context{handlers};
  HandlerRun run(fiber, view, context, RunKind::kQuery, {version});
  for (const DeclaredBackfill& index : BackfillsAt(handlers, version)) {
    if (index.index.empty()) continue;
    internal::RowCursor cursor = WalkTable(run.tables().rows(), index.table, {});
    while (const machine::Row* const row = cursor.Next()) {
      bool has_entry = false;
      const auto failure = run.Try([&] { has_entry = run.tables().HasEntry(index, *row); });
      if (has_entry) continue;
      return absl::FailedPreconditionError(
          absl::StrCat("the function of ", DescribeBackfill(index.id),
                       failure ? " fails" : " has changed", " for the row ",
                       ValueJson(fiber).Render(TypeGraph::Of(index.handler->type),
                                               ValueJson::Part::kKey, row->key),
                       ". ", std::string(RulesOf(internal::Storage::kIndex).way_out)));
    }
  }
  return absl::OkStatus();
}

// A member sees only whether any of the program's tables has the types of a record.
absl::Status CheckRowsOfUndeclared(Fiber& fiber, const machine::StoreView& view,
                                   Handlers handlers) {
  constexpr internal::Storage kStorage = internal::Storage::kTable;
  const Rows records(fiber, view, machine::Column::kSystem);
  const Rows rows(fiber, view, machine::Column::kPrimary);
  const TableTypes found = FindUndeclaredTables(handlers, handlers.version());
  const std::set<std::string> recorded = RecordedTables(records);
  for (const std::string& table : recorded) {
    if (handlers.IgnoresType(table) || ScanTable(rows, table, {.limit = 1}).empty()) continue;
    const std::string record = records.Get(RecordKey(kStorage, table)).value_or("");
    if (const auto renamed = CheckFoundTables(handlers, found, recorded, table, record))
      return absl::FailedPreconditionError(absl::StrCat(renamed->problem, ". ", renamed->way_out));
    const auto type = found.find(table);
    if (type == found.end()) continue;
    if (const auto change = ChangeFrom(kStorage, record, type->second, handlers.version())) {
      return absl::FailedPreconditionError(absl::StrCat(
          OfAnotherType(kStorage, table, *change), ". ", std::string(RulesOf(kStorage).way_out)));
    }
    RETURN_IF_ERROR(CheckRowsOfTable(fiber, rows, table, type->second));
  }
  return absl::OkStatus();
}

absl::StatusOr<UpgradePause> ReadPauseOf(Fiber& fiber, const machine::StoreView& view) {
  return CatchStoreFailure(
      [&]() -> absl::StatusOr<UpgradePause> { return UpgradePause::Read(Rows(fiber, view)); });
}

// Of the handlers that have a successor at `version`.
void AddReplacedHandlers(Handlers handlers, Handlers::Kind kind, uint32_t version,
                         std::vector<std::string>& unused) {
  for (const auto& [name, versions] : handlers.all(kind)) {
    const auto later = versions.upper_bound(version);
    if (std::distance(versions.begin(), later) < 2) continue;
    unused.push_back(absl::StrCat(kind == Handlers::Kind::kTable ? "the types" : "the handlers",
                                  " of ", Quoted(name), " before version ",
                                  std::prev(later)->first));
  }
}

// All samples of such a type are empty, and a key function accepts them.
bool IsLiteMessage(const internal::TypeInfo& type) {
  return type.prototype != nullptr &&
         dynamic_cast<const google::protobuf::Message*>(&type.prototype()) == nullptr;
}

bool HasOnlyTablesWithSlotKeys(Handlers handlers) {
  const auto& tables = handlers.all(Handlers::Kind::kTable);
  return !tables.empty() && std::ranges::all_of(tables, [&](const auto& table) {
    return SlotKeyAt(handlers, table.first, handlers.version()) != nullptr;
  });
}

// Its request has a type without samples, or its key function rejects them all.
bool HasUncheckedKeyFunction(Handlers handlers, const Handlers::Handler& method) {
  if (method.key_of && IsLiteMessage(*method.type.key)) return true;
  const FunctionRecord record = SampleFunction(handlers, method, handlers.version());
  return !record.results.empty() &&
         std::ranges::all_of(record.results, [](uint16_t result) { return result == 0; });
}

}  // namespace

std::string TypedProgram::WriteManifest() const {
  return service::WriteManifest(context().handlers.service());
}

absl::StatusOr<std::vector<std::string>> TypedProgram::CheckManifest(
    std::string_view earlier) const {
  ASSIGN_OR_RETURN(std::vector<std::string> problems,
                   service::CheckManifest(context().handlers.service(), earlier));
  std::ranges::move(DescribeUnmarkedStreams(context().handlers), std::back_inserter(problems));
  return problems;
}

std::string TypedProgram::EncodeTypes() const {
  return Encoded(ProgramTypes::Of(context().handlers));
}

std::optional<std::string> TypedProgram::FindConflictWith(std::string_view types) const {
  return service::FindConflictWith(context().handlers,
                                   Codec<ProgramTypes>::Decode(types).value_or(ProgramTypes()));
}

absl::Status TypedProgram::CheckLoggedCommand(std::string_view command) const {
  const auto found = CheckRouteOfLogged(context().handlers, context().slot, command);
  return found ? RefuseStart(*found) : absl::OkStatus();
}

std::vector<std::string> TypedProgram::DescribeBlindSpots(uint32_t protocol) const {
  const Handlers handlers = context().handlers;
  std::vector<std::string> sentences;
  if (HasUndeclaredTables(handlers)) {
    sentences.emplace_back(
        "the service declares no tables, so a renamed one can go unnoticed; pass each to "
        "Service::Declare");
  }
  // With slot keys, a command in the wrong slot fails at its first row.
  if (context().slot == 0 && HasSlots() && !HasOnlyTablesWithSlotKeys(handlers)) {
    for (const auto& [name, versions] : handlers.all(Handlers::Kind::kMethod)) {
      if (handlers.IgnoresType(name) ||
          !HasUncheckedKeyFunction(handlers, versions.rbegin()->second))
        continue;
      sentences.push_back(absl::StrCat("the key function of ", Quoted(name),
                                       " accepts no synthetic request, so a change of it can go "
                                       "unnoticed; declare a SlotKey for each table"));
    }
  }
  if (context().slot > 0 && protocol < machine::kManifestVersion) {
    sentences.emplace_back(
        "a slot has no samples of key functions, because it is new or from before Lockstep 0.6.0. "
        "So a changed one can go unnoticed; change none in this deploy");
  }
  return sentences;
}

absl::Status TypedProgram::FinishMigrations(Fiber& fiber, machine::GroupStore& rows,
                                            ApplyCommand apply) {
  // A backup may have caught the pause of an upgrade, and no coordinator will end it here.
  ASSIGN_OR_RETURN(const UpgradePause pause, ReadPauseOf(fiber, *rows.Snapshot()));
  if (pause.is_on()) {
    const UpgradeStep end{UpgradeStep::Verb::kEnd, pause.attempt};
    RETURN_IF_ERROR(apply(internal::EncodeRequest(kUpgradeCommand, Encoded(end))).status());
  }
  // This program may correct a migration that had stopped.
  RETURN_IF_ERROR(apply(internal::EncodeRequest(kResumeCommand, "")).status());
  for (std::string result = kBackfillsGoOn; result == kBackfillsGoOn;) {
    ASSIGN_OR_RETURN(result, apply(internal::EncodeRequest(kBackfillCommand, "")));
  }
  const auto view = rows.Snapshot();
  ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, *view));
  return CatchStoreFailure([&]() -> absl::Status {
    const Rows own(fiber, *view);
    if (UnfinishedBackfills(own).empty() && HasStarted(own, context(), version))
      return absl::OkStatus();
    return absl::FailedPreconditionError(commands().last_failure().WithoutPlace());
  });
}

std::string TypedProgram::DescribeRunningRow() const {
  const RunningRow& row = context().running_row;
  if (row.backfill.empty()) return "";
  return absl::StrCat(DescribeBackfill(row.backfill), ", at the row ", Quoted(row.key), " in ",
                      DescribeGroup());
}

absl::Status TypedProgram::CheckRows(Fiber& fiber, const machine::StoreView& view) {
  const Handlers handlers = context().handlers;
  ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, view));
  return CatchStoreFailure([&]() -> absl::Status {
    const Rows rows(fiber, view, machine::Column::kPrimary);
    for (const auto& [table, versions] : handlers.all(Handlers::Kind::kTable)) {
      const internal::RowType* type = handlers.TypeOf(internal::Storage::kTable, table, version);
      if (type != nullptr && !handlers.IgnoresType(table))
        RETURN_IF_ERROR(CheckRowsOfTable(fiber, rows, table, *type));
    }
    if (HasUndeclaredTables(handlers))
      RETURN_IF_ERROR(CheckRowsOfUndeclared(fiber, view, handlers));
    return CheckEntriesOfAllRows(fiber, view, handlers, version);
  });
}

absl::StatusOr<std::vector<std::string>> TypedProgram::FindUnusedCode(
    Fiber& fiber, const machine::StoreView& view) {
  using Kind = Handlers::Kind;
  const Handlers handlers = context().handlers;
  ASSIGN_OR_RETURN(const uint32_t version, machine::ReadMachineVersion(fiber, view));
  return CatchStoreFailure([&]() -> absl::StatusOr<std::vector<std::string>> {
    std::vector<std::string> unused;
    if (!UnfinishedBackfills(Rows(fiber, view)).empty()) return unused;
    for (const Kind kind : {Kind::kMethod, Kind::kTimer, Kind::kInbox, Kind::kHook, Kind::kTable})
      AddReplacedHandlers(handlers, kind, version, unused);
    for (const DeclaredBackfill& one : BackfillsAt(handlers, version)) {
      if (one.index.empty()) unused.push_back(DescribeBackfill(one.id));
    }
    for (const auto& [table, versions] : handlers.all(Kind::kBackfill)) {
      if (IsConverted(handlers, table, version))
        unused.push_back(Named(internal::Storage::kTable, table));
    }
    for (const auto& [name, versions] : handlers.all(Kind::kIndex)) {
      if (versions.begin()->first > version) continue;
      const Handlers::Handler* const index = IndexAt(handlers, name, version);
      if (index == nullptr || IsConverted(handlers, index->table, version))
        unused.push_back(DescribeBackfill(IndexBackfillId(name)));
    }
    return unused;
  });
}

}  // namespace lockstep::service
