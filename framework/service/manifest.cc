#include "framework/service/manifest.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "framework/base/check.h"
#include "framework/base/checksum.h"
#include "framework/base/costly_checks.h"
#include "framework/calls/type_changes.h"
#include "framework/machine/program_notes.h"
#include "framework/service/backfills.h"
#include "framework/service/function_samples.h"
#include "framework/service/remembered_keys.h"
#include "framework/service/rows.h"
#include "framework/service/service_format.h"
#include "framework/service/slot_keys.h"

// The switches of this file have no default, so that they name every kind.
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"

namespace lockstep::service {
namespace {

using internal::Storage;

struct OwnRow final {
  const char* key;
  // The kinds of the service's values in such a row. Without any, only docs/formats.md applies.
  std::optional<Storage> holds{};
  std::optional<Storage> also_holds{};
};

constexpr OwnRow kOwnRows[] = {
    {kTimers, Storage::kTimer},
    {kPendingTimers, Storage::kTimer},
    {kDueTimers, Storage::kTimer},
    {kDatedTimers, Storage::kTimer},
    {kFailingTimers, Storage::kTimer},
    {kQueuedMessages, Storage::kOutbox},
    {kPausedMessages, Storage::kOutbox},
    {kOrderedMessages, Storage::kOutbox},
    {kDeadLetters, Storage::kOutbox, Storage::kInbox},
    {kLetters, Storage::kInbox},
    {kBackfills, Storage::kIndex, Storage::kMigration},
    {kSlotCountKey, Storage::kRoute},
    {kClockKey},
    {kDatedClockKey},
    {kEventBuckets},
    {kLastMessageKey},
    {kLastTimerKey},
    {kMessageHistoriesKey},
    {kOrderKeys},
    {kReceivedCounts},
    {kScanLimitKey},
    {kSentCounts},
    {kSentTotalKey},
    {kSlotMapKey},
    {kStartedKey},
    {kUpgradePauseKey},
};

// What a handler of this kind leaves behind.
std::vector<Storage> StoragesOf(Handlers::Kind kind) {
  switch (kind) {
    case Handlers::Kind::kTable:
      return {Storage::kTable};
    case Handlers::Kind::kSlotKey:
      return {Storage::kSlotKey};
    case Handlers::Kind::kIndex:
      return {Storage::kIndex};
    case Handlers::Kind::kBackfill:
      return {Storage::kMigration};
    case Handlers::Kind::kTimer:
      return {Storage::kTimer};
    case Handlers::Kind::kOutbox:
      return {Storage::kOutbox, Storage::kAnswer};
    case Handlers::Kind::kInbox:
      return {Storage::kInbox};
    case Handlers::Kind::kMethod:
      return {Storage::kCommand, Storage::kCursor, Storage::kRoute};
    case Handlers::Kind::kHook:
    case Handlers::Kind::kGauge:
      break;
  }
  return {};
}

// The name of a full entry's first node, before the version by which it is ahead.
constexpr std::string_view kFullEntryName = "full ";

constexpr std::string_view kConvertRows =
    "To change a type, raise the version and move the rows to a new table with a Conversion. To "
    "abandon rows, stop using the name, and pass it to Service::IgnoreStoredType";
constexpr std::string_view kKeepKeyFunction =
    "Rows stay in their slots, so keep the old key function. If no row depends on it, deploy once "
    "with the method's name passed to Service::IgnoreStoredType";

std::optional<StorageRules> RulesIfKnown(Storage storage) {
  using Kind = Handlers::Kind;
  switch (storage) {
    case Storage::kTable:
      return {{"table", "the table", Kind::kTable, KeptIn::kTable, false, true, kConvertRows}};
    case Storage::kTimer:
      return {{"timer", "the timer", Kind::kTimer, KeptIn::kTimerRows, false, true,
               "Give the new type a timer with a new name, and keep the old handler until its "
               "timers have fired"}};
    case Storage::kOutbox:
      return {{"outbox", "the outbox", Kind::kOutbox, KeptIn::kMessageRows, false, true,
               "Give the new type an outbox with a new name, and keep the old handler until its "
               "messages are delivered or removed with `lockstep outbox drop`"}};
    case Storage::kInbox:
      return {{"inbox", "the inbox", Kind::kInbox, KeptIn::kMessageRows, false, false,
               "Send the new type to an inbox with a new name, and keep the old handler until its "
               "letters and dead letters are gone. If none is left, deploy once with the name "
               "passed to "
               "Service::IgnoreStoredType"}};
    case Storage::kAnswer:
      return {{"answer", "the answer of the outbox", Kind::kOutbox, KeptIn::kOtherPlaces, false,
               false,
               "The log holds such answers, so use an outbox with a new name; if the change is "
               "safe, call Service::IgnoreStoredType"}};
    case Storage::kCommand:
      return {{"command", "the command", Kind::kMethod, KeptIn::kOtherPlaces, false, false,
               "The log holds its requests, and a retry gets a stored response, so add a command "
               "with a new name; if the change is safe, call Service::IgnoreStoredType"}};
    case Storage::kCursor:
      return {{"cursor", "the cursor of the stream", Kind::kMethod, KeptIn::kOtherPlaces, false,
               false,
               "Clients keep cursors, so add a stream with a new name; if the change is safe, call "
               "Service::IgnoreStoredType"}};
    case Storage::kRoute:
      return {{"route", "the key function of the method", Kind::kMethod, KeptIn::kOtherPlaces, true,
               false, kKeepKeyFunction}};
    case Storage::kRememberedKey:
      return {{"", "the remembered key", Kind::kMethod, KeptIn::kOtherPlaces, true, false,
               kKeepKeyFunction}};
    case Storage::kSlotKey:
      return {{"slot-key", "the slot key of the table", Kind::kSlotKey, KeptIn::kTable, true, false,
               "Rows stay in their slots, so keep the old function. To replace or remove it, raise "
               "the version, and pass Since to a second SlotKey or to Service::Drop"}};
    // A member has better samples for these two: the stored rows (Tables::CheckProgram).
    case Storage::kIndex:
      return {{"index", "the index", Kind::kIndex, KeptIn::kOtherPlaces, true, false,
               "Indexes change only with the version: raise it, declare a new or changed index "
               "under a new name with Since, and keep the old one and call Drop for it"}};
    case Storage::kMigration:
      return {{"migration", "the migration", Kind::kBackfill, KeptIn::kOtherPlaces, true, false,
               "Raise the version, and pass it to the migration with Since"}};
  }
  return std::nullopt;
}

// Programs up to 0.5.0 take an unknown kind for an outbox, whose name cannot begin with a space.
bool HasSpaceBeforeName(Storage storage) { return !RulesOf(storage).is_convertible; }

// Every struct and message can be read from no bytes, so a method may begin to use one.
void ForgetEmptyParts(TypeGraph& writer, const TypeGraph& reader) {
  std::erase_if(writer.nodes[0].fields, [&](const TypeGraph::Field& part) {
    const std::string& now =
        reader.nodes[reader.nodes[0].fields[part.number == 0 ? 0 : 1].node].kind;
    return writer.nodes[part.node].kind == absl::StrCat(TypeGraph::kTupleKind, 0) &&
           (now == TypeGraph::kStructKind || now == "message");
  });
}

// A graph calls its two parts "key" and "value".
std::string InWordsOf(Storage storage, const std::string& change) {
  if (storage != Storage::kCommand) return change;
  constexpr std::string_view kKey = "key";
  constexpr std::string_view kValue = "value";
  if (change.starts_with(kKey)) return "request" + change.substr(kKey.size());
  return change.starts_with(kValue) ? "response" + change.substr(kValue.size()) : change;
}

std::string MigrationName(const std::string& table, uint32_t since) {
  return absl::StrCat(table, " to version ", since);
}

const Handlers::Handler* MigrationNamed(Handlers handlers, std::string_view name) {
  for (const auto& [table, versions] : handlers.all(Handlers::Kind::kBackfill)) {
    for (const auto& [since, handler] : versions) {
      if (MigrationName(table, since) == name) return &handler;
    }
  }
  return nullptr;
}

// A conversion has a checksum of its new table's name in the place of results. A backfill has none.
FunctionRecord RecordOfMigration(const Handlers::Handler& migration) {
  FunctionRecord record;
  if (!migration.derive) return record;
  const uint64_t checksum = base::Checksum64(migration.table);
  for (int shift = 0; shift < 64; shift += 16)
    record.results.push_back(static_cast<uint16_t>(checksum >> shift));
  return record;
}

// Its progress would count for rows that it has never moved.
std::optional<Incompatibility> CheckMigration(Handlers handlers, const std::string& name,
                                              std::string_view record) {
  const Handlers::Handler* const migration = MigrationNamed(handlers, name);
  if (migration == nullptr ||
      RecordOfMigration(*migration).results == Decoded<FunctionRecord>(record).results)
    return std::nullopt;
  return {{Named(Storage::kMigration, name) + " has begun with another kind or another new table",
           "Keep it as it was. For the change, raise the version and add a migration with Since"}};
}

// The handler whose function a member uses at `version`, or null.
const Handlers::Handler* FunctionOf(Handlers handlers, uint32_t version, const RecordName& record) {
  if (record.storage == Storage::kIndex) return IndexAt(handlers, record.name, version);
  if (record.storage == Storage::kSlotKey) return SlotKeyAt(handlers, record.name, version);
  // The port does not know the version at which a call will be applied.
  return handlers.slots().count > 0 ? handlers.Find(Handlers::Kind::kMethod, record.name) : nullptr;
}

bool IsDeclared(Handlers handlers, uint32_t version, const RecordName& record) {
  const auto& [storage, name] = record;
  if (handlers.IgnoresType(name) ||
      handlers.Find(Handlers::KindOf(storage), name, version) == nullptr)
    return false;
  if (RulesOf(storage).kept_in == KeptIn::kTable && IsConverted(handlers, name, version))
    return false;
  if (!RulesOf(storage).is_function) return handlers.TypeOf(storage, name, version) != nullptr;
  const Handlers::Handler* const handler = FunctionOf(handlers, version, record);
  return handler != nullptr &&
         (storage != Storage::kIndex || !IsConverted(handlers, handler->table, version));
}

std::optional<Incompatibility> CheckFunction(Handlers handlers, uint32_t version,
                                             const RecordName& name, std::string_view record) {
  const std::string way_out(RulesOf(name.storage).way_out);
  const Handlers::Handler* const handler = FunctionOf(handlers, version, name);
  if (handler == nullptr) {
    if (name.storage != Storage::kIndex) return std::nullopt;
    return {{Named(name.storage, name.name) + " has entries, but is not declared", way_out, true}};
  }
  const auto change = ChangeOfFunction(Decoded<FunctionRecord>(record), handlers, *handler);
  if (!change) return std::nullopt;
  return {{absl::StrCat(Named(name.storage, name.name), " has changed: ", *change), way_out}};
}

std::optional<Incompatibility> CheckUndeclaredTable(Handlers handlers, const std::string& name,
                                                    std::string_view record) {
  const std::string way_out(kConvertRows);
  if (!name.empty() && handlers.OmitsTable(name))
    return {{Named(Storage::kTable, name) + " has rows, but is not declared", way_out, true}};
  for (const auto* table = internal::LinkedTable::first; table != nullptr; table = table->next) {
    if (!ChangeFrom(Storage::kTable, record, table->type, handlers.version())) return std::nullopt;
  }
  return {{(name.empty() ? "an undeclared table" : Named(Storage::kTable, name)) +
               " was stored with types that no table of this program has",
           way_out}};
}

// No migration converts these, so the handlers of all later versions must read them.
constexpr Storage kOutlivingUpgrades[] = {Storage::kInbox, Storage::kCommand, Storage::kCursor};

std::optional<Incompatibility> CheckHandlersAfter(Handlers handlers, uint32_t version,
                                                  const RecordName& record_name,
                                                  std::string_view record) {
  const auto& [storage, name] = record_name;
  const auto& by_name = handlers.all(Handlers::KindOf(storage));
  const auto versions = by_name.find(name);
  if (std::ranges::count(kOutlivingUpgrades, storage) == 0 || versions == by_name.end())
    return std::nullopt;
  for (const auto& [since, handler] : versions->second) {
    const internal::RowType* const type = handlers.TypeOf(storage, name, since);
    if (since <= version || type == nullptr) continue;
    if (const std::optional<std::string> change =
            ChangeFrom(storage, record, *type, handlers.version())) {
      return {{absl::StrCat(Named(storage, name), " has another type in version ", since,
                            " than before: its ", *change),
               std::string(RulesOf(storage).way_out)}};
    }
  }
  return std::nullopt;
}

}  // namespace

StorageRules RulesOf(Storage storage) { return RulesIfKnown(storage).value(); }

std::optional<Storage> StorageOfWord(std::string_view word) {
  for (char letter = 'a'; letter <= 'z' && !word.empty(); ++letter) {
    const auto rules = RulesIfKnown(static_cast<Storage>(letter));
    if (rules && rules->word == word) return static_cast<Storage>(letter);
  }
  return std::nullopt;
}

std::string Named(Storage storage, std::string_view name) {
  return std::string(RulesOf(storage).noun) + " " + Quoted(name);
}

bool IsInManifest(std::string_view own_key) {
  return std::ranges::any_of(kOwnRows,
                             [&](const OwnRow& row) { return own_key.starts_with(row.key); });
}

std::vector<std::string> OwnRowsOf(Storage storage) {
  std::vector<std::string> prefixes;
  for (const OwnRow& row : kOwnRows) {
    if (row.holds == storage || row.also_holds == storage) prefixes.emplace_back(row.key);
  }
  return prefixes;
}

std::string RecordKey(Storage storage, std::string_view name) {
  std::string key{machine::kProgramNotes, static_cast<char>(storage)};
  if (HasSpaceBeforeName(storage)) key += ' ';
  key.append(name);
  // NameOfRecord calls this function with an empty name.
  if (base::AreCostlyChecksOn() && !name.empty()) {
    const RecordName named{storage, std::string(name)};
    CHECK(NameOfRecord(key) == named) << "a start would not check this record";
  }
  return key;
}

std::optional<RecordName> NameOfRecord(std::string_view key) {
  if (key.size() < 2 || !RulesIfKnown(static_cast<Storage>(key[1]))) return std::nullopt;
  const auto storage = static_cast<Storage>(key[1]);
  const std::string prefix = RecordKey(storage, "");
  if (!key.starts_with(prefix)) return std::nullopt;
  return RecordName{storage, std::string(key.substr(prefix.size()))};
}

std::string TypeEntry(const TypeGraph& writer, uint32_t ahead_version) {
  TypeGraph named = writer;
  named.nodes[0].name = absl::StrCat(std::string(kFullEntryName), ahead_version);
  return Pack(Pack(ahead_version > 0, named.Encode()));
}

std::string ShortTypeEntry(TypeGraph writer, bool is_ahead) {
  for (TypeGraph::Node& node : writer.nodes) {
    if (node.kind == TypeGraph::kEnumKind || node.kind == "Enum") node.fields.clear();
    for (TypeGraph::Field& field : node.fields) field.omitted_value.clear();
  }
  return Pack(Pack(is_ahead, writer.Encode()));
}

std::vector<RecordedType> TypesOfRecord(std::string_view record) {
  std::vector<RecordedType> types;
  while (!record.empty()) {
    bool is_ahead = false;
    std::string bytes;
    Unpack(internal::TakeEscaped(record).value_or(""), is_ahead, bytes);
    std::optional<TypeGraph> graph = TypeGraph::Decode(bytes);
    if (!graph) ThrowMalformed();
    const std::string name = std::exchange(graph->nodes[0].name, "");
    const bool is_full = name.starts_with(kFullEntryName);
    uint32_t ahead_version = is_ahead ? UINT32_MAX : 0;
    if (is_full && !absl::SimpleAtoi(name.substr(kFullEntryName.size()), &ahead_version))
      ThrowMalformed();
    types.push_back({*std::move(graph), ahead_version, is_full});
  }
  return types;
}

std::optional<std::string> ChangeFrom(Storage storage, std::string_view record,
                                      internal::RowType reader_type, uint32_t program_version) {
  const TypeGraph reader = TypeGraph::Of(reader_type);
  for (RecordedType& type : TypesOfRecord(record)) {
    TypeGraph& writer = type.graph;
    if (type.IsAheadOf(program_version)) {
      // Until its upgrade is finished, a program writes only what its predecessor would write.
      TypeGraph predecessor = reader;
      if (storage == Storage::kCommand && writer.nodes[0].fields.size() == 2)
        ForgetEmptyParts(predecessor, writer);
      if (!BreakingChange(predecessor, writer)) continue;
    }
    if (storage == Storage::kCommand) ForgetEmptyParts(writer, reader);
    const bool is_looked_up =
        type.is_full && (storage == Storage::kTable || storage == Storage::kTimer);
    if (auto change = BreakingChange(writer, reader, is_looked_up))
      return InWordsOf(storage, *change);
  }
  return std::nullopt;
}

std::string OfAnotherType(Storage storage, std::string_view name, const std::string& change) {
  return absl::StrCat(Named(storage, name), " was stored with another type: its ", change);
}

std::vector<RecordName> DeclaredNames(Handlers handlers, uint32_t version) {
  std::vector<RecordName> names;
  for (const auto& [kind, by_name] : handlers.by_kind()) {
    for (const Storage storage : StoragesOf(kind)) {
      for (const auto& [name, versions] : by_name) {
        if (storage != Storage::kMigration) {
          if (IsDeclared(handlers, version, {storage, name})) names.push_back({storage, name});
          continue;
        }
        for (const auto& [since, handler] : versions) {
          if (since <= version) names.push_back({storage, MigrationName(name, since)});
        }
      }
    }
  }
  std::ranges::sort(names);
  return names;
}

std::optional<std::string> DeclaredRecord(Handlers handlers, uint32_t version,
                                          const RecordName& name) {
  if (name.storage == Storage::kMigration) {
    const Handlers::Handler* const migration = MigrationNamed(handlers, name.name);
    return migration ? std::optional(Encoded(RecordOfMigration(*migration))) : std::nullopt;
  }
  if (!IsDeclared(handlers, version, name)) return std::nullopt;
  if (RulesOf(name.storage).is_function)
    return Encoded(SampleFunction(handlers, *FunctionOf(handlers, version, name), version));
  const internal::RowType type = *handlers.TypeOf(name.storage, name.name, version);
  const bool is_ahead = handlers.version() > version;
  std::string record = TypeEntry(TypeGraph::Of(type), is_ahead ? handlers.version() : 0);
  if (base::AreCostlyChecksOn()) {
    CHECK(!ChangeFrom(name.storage, record, type, handlers.version()))
        << "a program would refuse its own record";
  }
  return record;
}

std::optional<Incompatibility> CheckRecord(Handlers handlers, uint32_t version,
                                           const RecordName& record_name, std::string_view record) {
  const auto& [storage, name] = record_name;
  const StorageRules rules = RulesOf(storage);
  if (storage == Storage::kMigration) return CheckMigration(handlers, name, record);
  if (storage == Storage::kRememberedKey) {
    const std::optional<std::string> method = MethodWithOtherKey(handlers, record);
    if (!method) return std::nullopt;
    return {{Named(Storage::kRoute, *method) + " has changed for the key of a stored row",
             std::string(rules.way_out)}};
  }
  if (rules.is_function) return CheckFunction(handlers, version, record_name, record);
  if (auto later = CheckHandlersAfter(handlers, version, record_name, record)) return later;
  if (const internal::RowType* type = handlers.TypeOf(storage, name, version)) {
    const std::optional<std::string> change =
        ChangeFrom(storage, record, *type, handlers.version());
    if (!change) return std::nullopt;
    return {{OfAnotherType(storage, name, *change), std::string(rules.way_out)}};
  }
  if (storage == Storage::kTable) return CheckUndeclaredTable(handlers, name, record);
  // A caller of a method that is gone gets an error.
  if (rules.kept_in == KeptIn::kOtherPlaces) return std::nullopt;
  return LacksHandler(storage, name);
}

absl::Status RefuseStart(const Incompatibility& found) {
  return absl::FailedPreconditionError(
      absl::StrCat("this program does not match the stored schema: ", found.problem,
                   ". The data is unchanged: start the previous program. ", found.way_out));
}

Incompatibility LacksHandler(Storage storage, std::string_view name) {
  // A timer without a handler would fail for ever, and no operator's command deletes it.
  const char* const way_out =
      storage == Storage::kTimer
          ? "Keep the handler until those timers have fired; to abandon them, raise the version, "
            "and add a handler with Since that only cancels its timer"
          : "Keep the handler until that work is done, dead letters included; to abandon it, call "
            "Service::IgnoreStoredType";
  return {Named(storage, name) + " has pending work, but no handler", way_out,
          /*is_removal=*/true};
}

std::vector<Incompatibility> CheckLaterHandlers(Handlers handlers, uint32_t version) {
  std::vector<Incompatibility> found;
  for (const Storage storage : kOutlivingUpgrades) {
    for (const auto& [name, versions] : handlers.all(Handlers::KindOf(storage))) {
      if (handlers.IgnoresType(name)) continue;
      for (const auto& [since, handler] : versions) {
        // A handler that is replaced at `version` writes no more.
        const uint32_t from = std::max(since, version);
        const internal::RowType* const type = handlers.TypeOf(storage, name, from);
        if (type == nullptr || from >= versions.rbegin()->first) continue;
        const std::string record = TypeEntry(TypeGraph::Of(*type));
        if (auto one = CheckHandlersAfter(handlers, from, {storage, name}, record)) {
          found.push_back(*std::move(one));
          break;
        }
      }
    }
  }
  for (const uint32_t later : VersionsOfMigrations(handlers, version)) {
    if (auto misplaced = MisplacedCorrection(handlers, later)) {
      found.push_back({*std::move(misplaced),
                       "A corrected conversion must name the same new table. Convert that table "
                       "again only in a version after the correction"});
    }
  }
  return found;
}

}  // namespace lockstep::service

#pragma GCC diagnostic pop
