#include "framework/service/stored_schema.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "framework/base/tunable.h"
#include "framework/calls/type_changes.h"
#include "framework/machine/program_notes.h"
#include "framework/service/outbox.h"
#include "framework/service/service_format.h"

namespace lockstep::service {
namespace {

using internal::Storage;

// A service may compute the names of its tables.
constexpr limits::Tunable<size_t> kCachedNamesMax{"service.cached_types", 16'384, 1, 4};

std::string RecordKey(Storage storage, std::string_view name) {
  return std::string{machine::kProgramNotes, static_cast<char>(storage)}.append(name);
}

StoredSchema::Mismatch ChangeFrom(std::string_view record, internal::RowType type) {
  const TypeGraph reader = TypeGraph::Of(type);
  while (!record.empty()) {
    bool is_ahead = false;
    std::string bytes;
    Unpack(internal::TakeEscaped(record).value_or(""), is_ahead, bytes);
    const std::optional<TypeGraph> writer = TypeGraph::Decode(bytes);
    if (!writer) ThrowMalformed();
    // Until its upgrade is finished, a program writes only what its predecessor would write.
    if (is_ahead && !BreakingChange(reader, *writer)) continue;
    if (auto change = BreakingChange(*writer, reader)) return change;
  }
  return std::nullopt;
}

std::string Incompatible(Storage storage, std::string_view name, const std::string& change) {
  return absl::StrCat(Named(storage, name), " was stored with another type: its ", change);
}

}  // namespace

std::optional<TypeGraph> StoredTypeOf(const Rows& system_rows, Storage storage,
                                      std::string_view name) {
  const std::string record = system_rows.Get(RecordKey(storage, name)).value_or("");
  std::string bytes;
  for (std::string_view rest = record; !rest.empty();) {
    bool is_ahead = false;
    Unpack(internal::TakeEscaped(rest).value_or(""), is_ahead, bytes);
  }
  return TypeGraph::Decode(bytes);
}

void SchemaCache::WriteAdopted(Fiber& fiber, machine::StoreTransaction& store, uint32_t version) {
  if (adopted.empty()) return;
  Rows records(fiber, store, machine::Column::kSystem);
  for (const auto& [key, one] : std::exchange(adopted, {})) {
    if (one.version == version && (!one.record || !records.Get(key))) records.Set(key, one.record);
  }
  records.WriteTo(store);
  of_commands.clear();
  of_queries.clear();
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
    if (!is_migration && !parts_.handlers.OmitsTable(stored.name) &&
        HasRows(stored.storage, stored.name)) {
      parts_.cache.adopted.insert({key, {parts_.version, EntryFor(stored.type)}});
    }
  } else if (!is_migration || !records_.IsChanged(key)) {
    if (const Mismatch change = ChangeFrom(*record, stored.type)) {
      if (!HasRows(stored.storage, stored.name)) return std::nullopt;
      return Incompatible(stored.storage, stored.name, *change);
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
  if (const Mismatch change = ChangeFrom(record, type)) {
    if (parts_.kind == RunKind::kMigration) {
      converted_.emplace(storage, name);
    } else if (HasRows(storage, name)) {
      return Incompatible(storage, name, *change);
    }
    record.clear();
  }
  if (const std::string entry = EntryFor(type); record.find(entry) == std::string::npos) {
    records_.Set(key, record + entry);
    own_uses_.clear();
  }
  Remember(stored, /*writes=*/true);
  return std::nullopt;
}

StoredSchema::Mismatch StoredSchema::CheckProgram() {
  Mismatch mismatch;
  records_.Any({machine::kProgramNotes}, [&](const machine::Row& row) {
    const auto storage = static_cast<Storage>(row.key.at(1));
    const std::string name = row.key.substr(2);
    if (parts_.handlers.IgnoresType(name)) {
      parts_.cache.adopted[row.key] = {parts_.version, std::nullopt};
    } else if (Mismatch found = CheckRecord(storage, name, row.value);
               found && HasRows(storage, name)) {
      mismatch = std::move(found);
    }
    return mismatch.has_value();
  });
  return mismatch;
}

StoredSchema::Mismatch StoredSchema::CheckRecord(Storage storage, const std::string& name,
                                                 std::string_view record) const {
  if (const internal::RowType* type = parts_.handlers.TypeOf(storage, name, parts_.version)) {
    const Mismatch change = ChangeFrom(record, *type);
    return change ? Incompatible(storage, name, *change) : change;
  }
  if (storage != Storage::kTable) return Named(storage, name) + " has pending work, but no handler";
  if (parts_.handlers.OmitsTable(name))
    return Named(storage, name) + " has rows, but is not declared";
  for (const auto* table = internal::LinkedTable::first; table != nullptr; table = table->next) {
    if (!ChangeFrom(record, table->type)) return std::nullopt;
  }
  return Named(storage, name) + " was stored with types that no table of this program has";
}

StoredSchema::Mismatch StoredSchema::CheckConverted() {
  for (const auto& [storage, name] : std::exchange(converted_, {})) {
    if (HasRows(storage, name, /*only_unchanged=*/true)) {
      return Named(storage, name) + " still has rows of its old type; convert or delete them all";
    }
  }
  return CheckProgram();
}

void StoredSchema::AdoptDeclared() {
  for (const Storage storage : {Storage::kTable, Storage::kTimer, Storage::kOutbox}) {
    for (const auto& [name, versions] : parts_.handlers.all(Handlers::KindOf(storage))) {
      const internal::RowType* const type = parts_.handlers.TypeOf(storage, name, parts_.version);
      if (type != nullptr) CheckUse({storage, name, *type}, /*writes=*/false);
    }
  }
}

void StoredSchema::Disown(std::string_view table) {
  parts_.cache.adopted.erase(RecordKey(Storage::kTable, table));
}

void StoredSchema::WriteTo(machine::StoreTransaction& store) {
  if (!records_.has_changes()) return;
  records_.WriteTo(store);
  parts_.cache.of_commands.clear();
  parts_.cache.of_queries.clear();
}

std::string StoredSchema::EntryFor(internal::RowType type) const {
  const bool is_ahead = parts_.handlers.version() > parts_.version;
  return Pack(Pack(is_ahead, TypeGraph::Of(type).Encode()));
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
  const Rows& rows = storage == Storage::kTable ? parts_.tables : parts_.own;
  const auto counts = [&](const machine::Row& row) {
    if (only_unchanged && rows.IsChanged(row.key)) return false;
    if (storage != Storage::kOutbox) return true;
    const StoredMessage message = StoredMessage::Decode(row.value);
    return message.outbox == name && !message.notes.is_of_inbox;
  };
  if (storage == Storage::kOutbox)
    return rows.Any(kQueuedMessages, counts) || rows.Any(kPausedMessages, counts) ||
           rows.Any(kDeadLetters, counts);
  return rows.Any((storage == Storage::kTimer ? kTimers : "") + Pack(std::string(name)), counts);
}

}  // namespace lockstep::service
