#include "framework/service/stored_schema.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/tunable.h"
#include "framework/calls/type_changes.h"
#include "framework/machine/program_notes.h"
#include "framework/replica/apply_failure.h"
#include "framework/service/channels.h"
#include "framework/service/leader_types.h"
#include "framework/service/outbox.h"
#include "framework/service/service_format.h"
#include "framework/service/slot_keys.h"
#include "framework/service/tables.h"

namespace lockstep::service {
namespace {

using internal::Storage;

// A service may compute the names of its tables.
constexpr limits::Tunable<size_t> kCachedNamesMax{"service.cached_types", 16'384, 1, 4};

// At each end of a table.
constexpr size_t kRowsTriedBySlotKey = 64;

// Whether the program asks for the record to be deleted.
bool IsForgotten(Handlers handlers, const RecordName& name, std::string_view record) {
  if (name.storage == Storage::kRememberedKey) return NamesIgnoredMethod(handlers, record);
  return handlers.IgnoresType(name.name) ||
         (name.storage == Storage::kSlotKey &&
          handlers.Find(Handlers::Kind::kSlotKey, name.name) == nullptr);
}

// The inbox or outbox of one of the framework's rows, if it is of that kind.
std::optional<std::string> BoxOf(Storage storage, const machine::Row& row) {
  if (row.key.starts_with(kLetters)) return Decoded<Letter>(row.value).inbox;
  StoredMessage message = StoredMessage::Decode(row.value);
  if (message.notes.is_of_inbox != (storage == Storage::kInbox)) return std::nullopt;
  return std::move(message.outbox);
}

// A program of 0.5.0 may declare a wider type than its handlers use, and must keep working.
bool LocksOutLinkedTable(std::string_view record, std::string_view entry) {
  // The rules of a full entry would also lock out other tables' types, such as a shorter key.
  const std::string short_entry =
      ShortTypeEntry(TypesOfRecord(entry).front().graph, /*is_ahead=*/false);
  for (const auto* table = internal::LinkedTable::first; table != nullptr; table = table->next) {
    // As the latest of all programs: any narrower type would pass an entry that is ahead.
    const auto reads = [&](std::string_view types) {
      return !ChangeFrom(Storage::kTable, types, table->type, UINT32_MAX);
    };
    if (reads(record) && !reads(short_entry)) return true;
  }
  return false;
}

// The records that lack a full entry for their declared type, by key, with that entry.
std::map<std::string, std::string> CompletedRecords(const Rows& system_rows, Handlers handlers,
                                                    uint32_t version) {
  const auto binds = [&](const RecordedType& type) {
    return type.is_full && !type.IsAheadOf(handlers.version());
  };
  std::map<std::string, std::string> completed;
  for (const RecordName& name : DeclaredNames(handlers, version)) {
    if (RulesOf(name.storage).is_function || name.storage == Storage::kCursor) continue;
    const std::string key = RecordKey(name.storage, name.name);
    const std::optional<std::string> record = system_rows.Get(key);
    if (!record) continue;
    const std::vector<RecordedType> types = TypesOfRecord(*record);
    if (std::ranges::any_of(types, binds)) continue;
    const std::string entry = DeclaredRecord(handlers, version, name).value_or("");
    // A type that does not fit belongs to an empty table, and its first write replaces the record.
    if (CheckRecord(handlers, version, name, *record)) continue;
    if (name.storage == Storage::kTable && std::ranges::none_of(types, &RecordedType::is_full) &&
        LocksOutLinkedTable(*record, entry))
      continue;
    completed[key] = *record + entry;
  }
  return completed;
}

}  // namespace

std::optional<TypeGraph> StoredTypeOf(const Rows& system_rows, Storage storage,
                                      std::string_view name) {
  std::vector<RecordedType> types =
      TypesOfRecord(system_rows.Get(RecordKey(storage, name)).value_or(""));
  if (types.empty()) return std::nullopt;
  return std::move(types.back().graph);
}

std::set<std::string> RecordedTables(const Rows& system_rows) {
  const std::string prefix = RecordKey(Storage::kTable, "");
  std::set<std::string> tables;
  for (auto cursor = system_rows.Walk({prefix}); const machine::Row* const row = cursor.Next();)
    tables.insert(row->key.substr(prefix.size()));
  return tables;
}

void SchemaCache::WriteAdopted(Fiber& fiber, machine::StoreTransaction& store, uint32_t version) {
  if (adopted.empty()) return;
  Rows records(fiber, store, machine::Column::kSystem);
  for (const auto& [key, one] : std::exchange(adopted, {})) {
    if (one.version == version && (!one.record || one.replaces || !records.Get(key)))
      records.Set(key, one.record);
  }
  remembered.rows.reset();
  records.WriteTo(store);
  of_commands.clear();
  of_queries.clear();
}

void SchemaCache::CompleteRecords(Fiber& fiber, machine::StoreTransaction& store, Handlers handlers,
                                  uint32_t version) {
  if (has_completed_records) return;
  Rows records(fiber, store, machine::Column::kSystem);
  for (const auto& [key, record] : CompletedRecords(records, handlers, version))
    records.Set(key, record);
  records.WriteTo(store);
  has_completed_records = true;
  // The next write to an undeclared table must add its full entry too.
  of_commands.clear();
  of_queries.clear();
}

bool SchemaCache::HasDeletions() const {
  return std::ranges::any_of(adopted, [](const auto& one) { return !one.second.record; });
}

bool SchemaCache::HasMissingEntries(const Rows& system_rows, Handlers handlers,
                                    uint32_t version) const {
  if (std::ranges::any_of(adopted, [](const auto& one) { return one.second.record.has_value(); }))
    return true;
  return !has_completed_records && !CompletedRecords(system_rows, handlers, version).empty();
}

StoredSchema::Mismatch StoredSchema::CheckUse(const internal::Stored& stored, bool writes) {
  const SchemaCache::Use use{stored.storage, stored.type, parts_.version, writes};
  const auto known = uses().find(stored.name);
  if (known != uses().end() && std::ranges::count(known->second, use) > 0) return std::nullopt;
  if (parts_.handlers.IgnoresType(stored.name)) return std::nullopt;
  Mismatch mismatch = writes ? CheckWrite(stored) : CheckRead(stored);
  if (mismatch) parts_.cache.mismatch = *mismatch;
  return mismatch;
}

StoredSchema::Mismatch StoredSchema::CheckRead(const internal::Stored& stored) {
  const std::string key = RecordKey(stored.storage, stored.name);
  const bool is_migration = parts_.kind == RunKind::kMigration;
  const std::optional<std::string> record = records_.Get(key);
  if (!record) {
    const bool is_table = stored.storage == Storage::kTable;
    if (!is_migration && !(is_table && parts_.handlers.OmitsTable(stored.name)) &&
        HasRows(stored.storage, stored.name)) {
      // A query runs on one member only.
      parts_.cache.adopted.insert({key, {parts_.version, EntryFor(stored, /*may_be_full=*/false)}});
    }
  } else if (!is_migration || !records_.IsChanged(key)) {
    if (const Mismatch change =
            ChangeFrom(stored.storage, *record, stored.type, parts_.handlers.version())) {
      if (!HasRows(stored.storage, stored.name)) return std::nullopt;
      return OfAnotherType(stored.storage, stored.name, *change);
    }
  }
  Remember(stored, /*writes=*/false);
  return std::nullopt;
}

StoredSchema::Mismatch StoredSchema::CheckWrite(const internal::Stored& stored) {
  const auto& [storage, name, type] = stored;
  // These two checks keep a program from writing what it would refuse at its next start.
  if (storage == Storage::kTable && parts_.handlers.OmitsTable(name)) {
    return Named(storage, name) + " is not declared; pass all tables to Service::Declare";
  }
  if (const internal::RowType* declared = parts_.handlers.TypeOf(storage, name, parts_.version)) {
    if (const auto change = BreakingChange(TypeGraph::Of(type), TypeGraph::Of(*declared))) {
      return absl::StrCat(Named(storage, name),
                          " is written with a type that its declaration cannot read: its ",
                          *change);
    }
  }
  const std::string key = RecordKey(storage, name);
  std::string record = records_.Get(key).value_or("");
  if (const Mismatch change = ChangeFrom(storage, record, type, parts_.handlers.version())) {
    // The other kinds are checked only at the start, so their records never decide a result.
    if (RulesOf(storage).is_convertible) {
      if (parts_.kind == RunKind::kMigration) {
        converted_.emplace(storage, name);
      } else if (HasRows(storage, name)) {
        return OfAnotherType(storage, name, *change);
      }
    }
    record.clear();
  }
  const std::string entry = EntryFor(stored, parts_.has_full_entries);
  if (record.find(entry) == std::string::npos) {
    records_.Set(key, record + entry);
    own_uses_.clear();
    // A service may compute any number of other names.
    has_new_type_ |= parts_.handlers.TypeOf(storage, name, parts_.version) != nullptr;
  }
  // A conflict is not remembered, because each such command must have another outcome.
  if (parts_.kind != RunKind::kQuery &&
      ConflictsWithLeader(records_, parts_.handlers, parts_.version, stored)) {
    conflicts_with_leader_ = true;
  } else {
    Remember(stored, /*writes=*/true);
  }
  return std::nullopt;
}

std::optional<Incompatibility> StoredSchema::CheckProgram() {
  if (auto found = CheckRecords(/*only_convertible=*/false)) return found;
  if (auto found = CheckLetters()) return found;
  if (auto found = CheckUpgrade()) return found;
  return CheckNewSlotKeys();
}

std::optional<Incompatibility> StoredSchema::CheckRecords(bool only_convertible) {
  std::optional<Incompatibility> harmful;
  records_.Any({machine::kProgramNotes}, [&](const machine::Row& row) {
    const std::optional<RecordName> record = NameOfRecord(row.key);
    if (!record || (only_convertible && !RulesOf(record->storage).is_convertible)) return false;
    const auto& [storage, name] = *record;
    if (IsForgotten(parts_.handlers, *record, row.value)) {
      // These are deleted through the log, so that a new member deletes them too.
      if (storage != Storage::kRoute && storage != Storage::kCursor)
        parts_.cache.adopted[row.key] = {parts_.version, std::nullopt};
    } else if (auto found = CheckRecord(parts_.handlers, parts_.version, *record, row.value);
               found && IsHarmed(storage, name, *found)) {
      harmful = std::move(found);
    }
    return harmful.has_value();
  });
  return harmful;
}

bool StoredSchema::IsHarmed(Storage storage, std::string_view name,
                            const Incompatibility& found) const {
  // Letters may be on their way from a slot that this member does not have.
  const bool may_be_elsewhere =
      storage == Storage::kInbox && parts_.handlers.slots().count > 0 && !found.is_removal;
  return may_be_elsewhere || HasRows(storage, name);
}

// Needs no record, so it also covers the letters of older programs.
std::optional<Incompatibility> StoredSchema::CheckLetters() const {
  std::optional<Incompatibility> found;
  for (const std::string& prefix : OwnRowsOf(Storage::kInbox)) {
    const bool has_orphan = parts_.own.Any(prefix, [&](const machine::Row& row) {
      const std::optional<std::string> inbox = BoxOf(Storage::kInbox, row);
      if (inbox && !parts_.handlers.IgnoresType(*inbox) &&
          parts_.handlers.TypeOf(Storage::kInbox, *inbox, parts_.version) == nullptr)
        found = LacksHandler(Storage::kInbox, *inbox);
      return found.has_value();
    });
    if (has_orphan) break;
  }
  return found;
}

std::optional<Incompatibility> StoredSchema::CheckUpgrade() const {
  // A new cluster begins at the program's version, so no earlier handler runs.
  if (parts_.own.Scan({.limit = 1}).empty() && parts_.tables.Scan({.limit = 1}).empty())
    return std::nullopt;
  std::vector<Incompatibility> later = CheckLaterHandlers(parts_.handlers, parts_.version);
  return later.empty() ? std::nullopt : std::optional(std::move(later.front()));
}

// Only once for each, or a restart could fail because deletions have exposed another row.
std::optional<Incompatibility> StoredSchema::CheckNewSlotKeys() const {
  for (const auto& [table, versions] : parts_.handlers.all(Handlers::Kind::kSlotKey)) {
    const uint32_t since = versions.rbegin()->first;
    if (parts_.handlers.IgnoresType(table) || SlotKeyAt(parts_.handlers, table, since) == nullptr ||
        (since <= parts_.version && records_.Get(RecordKey(Storage::kSlotKey, table))))
      continue;
    // A migration may yet give the table another key.
    if (parts_.handlers.TypeOf(Storage::kTable, table, since) !=
            parts_.handlers.TypeOf(Storage::kTable, table, parts_.version) &&
        since > parts_.version)
      continue;
    for (const bool reverse : {false, true}) {
      for (const machine::Row& row :
           ScanTable(parts_.tables, table,
                     {.limit = kRowsTriedBySlotKey, .reverse = reverse, .bytes_max = 1 << 20})) {
        std::optional<uint32_t> slot;
        replica::ExceptionOf([&] { slot = SlotOfRow(parts_.handlers, since, table, row.key); });
        if (slot == parts_.slot) continue;
        return Incompatibility{
            absl::StrCat(Named(Storage::kSlotKey, table), " does not fit the rows in ",
                         GroupName(parts_.slot)),
            "It must return what the key functions of the methods return for those rows. Correct "
            "it, or leave it out until the rows have moved"};
      }
    }
  }
  return std::nullopt;
}

StoredSchema::Mismatch StoredSchema::CheckConverted() {
  for (const auto& [storage, name] : std::exchange(converted_, {})) {
    if (HasRows(storage, name, /*only_unchanged=*/true)) {
      return Named(storage, name) + " still has rows of its old type; convert or delete them all";
    }
  }
  const std::optional<Incompatibility> found = CheckRecords(/*only_convertible=*/true);
  return found ? Mismatch(found->problem) : std::nullopt;
}

void StoredSchema::RenewReplaced() {
  for (const RecordName& name : UnrecordedMigrations()) {
    records_.Set(RecordKey(name.storage, name.name),
                 DeclaredRecord(parts_.handlers, parts_.version, name).value_or(""));
    has_new_type_ = true;
    conflicts_with_leader_ |= MigratesUnlikeLeader(records_, parts_.handlers, parts_.version, name);
  }
  for (const Storage storage : {Storage::kCommand, Storage::kSlotKey}) {
    for (const auto& [name, versions] : parts_.handlers.all(Handlers::KindOf(storage))) {
      if (!versions.contains(parts_.version) || parts_.handlers.IgnoresType(name)) continue;
      const std::string key = RecordKey(storage, name);
      if (storage != Storage::kCommand) {
        records_.Set(key, DeclaredRecord(parts_.handlers, parts_.version, {storage, name}));
      } else if (const auto record = records_.Get(key);
                 record && CheckRecord(parts_.handlers, parts_.version, {storage, name}, *record)) {
        records_.Set(key, std::nullopt);
      }
    }
  }
}

std::vector<RecordName> StoredSchema::UnrecordedMigrations() const {
  std::vector<RecordName> names = DeclaredNames(parts_.handlers, parts_.version);
  std::erase_if(names, [this](const RecordName& name) {
    return name.storage != Storage::kMigration || records_.Get(RecordKey(name.storage, name.name));
  });
  return names;
}

void StoredSchema::AdoptDeclared() {
  for (const RecordName& name : UnrecordedMigrations()) {
    parts_.cache.adopted[RecordKey(name.storage, name.name)] = {
        parts_.version, DeclaredRecord(parts_.handlers, parts_.version, name).value_or("")};
  }
  for (const Storage storage :
       {Storage::kTable, Storage::kTimer, Storage::kOutbox, Storage::kInbox}) {
    for (const auto& [name, versions] : parts_.handlers.all(Handlers::KindOf(storage))) {
      const internal::RowType* const type = parts_.handlers.TypeOf(storage, name, parts_.version);
      if (type != nullptr) CheckUse({storage, name, *type}, /*writes=*/false);
    }
  }
  for (const auto& [table, versions] : parts_.handlers.all(Handlers::Kind::kSlotKey)) {
    if (parts_.handlers.IgnoresType(table)) continue;
    const RecordName name{Storage::kSlotKey, table};
    const std::string key = RecordKey(name.storage, table);
    const std::optional<std::string> record = records_.Get(key);
    // The slot key of an empty table may have changed.
    if (record && !CheckRecord(parts_.handlers, parts_.version, name, *record)) continue;
    std::optional<std::string> declared = DeclaredRecord(parts_.handlers, parts_.version, name);
    if (record || declared)
      parts_.cache.adopted[key] = {parts_.version, std::move(declared), /*replaces=*/true};
  }
}

void StoredSchema::Disown(std::string_view table) {
  parts_.cache.adopted.erase(RecordKey(Storage::kTable, table));
}

void StoredSchema::WriteTo(machine::StoreTransaction& store) {
  if (conflicts_with_leader_) store.Delete(machine::Column::kSystem, kTypeConflictKey);
  if (!records_.has_changes()) return;
  records_.WriteTo(store);
  parts_.cache.of_commands.clear();
  parts_.cache.of_queries.clear();
}

std::string StoredSchema::EntryFor(const internal::Stored& stored, bool may_be_full) const {
  const bool is_ahead = parts_.handlers.version() > parts_.version;
  if (may_be_full || !RulesOf(stored.storage).is_convertible)
    return TypeEntry(TypeGraph::Of(stored.type), is_ahead ? parts_.handlers.version() : 0);
  return ShortTypeEntry(TypeGraph::Of(stored.type), is_ahead);
}

SchemaCache::Uses& StoredSchema::uses() {
  // What follows from this run's records does not hold if the run fails.
  if (records_.has_changes() || parts_.kind == RunKind::kMigration) return own_uses_;
  return parts_.kind == RunKind::kQuery ? parts_.cache.of_queries : parts_.cache.of_commands;
}

void StoredSchema::Remember(const internal::Stored& stored, bool writes) {
  if (uses().size() >= kCachedNamesMax()) uses().clear();
  uses()[std::string(stored.name)].push_back({stored.storage, stored.type, parts_.version, writes});
}

bool StoredSchema::HasRows(Storage storage, std::string_view name, bool only_unchanged) const {
  const auto any_in = [&](const Rows& rows, const std::string& prefix, bool is_mixed) {
    return rows.Any(prefix, [&](const machine::Row& row) {
      if (only_unchanged && rows.IsChanged(row.key)) return false;
      return !is_mixed || BoxOf(storage, row) == name;
    });
  };
  switch (RulesOf(storage).kept_in) {
    case KeptIn::kTable:
      return any_in(parts_.tables, TableKey(name, ""), /*is_mixed=*/false);
    case KeptIn::kTimerRows:
      return any_in(parts_.own, kTimers + Pack(std::string(name)), /*is_mixed=*/false);
    case KeptIn::kMessageRows:
      return std::ranges::any_of(OwnRowsOf(storage), [&](const std::string& prefix) {
        return any_in(parts_.own, prefix, /*is_mixed=*/true);
      });
    case KeptIn::kOtherPlaces:
      break;
  }
  return true;
}

}  // namespace lockstep::service
